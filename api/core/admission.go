package core

import (
	"cmp"

	"supercluster/registry/access"
)

// Rule is the permission and the quota that a method requires before its request is decoded.
// Handlers authorize again for the specific resource. The zero Rule denies every caller.
type Rule struct {
	Verb access.Verb
	// OrVerb, if set, admits a caller who lacks Verb.
	OrVerb access.Verb
	// Kind is nil if it depends on the request.
	Kind  access.Thing
	Class Class
	// AnyRole admits every caller to whom a binding gives a role. The handler reduces the response to
	// what the caller may see.
	AnyRole bool
	// Public methods skip authentication and authorization. Only health checks are public.
	Public bool
}

// Admit authorizes a call and charges it to the caller's quota. An API calls it before decoding the
// request, so that an unauthorized caller costs as little as possible.
func (c *Core) Admit(caller *Caller, r *Rule) error {
	if err := c.authorize(caller, r); err != nil {
		return err
	}
	c.Tenants.meter(caller, r)
	return c.Quotas.Take(r.Class, caller.Principal.Name)
}

// MayAdmit returns the error that Admit would return, but does not charge an allowed call.
func (c *Core) MayAdmit(caller *Caller, r *Rule) error {
	if err := c.authorize(caller, r); err != nil {
		return err
	}
	return c.Quotas.Peek(r.Class, caller.Principal.Name)
}

// authorize checks a caller against a rule. Each denial is logged, so denials have a quota too. It is
// separate from the quota for the calls that the same principal is allowed to make.
func (c *Core) authorize(caller *Caller, r *Rule) error {
	if r.Public {
		return nil
	}
	// Without a kind, only the handler can name the permission that is missing.
	if (r.AnyRole || r.Kind == nil && r.Verb != "") && len(caller.Principal.Rights.Sources()) > 0 {
		return nil
	}
	request := access.Request{Verb: r.Verb, Kind: r.Kind, Match: access.MatchAny}
	if r.OrVerb != "" && caller.Principal.Allows(access.Request{Verb: r.OrVerb, Kind: r.Kind, Match: access.MatchAny}) {
		request.Verb = r.OrVerb
	}
	err := caller.Decide(request)
	if err == nil {
		return nil
	}
	return cmp.Or(c.Refusals.Take(r.Class, caller.Principal.Name), err)
}
