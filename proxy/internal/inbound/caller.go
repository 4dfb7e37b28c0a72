package inbound

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/registry/intention"
	"supercluster/xds/sidecar"
)

// Caller is the other end of a connection.
type Caller struct {
	// ID is the verified SPIFFE ID, and Identity the header that tells it to the application. Both are empty without a certificate.
	ID, Identity string
	// Address is the IP address as text.
	Address string

	conn   *message.Conn
	target Target
	tcp    bool
	grant  atomic.Pointer[Grant]
	active atomic.Int64 // the allowed requests in flight

	mu       sync.Mutex
	verdicts []*Verdict
}

// NewCaller returns the caller of a connection to a port, without a certificate.
func NewCaller(conn *message.Conn, t Target, p *Port) *Caller {
	return &Caller{conn: conn, target: t, tcp: p.TCP(), Address: conn.Remote.Addr().WithZone("").String()}
}

// Identify gives a new caller the identity in a verified certificate. own is that of the sidecar.
func (c *Caller) Identify(leaf, own *x509.Certificate) {
	c.ID = leaf.URIs[0].String()
	for _, uri := range own.URIs {
		c.Identity += "By=" + uri.String() + ";"
	}
	c.Identity += fmt.Sprintf("Hash=%x;URI=%s", sha256.Sum256(leaf.Raw), c.ID)
}

// Busy reports whether the application is working on a request of the caller.
func (c *Caller) Busy() bool { return c.active.Load() > 0 }

// Grant is what one version of a listener lets a caller do.
type Grant struct {
	Port *Port
	// Serve takes an allowed request through the access policies to the application.
	Serve filter.Next

	of     *Ports
	caller *Caller
	// Either always decides all calls, or policy each request.
	always *Verdict
	policy intention.Policy
}

// Grant returns nil if the port of a caller is gone, or has changed between TCP and HTTP.
func (l *Ports) Grant(c *Caller) *Grant {
	if c == nil {
		return nil
	}
	if g := c.grant.Load(); g != nil && g.of == l {
		return g
	}
	p := l.Find(c.target)
	if p == nil || p.TCP() != c.tcp {
		return nil
	}
	g := &Grant{Port: p, of: l, caller: c}
	policy, byRequest := p.policy.OfCaller(c.ID)
	switch a, d := p.accessOf(c.ID, c.conn.Remote.Addr()), policy.Decide(c.ID, nil); {
	case a == nil && (d.Allowed || byRequest):
		g.always = g.verdict(sidecar.Denied, sidecar.ByAccessPolicy)
	case a == nil:
		g.always = g.verdict(sidecar.CountOf(d))
	case !byRequest || d.Cause == intention.ByMode:
		g.Serve, g.always = a.serve, g.verdict(sidecar.CountOf(d))
	default:
		g.Serve, g.policy = a.serve, policy
	}
	c.grant.Store(g)
	return g
}

// Closed reports whether no call can be allowed. It is valid on nil.
func (g *Grant) Closed() bool {
	if g == nil || g.always != nil {
		return g == nil || !g.always.Allowed()
	}
	return !g.policy.MayAllow(g.caller.ID)
}

// Connection returns the decision for a TCP port.
func (g *Grant) Connection() *Verdict { return g.always }

// Decide returns the decision for a request with a normalized path.
func (g *Grant) Decide(r *message.Request) *Verdict {
	if g.always != nil {
		return g.always
	}
	return g.verdict(sidecar.CountOf(g.policy.DecideRequest(g.caller.ID, subjects{r})))
}

// verdict returns the same value for the same outcome, so that a connection holds each of its counters once.
func (g *Grant) verdict(outcome sidecar.Outcome, rule string) *Verdict {
	c, p := g.caller, g.Port
	count := sidecar.Count{Caller: c.ID, Protocol: p.GetProtocol(), Outcome: outcome, Rule: rule}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range c.verdicts {
		if v.count == count && v.service == p.GetService() {
			return v
		}
	}
	v := g.of.newVerdict(c, p, count)
	c.verdicts = append(c.verdicts, v)
	return v
}

// subjects implements intention.Subjects.
type subjects struct{ r *message.Request }

func (s subjects) Lookup(subject string) (string, bool) {
	switch r := s.r; subject {
	case intention.Path:
		return r.Path, true
	case intention.Method:
		return r.Method, true
	case ":scheme":
		return r.Scheme(), true
	case "upgrade":
		return r.Upgrade, r.Upgrade != ""
	case "content-length":
		return strconv.FormatInt(r.Length, 10), r.Length != message.UnknownLength
	}
	return s.r.Header.Lookup(subject)
}
