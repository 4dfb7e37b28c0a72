package server

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/tap"

	"supercluster/api/status"
	"supercluster/internal/fault"
)

// Over TLS whoever shows no certificate is a stranger. Load balancers and Kubernetes have none, so strangers may ask
// whether this node is well, and nothing else; they are told so before a body is read.
const (
	// strangerLife ends the gRPC connection of a stranger: a check takes milliseconds, and its client connects again.
	strangerLife = time.Minute
	// maxStrangers bounds the gRPC connections of strangers at once, so that they take no room from others. Over HTTP a stranger's
	// connection ends with its answer.
	maxStrangers = 256
)

func errStranger() error {
	return fault.New(fault.Unauthenticated, "the caller is not authenticated: it presented no certificate signed by this server's CA").
		WithHint("use a client certificate signed by tls.client-ca whose name is listed in operators, readers or proxies")
}

// stranger reports whether a request came over TLS without a certificate.
func stranger(state *tls.ConnectionState) bool { return state != nil && len(state.VerifiedChains) == 0 }

// refuseStranger answers a stranger that asks for more than health. Its connection ends, and what it still sends is not read.
func refuseStranger(w http.ResponseWriter, r *http.Request, id string) bool {
	if !stranger(r.TLS) {
		return false
	}
	writeError(w, r, errStranger(), id)
	// net/http reads the rest of a small body before it closes a connection. It fails only where there is no connection.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now())
	return true
}

// strangerOptions are those of a gRPC server that takes strangers.
func strangerOptions(config *tls.Config) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(&openCredentials{TransportCredentials: credentials.NewTLS(config), open: new(atomic.Int64)}),
		grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
			if row, ok := rowOf(call.FullMethodName); ok && row.open || clientCertificate(ctx) != nil {
				return ctx, nil
			}
			return nil, status.ToGRPC(errStranger())
		}),
	}
}

// openCredentials bound the connections of strangers in number and time.
type openCredentials struct {
	credentials.TransportCredentials
	open *atomic.Int64
}

func (c *openCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return conn, info, err
	}
	if t, ok := info.(credentials.TLSInfo); !ok || !stranger(&t.State) {
		return conn, info, nil
	}
	if c.open.Add(1) > maxStrangers {
		c.open.Add(-1)
		_ = conn.Close()
		return nil, nil, fault.New(fault.Busy, "the limit of %d connections without a client certificate is reached", maxStrangers)
	}
	s := &strangerConn{Conn: conn, open: c.open}
	s.end = time.AfterFunc(strangerLife, func() {
		s.leave()
		_ = conn.Close()
	})
	return s, info, nil
}

func (c *openCredentials) Clone() credentials.TransportCredentials {
	return &openCredentials{TransportCredentials: c.TransportCredentials.Clone(), open: c.open}
}

// strangerConn counts until it is closed.
type strangerConn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
	end    *time.Timer
}

func (s *strangerConn) Close() error {
	s.leave()
	s.end.Stop()
	return s.Conn.Close()
}

func (s *strangerConn) leave() {
	if !s.closed.Swap(true) {
		s.open.Add(-1)
	}
}
