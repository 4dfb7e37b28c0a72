// Package fairqueue shares a few processors among tenants whose clients can cause expensive work. It is safe for concurrent use.
package fairqueue

import (
	"context"
	"sync"

	"supercluster/internal/fault"
)

// Places bounds the work that is done at a time. Each tenant has a queue of its own, of which only as many as there are places
// stand in the common one. So a flood of one tenant delays another by one round.
type Places struct {
	all     chan struct{}
	waiting int // the most of one tenant

	mu     sync.Mutex
	queues map[string]*queue
	total  int
}

// crowds is how many tenants may have a full queue at a time.
const crowds = 4

type queue struct {
	front    chan struct{}
	requests int // waiting or at work
}

// New returns places for which up to some requests of each tenant may wait.
func New(places, waiting int) *Places {
	return &Places{all: make(chan struct{}, places), waiting: waiting, queues: map[string]*queue{}}
}

// With calls work once there is a place. It fails with Exhausted if too many wait already.
func (p *Places) With(ctx context.Context, tenant string, work func() error) error {
	q := p.join(tenant)
	if q == nil {
		return fault.New(fault.Exhausted, "%d requests are already waiting for a CPU", p.waiting).WithHint("limit the request rate per client, or run more instances of this program")
	}
	defer p.leave(tenant, q)
	for _, turn := range []chan struct{}{q.front, p.all} {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, ctx.Err(), "the request timed out waiting for a CPU")
		}
	}
	return work()
}

func (p *Places) join(tenant string) *queue {
	p.mu.Lock()
	defer p.mu.Unlock()
	q, most := p.queues[tenant], p.waiting+cap(p.all)
	if q == nil {
		q = &queue{front: make(chan struct{}, cap(p.all))}
	}
	if q.requests >= most || p.total >= crowds*most {
		return nil
	}
	p.queues[tenant] = q
	q.requests++
	p.total++
	return q
}

func (p *Places) leave(tenant string, q *queue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total--
	if q.requests--; q.requests == 0 {
		delete(p.queues, tenant)
	}
}
