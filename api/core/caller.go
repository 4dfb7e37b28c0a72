package core

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"time"

	"supercluster/internal/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Caller is who makes a call, and when.
type Caller struct {
	Principal access.Principal
	// RequestID ties log, answer and error together; empty until somebody needs it, see ID. It is not the request id of WriteOptions, which
	// the region remembers to make retries safe and which only the client can mint.
	RequestID string
	Began     time.Time
	// Admission is set for a call that another region handed to this one: it says what would let a caller in that is refused.
	Admission func() string
}

// ID gives the request id of the call, minted when it is first needed: most reads never need one.
func (c *Caller) ID() string {
	if c.RequestID == "" {
		c.RequestID = MintRequestID()
	}
	return c.RequestID
}

// MintRequestID makes an id that is unique enough to find a call in a log; it guards nothing.
func MintRequestID() string {
	var b [8]byte
	v := rand.Uint64()
	for i := range b {
		b[i] = byte(v >> (8 * i))
	}
	return hex.EncodeToString(b[:])
}

// Forwarded reports whether the call was made in another region.
func (c *Caller) Forwarded() bool { return c.Admission != nil }

// Decide asks the decision function whether the caller may do something.
func (c *Caller) Decide(r access.Request) error {
	d := access.Decide(c.Principal, r)
	switch {
	case d.Allow:
		return nil
	case c.Forwarded():
		return fault.New(fault.Denied, "permission denied for %q: %s", c.Principal.Name, d.Reason).WithHint("%s", c.Admission())
	case c.Principal.Role == access.RoleAnonymous:
		return fault.New(fault.Unauthenticated, "the caller is not authenticated: %s", d.Reason).
			WithHint("use a client certificate whose name is listed in operators, readers or proxies")
	default:
		return fault.New(fault.Denied, "permission denied for %q: %s", c.Principal.Name, d.Reason)
	}
}

// On names the resource of a request for the decision function, with the default names filled in.
func On(verb access.Verb, kind access.Thing, tenant, namespace, name string) access.Request {
	ns := registry.NamespaceOf(tenant, namespace)
	return access.Request{Verb: verb, Kind: kind, Tenant: ns.Tenant, Namespace: ns.Namespace, Name: name}
}

// WithDefaultDeadline bounds a call that brings no deadline. cancel is nil for one that does.
func WithDefaultDeadline(ctx context.Context, d time.Duration) (_ context.Context, cancel context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, nil
	}
	return context.WithTimeout(ctx, d)
}
