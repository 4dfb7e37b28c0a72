package portshare

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"google.golang.org/grpc/credentials"
)

// conn is a connection whose first bytes have already been read.
type conn struct {
	net.Conn
	first []byte
	// state is nil without TLS.
	state *tls.ConnectionState
}

func (c *conn) Read(b []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.first)
	c.first = c.first[n:]
	return n, nil
}

// CloseWrite lets net/http deliver a response to a request that it has not read completely.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

type stateKey struct{}

// Configure makes a server set Request.TLS for the connections of a Port. Call it after setting the handler.
func Configure(s *http.Server) *http.Server {
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if shared, ok := c.(*conn); ok {
			return context.WithValue(ctx, stateKey{}, shared.state)
		}
		return ctx
	}
	next := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if state, _ := r.Context().Value(stateKey{}).(*tls.ConnectionState); state != nil {
			r = r.WithContext(r.Context())
			r.TLS = state
		}
		next.ServeHTTP(w, r)
	})
	return s
}

// handshaken is the TCP connection below a TLS connection whose handshake is complete.
type handshaken struct {
	net.Conn
	secure *conn
}

// Credentials returns the credentials of a gRPC server on a Port with TLS.
func Credentials() credentials.TransportCredentials { return completed{} }

type completed struct{}

func (completed) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c, ok := raw.(*handshaken)
	if !ok {
		return nil, nil, errors.New("portshare: the connection does not use TLS")
	}
	return c.secure, credentials.TLSInfo{
		State: *c.secure.state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}

func (completed) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("portshare: these credentials are only for servers")
}

func (completed) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (c completed) Clone() credentials.TransportCredentials { return c }

func (completed) OverrideServerName(string) error { return nil }
