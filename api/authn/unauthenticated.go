package authn

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/tap"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// A TLS connection without a client certificate is unauthenticated until one of its calls presents a
// valid token. Until then, it is subject to these limits.
const (
	// UnauthenticatedLifetime is how long an unauthenticated gRPC connection stays open. A health
	// check takes milliseconds, and its client reconnects.
	UnauthenticatedLifetime = time.Minute
	// MaxUnauthenticated limits the concurrent unauthenticated gRPC connections. A further one
	// replaces the oldest connection of the source that has the most, so that a flood cannot keep
	// out a client that is about to send its token. HTTP connections close after one response.
	MaxUnauthenticated = 256
)

// NoCredentialError returns the error for a call over TLS with neither a token nor a certificate.
func NoCredentialError() error {
	return fault.New(fault.Unauthenticated, "the caller is not authenticated: it presented no certificate signed by this server's CA, and no token").
		WithReason(fault.NoCredentials, nil).
		WithHint("send a token with --token-file or `Authorization: Bearer`, or use a client certificate whose name is listed in operators, readers or proxies")
}

// Unauthenticated reports whether a connection uses TLS without a verified client certificate.
func Unauthenticated(state *tls.ConnectionState) bool {
	return state != nil && len(state.VerifiedChains) == 0
}

// Probation is the credentials.AuthInfo of a TLS connection without a client certificate.
type Probation struct {
	credentials.TLSInfo
	// Lift removes the limits of the connection. Tokens calls it once, at the first valid token.
	Lift func()

	lifted atomic.Bool
}

func (p *Probation) end() {
	if !p.lifted.Load() && !p.lifted.Swap(true) {
		p.Lift()
	}
}

// ServerOptions returns the options of a gRPC server that uses TLS. A call with neither a client
// certificate nor an Authorization header is rejected before its handler starts, unless public
// returns true for its method.
// rejected is told of each call that is rejected, and must not block.
func ServerOptions(creds credentials.TransportCredentials, public func(fullMethod string) bool, failures *Failures,
	rejected func(ctx context.Context, fullMethod string, err error),
) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(LimitUnauthenticated(creds)),
		grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
			if len(call.Header[Authorization]) > 0 || ClientCertificate(ctx) != nil || public(call.FullMethodName) {
				return ctx, nil
			}
			failures.Count(ctx, ReasonMissing)
			err := NoCredentialError()
			rejected(ctx, call.FullMethodName, err)
			return nil, status.ToGRPC(err)
		}),
	}
}

// LimitUnauthenticated wraps server credentials to enforce MaxUnauthenticated and
// UnauthenticatedLifetime.
func LimitUnauthenticated(inner credentials.TransportCredentials) credentials.TransportCredentials {
	return &limitedCredentials{TransportCredentials: inner, open: &openConns{bySource: map[netip.Prefix]int{}}}
}

type limitedCredentials struct {
	credentials.TransportCredentials
	open *openConns
}

func (c *limitedCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return conn, info, err
	}
	tlsInfo, ok := info.(credentials.TLSInfo)
	if !ok || !Unauthenticated(&tlsInfo.State) {
		return conn, info, nil
	}
	limited := &unauthenticatedConn{Conn: conn, raw: raw, source: sourceOf(raw.RemoteAddr()), open: c.open}
	c.open.add(limited)
	return limited, &Probation{TLSInfo: tlsInfo, Lift: func() { c.open.remove(limited) }}, nil
}

func (c *limitedCredentials) Clone() credentials.TransportCredentials {
	return &limitedCredentials{TransportCredentials: c.TransportCredentials.Clone(), open: c.open}
}

// unauthenticatedConn counts toward the limit until it is closed or presents a valid token.
type unauthenticatedConn struct {
	net.Conn
	// raw is the connection below TLS. Closing it does not wait for the client to read.
	raw    net.Conn
	source netip.Prefix
	open   *openConns
	expiry *time.Timer // guarded by open.mu
}

func (c *unauthenticatedConn) Close() error {
	c.open.remove(c)
	return c.Conn.Close()
}

// evict closes the connection, unless it has been authenticated.
func (c *unauthenticatedConn) evict() {
	if c.open.remove(c) {
		_ = c.raw.Close()
	}
}

// openConns holds the unauthenticated connections of a listener.
type openConns struct {
	mu       sync.Mutex
	byAge    []*unauthenticatedConn // oldest first
	bySource map[netip.Prefix]int
}

func (o *openConns) add(c *unauthenticatedConn) {
	o.mu.Lock()
	o.byAge = append(o.byAge, c)
	o.bySource[c.source]++
	c.expiry = time.AfterFunc(UnauthenticatedLifetime, c.evict)
	if len(o.byAge) <= MaxUnauthenticated {
		o.mu.Unlock()
		return
	}
	// MaxFunc returns the first of equal elements, which is the oldest.
	victim := slices.MaxFunc(o.byAge, func(a, b *unauthenticatedConn) int { return o.bySource[a.source] - o.bySource[b.source] })
	o.removeLocked(victim)
	o.mu.Unlock()
	_ = victim.raw.Close()
}

// remove lifts the limits from a connection, and reports whether it was subject to them.
func (o *openConns) remove(c *unauthenticatedConn) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.removeLocked(c)
}

func (o *openConns) removeLocked(c *unauthenticatedConn) bool {
	i := slices.Index(o.byAge, c)
	if i < 0 {
		return false
	}
	o.byAge = slices.Delete(o.byAge, i, i+1)
	if o.bySource[c.source]--; o.bySource[c.source] == 0 {
		delete(o.bySource, c.source)
	}
	c.expiry.Stop()
	return true
}
