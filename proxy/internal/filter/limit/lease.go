package limit

import (
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/limits/rule"
	"supercluster/proxy/internal/message"
)

const (
	// leaseLife is how long leased tokens may be used.
	leaseLife = time.Second
	// A lease is meant to last for leaseSpan, and is at most leaseGrowth times what the previous one served.
	leaseSpan   = 200 * time.Millisecond
	leaseGrowth = 4
	// A key whose requests are further apart than busyWithin has no lease, and is counted exactly.
	busyWithin = 20 * time.Millisecond
	// maxQuiet bounds the time for which a refusal is repeated without the servers, who may be given tokens back.
	maxQuiet = 100 * time.Millisecond
	// maxRenewalWaits is how many renewals a request waits for before it asks the servers itself.
	maxRenewalWaits = 2
)

// lease is the tokens that the proxy has taken in advance from the servers' bucket for a key.
type lease struct {
	key [16]byte
	// At the time asked, the proxy wanted a number of tokens and was granted some, of which held are left.
	asked                 time.Duration
	wanted, granted, held uint32
	renewal               *renewal // in progress
	// Until quiet, requests that cost at least quietFrom are refused.
	quiet     time.Duration
	quietFrom uint32
	// admitted and refused count the decisions that the servers have not heard of.
	admitted, refused uint32
}

// renewal is a call to the servers.
type renewal struct {
	done chan struct{}
	err  error
}

// takeLeased returns the renewal that is worth waiting for, if it cannot decide. It requires the lock of the table.
func (x *charge) takeLeased(now time.Duration) *renewal {
	switch l := x.counter.lease; {
	case l == nil:
	case l.held >= x.cost && now < l.asked+leaseLife:
		l.held -= x.cost
		x.outcome = admitted
	case now < l.quiet && x.cost >= l.quietFrom:
		l.refused++
		x.outcome = refused
	case l.wanted >= x.cost && l.granted > 0, now < l.quiet+busyWithin: // it will probably bring tokens, or another refusal
		return l.renewal
	}
	return nil
}

// countAdmitted notes a request once for each policy of which the servers were not asked about any rate.
func countAdmitted(all []charge) {
	for len(all) > 0 {
		x, asked := &all[0], false
		for ; len(all) > 0 && samePolicy(&all[0].rule, &x.rule); all = all[1:] {
			asked = asked || all[0].outcome == undecided
		}
		x.mu.Lock()
		if l := x.counter.lease; l != nil && !asked {
			l.admitted++
		}
		x.mu.Unlock()
	}
}

func samePolicy(a, b *rule.Rule) bool {
	return a.Policy == b.Policy && a.Namespace == b.Namespace && a.Tenant == b.Tenant
}

// askServers decides the undecided charges in one call. It continues if the client leaves, or the leases in the
// response would be lost.
func askServers(r *message.Request, all []charge, timeout time.Duration) error {
	call := &renewal{done: make(chan struct{})}
	defer close(call.done)
	var asks []*pb.TokenAsk
	for n := range all {
		if all[n].outcome == undecided {
			asks = append(asks, all[n].ask(r, call))
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	grants, err := all[0].set.servers.tokens(ctx, asks)
	if call.err = err; err != nil {
		grants = make([]*pb.CounterGrant, len(asks))
	}
	if slices.ContainsFunc(grants, func(g *pb.CounterGrant) bool { return !g.GetGranted() }) {
		undo(all) // the servers undo their part
	} else {
		countAdmitted(all)
	}
	decided := err == nil // the servers stop at the first refusal
	for n := range all {
		if x := &all[n]; x.outcome == undecided {
			x.receive(grants[0], call, decided)
			decided, grants = x.outcome == admitted, grants[1:]
		}
	}
	return err
}

// ask returns the question for the tokens of a request, and for a new lease unless another request renews it.
func (x *charge) ask(r *message.Request, call *renewal) *pb.TokenAsk {
	hash := rule.Hash(rule.AppendPart(x.key.appendTo(make([]byte, 0, keyRoom), r), x.text))
	x.mu.Lock()
	defer x.mu.Unlock()
	now := x.set.now()
	if x.counter = x.table.counter(x.id, now); x.counter.lease == nil {
		x.counter.lease = &lease{key: hash, asked: now - leaseLife, quiet: now - leaseLife}
	}
	a := &pb.TokenAsk{Rule: x.text, Key: hash[:]}
	if l := x.counter.lease; l.renewal == nil {
		l.wanted = l.demand(x.cost, x.rule.Leasable(), now)
		l.renewal, l.asked, a = call, now, l.surrender(x.text, l.wanted)
	}
	a.Need, a.Overdraft = x.cost, x.overdraft
	return a
}

// demand returns the size of the next lease.
func (l *lease) demand(cost, most uint32, now time.Duration) uint32 {
	used, elapsed := uint64(l.granted-min(l.granted, l.held)+cost), max(1, now-max(l.asked, l.quiet))
	if elapsed/time.Duration(used/uint64(cost)) >= busyWithin {
		return 0
	}
	wanted := min(leaseGrowth*used, used*uint64(leaseSpan)/uint64(elapsed))
	if l.quiet > l.asked { // the bucket was empty, so the last lease says nothing about the demand
		wanted = max(wanted, uint64(l.wanted))
	}
	return uint32(min(wanted, uint64(most)))
}

// surrender returns the message that ends the lease and asks for the next.
func (l *lease) surrender(text string, next uint32) *pb.TokenAsk {
	a := &pb.TokenAsk{Rule: text, Key: l.key[:], Lease: &next, Returned: l.held, Admitted: l.admitted, Refused: l.refused}
	l.held, l.admitted, l.refused = 0, 0, 0
	return a
}

func (x *charge) receive(g *pb.CounterGrant, call *renewal, decided bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	l, bucket, now := x.counter.lease, &x.counter.bucket, x.set.now()
	if l != nil && l.renewal == call {
		l.renewal, l.granted, l.held = nil, g.GetLeased(), l.held+g.GetLeased()
	}
	if !decided {
		return
	}
	bucket.Set(&x.rule, now, g.GetLevel())
	if x.settle(g.GetGranted(), now); x.outcome == refused && l != nil {
		l.quietFrom, l.quiet = x.cost, now+min(maxQuiet, bucket.Until(&x.rule, now, x.cost+l.wanted)-x.delay)
	}
	x.measure(now)
}
