package waf

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
)

// crowds is how many full queues of clients may wait at a time.
const crowds = 4

// clientGates admits only a few requests of each client address to the queue of a tenant. So one client can neither
// fill that queue nor make it slow, which would turn off a policy that allows requests on an error.
type clientGates struct {
	atOnce, mayWait int // for each client

	mu      sync.Mutex
	gates   map[clientKey]*clientGate
	waiting int
}

type clientKey struct {
	tenant string
	source netip.Prefix
}

type clientGate struct {
	inside   chan struct{}
	requests int // inside or waiting
}

// Admit precedes Inspect if a policy blocks attacks but allows requests on an error. It waits for earlier requests of the same
// client, for at most half of the time that ctx has left. After an error, the request must fail regardless of on_error.
func (i *Inspector) Admit(ctx context.Context, p Policy, r *Request) (leave func(), err error) {
	address, _ := netip.ParseAddr(r.Client) // clients without an address count as one
	c, key := &i.clients, clientKey{p.Tenant, sourcelimit.Source(address)}
	g := c.join(key)
	if g == nil {
		return nil, fault.New(fault.Exhausted, "too many requests of this client are waiting")
	}
	leave = func() { <-g.inside; c.leave(key, g) }
	select {
	case g.inside <- struct{}{}:
		return leave, nil
	default:
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	select {
	case g.inside <- struct{}{}:
		if ctx.Err() == nil {
			return leave, nil
		}
		leave()
	case <-ctx.Done():
		c.leave(key, g)
	}
	return nil, fault.New(fault.Exhausted, "the request timed out behind others of the same client")
}

func (c *clientGates) join(key clientKey) *clientGate {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.gates[key]
	if g == nil {
		g = &clientGate{inside: make(chan struct{}, c.atOnce)}
		c.gates[key] = g
	}
	if g.requests >= c.atOnce {
		if g.requests-c.atOnce >= min(c.mayWait, crowds*c.mayWait-c.waiting) { // a client leaves as much room as it takes
			return nil
		}
		c.waiting++
	}
	g.requests++
	return g
}

func (c *clientGates) leave(key clientKey, g *clientGate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch g.requests--; {
	case g.requests >= c.atOnce:
		c.waiting--
	case g.requests == 0:
		delete(c.gates, key)
	}
}
