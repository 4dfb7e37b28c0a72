package upstream

import (
	"container/list"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"supercluster/xds/resources"
)

// queueConfig has the bounds that Envoy lacks. With the zero value, admission takes no lock.
type queueConfig struct {
	perInstance int64 // 0 is no limit
	length      int64
	timeout     time.Duration // 0 if nothing waits
}

// parseQueue follows parseBounds.
func (cfg *config) parseQueue(m *clusterv3.Cluster) error {
	for namespace, values := range m.GetMetadata().GetFilterMetadata() {
		for name, value := range values.GetFields() {
			n := int64(value.GetNumberValue())
			switch ours := namespace == resources.BoundsMetadata && n >= 0; {
			case ours && name == resources.BoundsPerInstance:
				cfg.queue.perInstance = n
			case ours && name == resources.BoundsQueueMillis:
				cfg.queue.timeout = time.Duration(n) * time.Millisecond
			default:
				return unsupported("metadata %s.%s", namespace, name)
			}
		}
	}
	if cfg.queue.timeout > 0 { // a request that has left the queue must not overflow while it connects
		cfg.queue.length, cfg.maxPending = cfg.maxPending, math.MaxInt64
	}
	return nil
}

// queue holds the requests and TCP sessions that wait for room in a cluster.
type queue struct {
	// demand counts the waiters and those who may become one. They add to it before they look for room, and
	// whoever makes room reads it afterwards, so no wakeup is lost.
	demand  atomic.Int64
	mu      sync.Mutex // taken before Cluster.mu
	waiters list.List  // of *Waiter
}

// Waiter is a place in the queue of a cluster.
type Waiter struct {
	cluster  *Cluster
	choice   Choice
	timeout  time.Duration
	position *list.Element
	ready    chan *Endpoint
}

// Admit chooses an endpoint with room, and counts an attempt or a TCP session there until Endpoint.Leave. If it
// returns a waiter instead, the caller must call Wait. All results are nil if no endpoint is healthy. The error
// is ErrOverflow or ErrShed.
func (c *Cluster) Admit(choice *Choice) (*Endpoint, *Waiter, error) {
	cfg := c.config.Load()
	if cfg.queue == (queueConfig{}) {
		e, err := c.admitDirectly(choice)
		return e, nil, err
	}
	if !choice.Session && c.sheds() {
		return nil, nil, ErrShed
	}
	q := &c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.demand.Add(1)
	retry := len(choice.Tried) > 0 && !choice.Optional // it has had its turn, and goes first
	if q.waiters.Len() == 0 || retry {
		if e, full := c.occupy(choice); !full {
			q.demand.Add(-1)
			return e, nil, nil
		}
	}
	if cfg.queue.timeout == 0 || choice.Optional || !retry && int64(q.waiters.Len()) >= cfg.queue.length {
		q.demand.Add(-1)
		c.dropped.Add(1)
		return nil, nil, ErrOverflow
	}
	w := &Waiter{cluster: c, choice: *choice, timeout: cfg.queue.timeout, ready: make(chan *Endpoint, 1)}
	w.choice.Tried = slices.Clone(choice.Tried)
	if w.position = q.waiters.PushBack(w); retry {
		q.waiters.MoveToFront(w.position)
	}
	return nil, w, nil
}

func (c *Cluster) admitDirectly(choice *Choice) (*Endpoint, error) {
	e := c.Pick(choice)
	if e == nil {
		return nil, nil
	}
	if choice.Session {
		c.sessions.Add(1)
	} else if err := c.Begin(); err != nil {
		return nil, err
	}
	e.Begin()
	return e, nil
}

// Leave ends what Admit has counted. session is as in the Choice, and failed as for End.
func (e *Endpoint) Leave(session, failed bool) {
	if session {
		e.cluster.sessions.Add(-1)
	} else {
		e.cluster.End()
	}
	e.End(failed)
}

// Wait returns the results of Admit once there is room. The error is ErrOverflow after the queue's timeout, or
// that of ctx.
func (w *Waiter) Wait(ctx context.Context) (*Endpoint, error) {
	timer := time.NewTimer(w.timeout)
	defer timer.Stop()
	select {
	case e := <-w.ready:
		return e, nil
	case <-timer.C:
	case <-ctx.Done():
	}
	c := w.cluster
	defer c.dispatch() // the next one may accept an endpoint that this one did not
	c.queue.mu.Lock()
	defer c.queue.mu.Unlock()
	if len(w.ready) > 0 {
		return <-w.ready, nil
	}
	if c.queue.remove(w); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	c.dropped.Add(1)
	return nil, ErrOverflow
}

func (q *queue) remove(w *Waiter) {
	q.waiters.Remove(w.position)
	q.demand.Add(-1)
}

// dispatch admits waiters in order, as long as there is room.
func (c *Cluster) dispatch() {
	q := &c.queue
	if q.demand.Load() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.waiters.Len() > 0 {
		w := q.waiters.Front().Value.(*Waiter)
		e, full := c.occupy(&w.choice)
		if full {
			return
		}
		q.remove(w)
		w.ready <- e
	}
}

// changed follows a change of the endpoints, their health or the bounds. It requires c.mu.
func (c *Cluster) changed() {
	if c.balancer.Store(nil); c.queue.demand.Load() > 0 {
		c.set.tasks.repeat(0, func(context.Context) time.Duration {
			c.dispatch()
			return done
		})
	}
}
