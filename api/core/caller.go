package core

import (
	"context"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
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
	// OnTenant, if set, is called once, with the first tenant in which a request is allowed. Its error
	// rejects the request.
	OnTenant func(c *Caller, tenant string) error
	// Latest is set for a stream. It returns the principal under the current policy; see Current.
	Latest func() *access.Principal
	// Selected is the namespace that the credential selects, in APIs whose requests name none.
	Selected registry.NamespaceKey
	// Effects are recorded by the goroutine of a unary call, if the node has an audit log.
	Effects []Effect
	// Tokens is set by a unary call that has issued or revoked tokens of the Vault or Consul API.
	Tokens *TokenChange
	// Note tells the audit log what a unary call has changed, if its request does not.
	Note string

	charged atomic.Bool
	trail   trail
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

// Decide authorizes a request of the call, and records the result for Decided.
func (c *Caller) Decide(r access.Request) error {
	if d := c.record(r, false); !d.Allow {
		return c.denial(r, d.Reason)
	}
	if c.OnTenant == nil || r.Tenant == "" || r.Tenant == access.AllTenants || c.charged.Swap(true) {
		return nil
	}
	return c.OnTenant(c, r.Tenant)
}

func (c *Caller) denial(r access.Request, reason string) error {
	details := fault.Details{"caller": c.Principal.Name}
	if c.Principal.Role == access.RoleAnonymous && r.Tenant != "" && r.Tenant != access.AllTenants && !access.RegionOnly(r.Verb, r.Kind) {
		details["tenant"] = r.Tenant
		if r.Namespace != "" {
			details["namespace"] = r.Namespace
		}
	}
	denied := fault.Deny(c.Principal.Name, "%s", reason).WithReason(fault.MissingPermission, details)
	switch {
	case c.Forwarded():
		return denied.WithHint("%s", c.Admission())
	case !c.Principal.Authenticated():
		return fault.New(fault.Unauthenticated, "the caller is not authenticated: %s", reason).
			WithReason(fault.NoCredentials, nil).
			WithHint("send a token, or use a client certificate whose name is listed in operators, readers or proxies")
	case c.Principal.Identity != nil:
		return denied.WithHint("`supercluster whoami` shows your roles; an administrator can grant the permission with a binding")
	default:
		return denied
	}
}

// Decided is a request that a call was allowed or denied.
type Decided struct {
	access.Request
	Allowed bool
	// Shortened is set if a name of the request was too long to record in full. The request can then be
	// described, but not decided again.
	Shortened bool
}

// Decided returns the requests of the call so far, in order, and the number of those that it omits
// because there are too many. It leaves out pre-checks that passed. It is safe for concurrent use,
// and the result must not be changed.
func (c *Caller) Decided() (requests []Decided, omitted int) {
	c.trail.mu.Lock()
	defer c.trail.mu.Unlock()
	return c.trail.all, c.trail.omitted
}

const (
	// maxDecided bounds the allowed requests that a call records, and separately the denied ones.
	// maxDecidedBytes does so for the size of their names.
	maxDecided      = 2048
	maxDecidedBytes = 512 << 10
	// maxDecidedName is the length at which a recorded name is cut.
	maxDecidedName = 1024
)

type trail struct {
	mu      sync.Mutex
	all     []Decided
	first   [1]Decided // backs all, so that most calls allocate nothing
	bytes   int
	omitted int
}

func (t *trail) add(d Decided) {
	size := 0
	for _, name := range [...]*string{&d.Tenant, &d.Namespace, &d.Name, &d.End} {
		if len(*name) > maxDecidedName {
			*name, d.Shortened = strings.Clone((*name)[:maxDecidedName]), true
		}
		size += len(*name)
	}
	shares := 2
	if d.Allowed {
		shares = 1
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch n := len(t.all); {
	case n == 0:
		t.all, t.bytes = append(t.first[:0], d), size
	case slices.Contains(t.all[max(0, n-8):], d):
	case n >= shares*maxDecided || t.bytes+size > shares*maxDecidedBytes:
		t.omitted++
	default:
		t.all, t.bytes = append(t.all, d), t.bytes+size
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
