package intention

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// Cause is what decided a call.
type Cause uint8

// The causes.
const (
	// ByDefault means that no intention matches the call.
	ByDefault Cause = iota
	// ByRule means that Decision.Rule decided.
	ByRule
	// ByMode means that the service is strict, and the caller has no certificate.
	ByMode
	// ByTenant means that the caller is of another tenant, and no intention names it.
	ByTenant
)

// Decision is the outcome of a call.
type Decision struct {
	Allowed bool
	Cause   Cause
	Rule    *Rule
	// Audited is set for an allowed call that would be denied if `audit` were `deny`. AuditedBy is the rule
	// that would deny it, or nil for the default action.
	Audited   bool
	AuditedBy *Rule
}

// Decide decides a request by the caller with a SPIFFE ID, which is empty without a certificate. For a
// connection, call it on the result of ForConnections.
func (p Policy) Decide(caller string, q Request) Decision { return p.DecideRequest(caller, q) }

// DecideRequest is Decide for any form of a request.
func (p Policy) DecideRequest(caller string, q Subjects) Decision {
	if caller == "" && p.Strict {
		return Decision{Cause: ByMode}
	}
	if r := p.veto(caller, q); r != nil {
		return Decision{Cause: ByRule, Rule: r}
	}
	stranger := caller != "" && !p.Members.Has(caller)
	var audit *Rule
	for n := range p.Rules {
		switch r := &p.Rules[n]; {
		case stranger && r.Rank == RankEveryone, !r.Has(caller), r.Requests != nil && !r.Requests.holds(q):
		case r.Action == Deny:
			return Decision{Cause: ByRule, Rule: r}
		case r.Action == Allow:
			return Decision{Allowed: true, Cause: ByRule, Rule: r, Audited: audit != nil, AuditedBy: audit}
		case audit == nil:
			audit = r
		}
	}
	switch {
	case stranger:
		return Decision{Cause: ByTenant}
	case p.deniesByDefault():
		return Decision{}
	}
	return Decision{Allowed: true, Audited: audit != nil || p.DefaultAction == Audit, AuditedBy: audit}
}

// MayDeny reports whether the intentions or the default action deny some request of a member of the
// tenant, or of a caller without a certificate. It ignores the mode.
func (p Policy) MayDeny(caller string) bool {
	if r := p.firstPossible(caller, Deny); r != nil {
		return r.Action == Deny
	}
	return p.deniesByDefault()
}

// MayAllow is like MayDeny, but reports whether they allow some request.
func (p Policy) MayAllow(caller string) bool {
	if r := p.firstPossible(caller, Allow); r != nil {
		return r.Action == Allow
	}
	return !p.deniesByDefault()
}

// Invites reports whether an intention, rather than the default action, allows some request of a member
// of the tenant.
func (p Policy) Invites(caller string) bool {
	r := p.firstPossible(caller, Allow)
	return r != nil && r.Action == Allow
}

// Restricts reports whether the default action or any intention denies calls.
func (p Policy) Restricts() bool {
	return p.deniesByDefault() || slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.Action == Deny })
}

func (p Policy) deniesByDefault() bool { return p.DefaultAction != Allow && p.DefaultAction != Audit }

// firstPossible returns the first rule for a caller that has an action or decides all requests.
func (p Policy) firstPossible(caller string, action pb.IntentionAction) *Rule {
	for n := range p.Rules {
		if r := &p.Rules[n]; r.Action != Audit && (r.Action == action || r.Requests == nil) && r.Has(caller) {
			return r
		}
	}
	return nil
}
