package limits

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// busyWithin: a lease that is used up in this time is doubled. Slower keys ask the owner for each request, and are counted exactly.
	busyWithin = 20 * time.Millisecond
	// maxQuiet bounds the time for which a refusal is repeated without the owner, who may be given tokens back.
	maxQuiet = 100 * time.Millisecond
)

// charge is what a request takes of one limit.
type charge struct {
	*table
	key  key
	cost uint32
}

// verdict is what one rate says of a request.
type verdict struct {
	admitted  bool
	limit     uint32
	remaining uint32
	wait      time.Duration // until the next request of the same cost is admitted
	err       error
}

// admit takes tokens of all rates or of none. It returns the verdict of the one that refuses, or else of the one with the least left.
func (s *Service) admit(ctx context.Context, all []charge) verdict {
	s.inherit(all)
	least := verdict{admitted: true}
	for n, x := range all {
		v := s.take(ctx, x)
		if v.err != nil && ctx.Err() == nil {
			v = s.take(ctx, x) // an owner that ended has a successor by now
		}
		if !v.admitted {
			for _, taken := range all[:n] {
				s.refund(taken)
			}
			s.metrics.count(all[n:n+1], false, v.err)
			return v
		}
		if n == 0 || v.remaining < least.remaining {
			least = v
		}
	}
	s.metrics.count(all, true, nil)
	return least
}

// take takes tokens from this node's lease, or from the owner.
func (s *Service) take(ctx context.Context, x charge) verdict {
	answer := make(chan verdict, 1)
	x.mu.Lock()
	switch c, now := s.counterOf(x.table, x.key), s.now(); {
	case c.held >= x.cost:
		c.held -= x.cost
		answer <- c.verdict(x, true, now)
	case now < c.quiet && x.cost >= c.refused:
		answer <- c.verdict(x, false, now)
	default:
		s.askOwner(x, c, now, answer)
	}
	x.mu.Unlock()
	select {
	case v := <-answer:
		return v
	case <-ctx.Done():
		return verdict{err: ctx.Err()}
	}
}

// askOwner asks for the tokens of a request, and for a new lease unless another request does. The owner's own requests go the same way, or
// they would get every token first.
func (s *Service) askOwner(x charge, c *counter, now time.Duration, answer chan<- verdict) {
	nodes, err := s.members()
	if err != nil {
		answer <- verdict{err: err}
		return
	}
	a, leases := c.surrender(x.table, now), !c.leasing
	a.Need = x.cost
	if leases {
		if now-max(c.asked, c.quiet) < busyWithin {
			budget := x.rule.MaxLease(len(nodes))
			a.Lease = min(2*c.lease+x.cost, budget-min(budget, c.shared(now)))
		}
		c.lease, c.leasing, c.asked = a.GetLease(), true, now
	}
	owner, _ := ownersOf(x.key, nodes)
	s.submit(owner, x.table, x.key, a, func(r reply) {
		c.leasing = c.leasing && !leases
		if r.err != nil {
			answer <- verdict{err: r.err}
			return
		}
		now := s.now()
		c.bucket.Set(&x.rule, now, r.GetLevel())
		c.epoch, c.held = r.epoch, c.held+r.GetLeased()
		if !r.GetGranted() {
			c.refused, c.quiet = x.cost, now+min(maxQuiet, c.bucket.Until(&x.rule, now, x.cost+c.lease))
		}
		answer <- c.verdict(x, r.GetGranted(), now)
	})
}

// surrender returns a question that gives the lease back, with this node's copy of the bucket.
func (c *counter) surrender(t *table, now time.Duration) *pb.CounterAsk {
	a := &pb.CounterAsk{Returned: c.held, Level: c.bucket.Level(&t.rule, now), Epoch: c.epoch}
	c.held = 0
	return a
}

func (c *counter) verdict(x charge, admitted bool, now time.Duration) verdict {
	v := verdict{admitted: admitted, limit: x.rule.Burst, wait: c.bucket.Until(&x.rule, now, x.cost-min(x.cost, c.held))}
	if v.remaining = min(x.rule.Burst, uint32(max(0, c.bucket.Level(&x.rule, now)))+c.held); !admitted {
		v.remaining = min(v.remaining, x.cost-1)
	}
	return v
}

// refund gives back the tokens of a request that another rate refused.
func (s *Service) refund(x charge) {
	x.mu.Lock()
	defer x.mu.Unlock()
	c := s.counterOf(x.table, x.key)
	c.held, c.quiet = c.held+x.cost, 0
	if nodes, err := s.members(); err == nil && (c.held > c.lease || c.leasing) {
		owner, _ := ownersOf(x.key, nodes)
		s.submit(owner, x.table, x.key, c.surrender(x.table, s.now()), nil)
	}
}
