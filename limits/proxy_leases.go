package limits

import (
	"context"
	"strconv"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// maxHolders bounds the proxies that have a lease of one key from one node.
const maxHolders = 256

// grantTokens takes the tokens of a built-in proxy's request from all rates or from none, and renews its leases.
func (s *Service) grantTokens(ctx context.Context, call *pb.TokenAsks) (*pb.TokenGrants, error) {
	all, err := s.chargesOfAsks(ctx, call.GetAsks())
	if err != nil {
		return nil, err
	}
	s.inherit(all)
	holder, out := strconv.FormatUint(call.GetHolder(), 36), &pb.TokenGrants{}
	admitting := len(all) > 0 && all[0].cost > 0 // otherwise the call only ends leases
	for n, x := range all {
		a := call.GetAsks()[n]
		s.metrics.add(x.table, resultAdmitted, a.GetAdmitted())
		s.metrics.add(x.table, resultRefused, a.GetRefused())
		if !admitting {
			x.cost = 0
		}
		r := s.lend(ctx, holder, x, a)
		if r.err != nil && ctx.Err() == nil {
			r = s.lend(ctx, holder, x, a) // an owner that ended has a successor by now
		}
		if admitting && !r.GetGranted() {
			admitting = false
			s.giveBack(all[:n])
			s.metrics.count(all[n:n+1], false, r.err)
			if r.err != nil {
				return nil, r.err
			}
		}
		out.Grants = append(out.Grants, r.CounterGrant)
	}
	if admitting {
		s.metrics.count(all, true, nil)
	}
	return out, nil
}

func (s *Service) chargesOfAsks(ctx context.Context, asks []*pb.TokenAsk) ([]charge, error) {
	if n := len(asks); n > maxCharges {
		return nil, fault.New(fault.TooLarge, "the request has %d rates, the limit is %d", n, maxCharges)
	}
	all := make([]charge, len(asks))
	for n, a := range asks {
		x, err := s.chargeOf(ctx, a.GetRule(), true)
		if err != nil {
			return nil, err
		}
		if valid := a.GetOverdraft() >= 0 && a.GetOverdraft() <= x.rule.MaxOverdraft(); !valid || len(a.GetKey()) != len(key{}) {
			return nil, fault.New(fault.Invalid, "the request has an invalid limit key or overdraft")
		}
		all[n] = charge{x.table, key(a.GetKey()), min(a.GetNeed(), x.rule.Burst)}
	}
	return all, nil
}

// lend passes a proxy's question to the owner of the key. A proxy can return only what it has leased from this node.
func (s *Service) lend(ctx context.Context, holder string, x charge, from *pb.TokenAsk) reply {
	nodes, err := s.members()
	if err != nil {
		return reply{err: err}
	}
	owner, _ := ownersOf(x.key, nodes)
	answer := make(chan reply, 1)
	x.mu.Lock()
	c, now := s.counterOf(x.table, x.key), s.now()
	a := c.surrender(x.table, now)
	a.Need, a.Overdraft = x.cost, from.GetOverdraft()
	if from.Lease != nil {
		a.Returned += min(from.GetReturned(), c.shares[holder].open)
		if delete(c.shares, holder); from.GetLease() > 0 && x.cost > 0 {
			a.Lease = c.reserveLease(holder, from.GetLease(), x.rule.Leasable()/uint32(len(nodes)), now)
		}
	}
	s.submit(owner, x.table, x.key, a, func(r reply) {
		if a.GetLease() > 0 {
			c.shares[holder] = share{r.GetLeased(), s.now() + shareLife}
		}
		if r.err == nil {
			c.bucket.Set(&x.rule, s.now(), r.GetLevel())
			c.epoch = r.epoch
		}
		answer <- r
	})
	x.mu.Unlock()
	select {
	case r := <-answer:
		return r
	case <-ctx.Done():
		return reply{err: ctx.Err()}
	}
}

// reserveLease returns a proxy's part of the tokens that this node may lease. A proxy that gets none is still
// noted, so that the next leases of the others leave room for it.
func (c *counter) reserveLease(holder string, wanted, budget uint32, now time.Duration) uint32 {
	used := c.shared(now)
	if len(c.shares) >= maxHolders {
		return 0
	}
	if c.leasing {
		used += c.lease
	}
	if c.shares == nil {
		c.shares = map[string]share{}
	}
	lease := min(wanted, budget-min(budget, used), budget/uint32(len(c.shares)+1))
	c.shares[holder] = share{lease, now + shareLife}
	return lease
}

// giveBack returns the tokens of a rejected request to their owners. This node cannot keep them, because they may
// be overdrawn.
func (s *Service) giveBack(all []charge) {
	nodes, err := s.members()
	if err != nil {
		return
	}
	for _, x := range all {
		owner, _ := ownersOf(x.key, nodes)
		x.mu.Lock()
		s.submit(owner, x.table, x.key, &pb.CounterAsk{Returned: x.cost}, nil)
		x.mu.Unlock()
	}
}
