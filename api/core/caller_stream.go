package core

import "supercluster/registry/access"

// Current returns the principal with its current permissions. Principal keeps those from the start
// of the call, so the handler of a stream must use Current to filter what it sends. The pointer
// changes only if the caller's roles do. The value must not be changed.
func (c *Caller) Current() *access.Principal {
	if c.Latest != nil {
		return c.Latest()
	}
	return &c.Principal
}

// Require decides a request that a stream relies on: the stream ends when the caller loses the
// permission. Unlike Decide, it charges no tenant, and also records a pre-check.
func (c *Caller) Require(r access.Request) access.Decision { return c.record(r, true) }

// record decides a request and adds it to the trail.
func (c *Caller) record(r access.Request, preChecks bool) access.Decision {
	for {
		p := c.Current()
		d := access.Decide(*p, r)
		if !d.Allow || preChecks || r.Match != access.MatchAny {
			c.trail.add(Decided{Request: r, Allowed: d.Allow})
		}
		// A concurrent check of the stream may have missed the request.
		if c.Current() == p {
			return d
		}
	}
}
