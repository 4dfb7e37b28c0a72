package waf

import (
	"context"
	"sync"

	"supercluster/internal/fault"
)

// places bounds the requests that are judged at a time. Each tenant has a queue of its own, of which only as many as there are places
// stand in the common one. So a flood of one tenant delays another by one round.
type places struct {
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
	requests int // waiting or judged
}

// with calls judge once there is a place, unless too many wait already.
func (p *places) with(ctx context.Context, tenant string, judge func()) error {
	q := p.join(tenant)
	if q == nil {
		return fault.New(fault.Exhausted, "the firewall is busy: %d requests wait", p.waiting)
	}
	defer p.leave(tenant, q)
	for _, turn := range []chan struct{}{q.front, p.all} {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	judge()
	return nil
}

func (p *places) join(tenant string) *queue {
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

func (p *places) leave(tenant string, q *queue) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total--
	if q.requests--; q.requests == 0 {
		delete(p.queues, tenant)
	}
}
