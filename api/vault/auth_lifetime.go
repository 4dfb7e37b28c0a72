package vault

import (
	"cmp"
	"time"

	"supercluster/api/authn"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/rbac"
)

// shortest returns the smaller of two limits, of which 0 is none.
func shortest[T ~int64](a, b T) T {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// until returns the seconds that remain, and 0 for the zero time.
func until(expires, now time.Time) lifetime {
	if expires.IsZero() {
		return 0
	}
	return max(1, lifetime(expires.Sub(now).Round(time.Second)/time.Second))
}

func expiryOf(t *rbac.Token) time.Time {
	if t.GetExpires() == nil {
		return time.Time{}
	}
	return t.GetExpires().AsTime()
}

// expiry returns when a token ends that is created or renewed now.
func (c *authCall) expiry(d *tokenDetails, created, now time.Time, increment lifetime) time.Time {
	ttl, limit := cmp.Or(increment, d.TTL), shortest(d.MaxTTL, d.ExplicitMaxTTL)
	if d.Period > 0 {
		ttl, limit = shortest(d.Period, d.MaxTTL), d.ExplicitMaxTTL
	}
	expires, deadline := now.Add(ttl.duration()), created.Add(limit.duration())
	if limit == 0 || !expires.After(deadline) {
		return expires
	}
	c.warnOnce("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly",
		ttl.duration(), until(deadline, now).duration())
	return deadline
}

// deadlineOf returns the time beyond which no renewal can keep a token and its ancestors valid, or the zero time.
// It leaves out the maximum lifetimes of roles and methods, which can be raised.
func deadlineOf(all *rbac.Policy, t *rbac.Token) (deadline time.Time) {
	for ; t != nil; t = all.Parent(t) {
		if d, err := decodeDetails[tokenDetails](t); err != nil || !d.Renewable { // a token of the native API has no details
			deadline = lifecycle.Earliest(deadline, expiryOf(t))
		} else if d.ExplicitMaxTTL > 0 {
			deadline = lifecycle.Earliest(deadline, t.GetCreated().AsTime().Add(d.ExplicitMaxTTL.duration()))
		}
	}
	return deadline
}

// within limits the expiry of a child to the deadline of its parent, which may be nil. A parent that can be renewed
// does not limit it: the child ends when the parent does. asked is set if the request has named a lifetime.
func (c *authCall) within(expires time.Time, all *rbac.Policy, parent *rbac.Token, asked bool) time.Time {
	limited := lifecycle.Earliest(expires, deadlineOf(all, parent))
	if asked && expires.Sub(limited) >= time.Second {
		c.warnOnce("The TTL is capped, because a parent of the token cannot be renewed beyond %s.", limited.UTC().Format(time.RFC3339))
	}
	return limited
}

// callerDeadline is deadlineOf for the token of a request.
func (h *Handler) callerDeadline(req *request) time.Time {
	all := h.Logins.Policy()
	if realm, _, ok := h.Logins.GrantOf(&req.caller); ok {
		all = realm.Policy()
	}
	t, _ := authn.LocalToken(all, &req.caller)
	return deadlineOf(all, t)
}
