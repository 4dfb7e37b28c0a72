// Package fairqueue shares a few processors among tenants whose clients can cause expensive work. It is safe for concurrent use.
package fairqueue

import (
	"context"
	"sync"
	"time"

	"supercluster/internal/base/fault"
)

// Places bounds the work that is done at a time. Each tenant has a queue of its own, of which only as many as there are places
// stand in the common one. So a flood of one tenant delays another by one round.
type Places struct {
	// Turn, if set before the first use, is how long work keeps other tenants waiting. After that, it counts only
	// against its own tenant.
	Turn time.Duration

	all     chan struct{}
	waiting int // the most of one tenant

	mu     sync.Mutex
	queues map[string]*queue
	total  int
}

// crowds is the capacity for all tenants together, in full queues.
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
	if err := enter(ctx, q.front); err != nil {
		return err
	}
	defer func() { <-q.front }()
	if err := enter(ctx, p.all); err != nil {
		return err
	}
	var turn *time.Timer
	if p.Turn > 0 {
		turn = time.AfterFunc(p.Turn, func() { <-p.all })
	}
	defer func() {
		if turn == nil || turn.Stop() {
			<-p.all
		}
	}()
	return work()
}

func enter(ctx context.Context, places chan<- struct{}) error {
	select {
	case places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, ctx.Err(), "the request timed out waiting for a CPU")
	}
}

func (p *Places) join(tenant string) *queue {
	p.mu.Lock()
	defer p.mu.Unlock()
	q, most := p.queues[tenant], p.waiting+cap(p.all)
	if q == nil {
		q = &queue{front: make(chan struct{}, cap(p.all))}
	}
	if q.requests >= min(most, crowds*most-p.total) { // a tenant leaves as much room as it takes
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
