package authn

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/tap"

	"supercluster/api/status"
	"supercluster/internal/fault"
)

// Load balancers and Kubernetes probes have no client certificate. On a TLS listener, such an
// unauthenticated client may call only health checks. Other calls are rejected before the body is read.
const (
	// UnauthenticatedLifetime is how long the gRPC connection of an unauthenticated client stays
	// open. A health check takes milliseconds, and its client reconnects.
	UnauthenticatedLifetime = time.Minute
	// MaxUnauthenticated limits the concurrent gRPC connections of unauthenticated clients, so that
	// they cannot crowd out other clients. Their HTTP connections close after one response.
	MaxUnauthenticated = 256
)

// NoCertificateError returns the error for a call from an unauthenticated client.
func NoCertificateError() error {
	return fault.New(fault.Unauthenticated, "the caller is not authenticated: it presented no certificate signed by this server's CA").
		WithHint("use a client certificate signed by tls.client-ca whose name is listed in operators, readers or proxies")
}

// Unauthenticated reports whether a connection uses TLS without a verified client certificate.
func Unauthenticated(state *tls.ConnectionState) bool {
	return state != nil && len(state.VerifiedChains) == 0
}

// ServerOptions returns the options of a gRPC server that uses TLS and lets unauthenticated clients
// call only the methods for which public returns true.
func ServerOptions(config *tls.Config, public func(fullMethod string) bool) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(LimitUnauthenticated(credentials.NewTLS(config))),
		grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
			if public(call.FullMethodName) || clientCertificate(ctx) != nil {
				return ctx, nil
			}
			return nil, status.ToGRPC(NoCertificateError())
		}),
	}
}

// LimitUnauthenticated wraps server credentials to enforce MaxUnauthenticated and
// UnauthenticatedLifetime.
func LimitUnauthenticated(inner credentials.TransportCredentials) credentials.TransportCredentials {
	return &limitedCredentials{TransportCredentials: inner, open: new(atomic.Int64)}
}

type limitedCredentials struct {
	credentials.TransportCredentials
	open *atomic.Int64
}

func (c *limitedCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return conn, info, err
	}
	if t, ok := info.(credentials.TLSInfo); !ok || !Unauthenticated(&t.State) {
		return conn, info, nil
	}
	if c.open.Add(1) > MaxUnauthenticated {
		c.open.Add(-1)
		_ = conn.Close()
		return nil, nil, fault.New(fault.Busy, "the limit of %d connections without a client certificate is reached", MaxUnauthenticated)
	}
	s := &unauthenticatedConn{Conn: conn, open: c.open}
	s.end = time.AfterFunc(UnauthenticatedLifetime, func() {
		s.release()
		_ = conn.Close()
	})
	return s, info, nil
}

func (c *limitedCredentials) Clone() credentials.TransportCredentials {
	return &limitedCredentials{TransportCredentials: c.TransportCredentials.Clone(), open: c.open}
}

// unauthenticatedConn counts toward the limit until it is closed.
type unauthenticatedConn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
	end    *time.Timer
}

func (s *unauthenticatedConn) Close() error {
	s.release()
	s.end.Stop()
	return s.Conn.Close()
}

func (s *unauthenticatedConn) release() {
	if !s.closed.Swap(true) {
		s.open.Add(-1)
	}
}
