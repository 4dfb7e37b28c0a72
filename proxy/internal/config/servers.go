package config

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errNoServer = status.Error(codes.Unavailable, "the proxy is not connected to a server")

// Servers makes calls over the connection on which the proxy currently receives its configuration.
type Servers struct {
	conn atomic.Pointer[grpc.ClientConn]
	// rejection is set from when a server rejects the proxy's credential until one accepts it.
	rejection atomic.Pointer[error]
}

// streamEnded notes why a configuration stream has ended. After one that was admitted, the token may have been replaced.
func (s *Servers) streamEnded(admitted bool, err error) {
	if code := status.Code(err); !admitted && (code == codes.Unauthenticated || code == codes.PermissionDenied) {
		s.rejection.Store(&err)
	}
}

// Servers returns the connection for calls other than those of the Client.
func (c *Client) Servers() *Servers { return &c.servers }

// Invoke implements grpc.ClientConnInterface.
func (s *Servers) Invoke(ctx context.Context, method string, in, out any, o ...grpc.CallOption) error {
	if conn := s.conn.Load(); conn != nil {
		return conn.Invoke(ctx, method, in, out, o...)
	}
	return errNoServer
}

// NewStream implements grpc.ClientConnInterface.
func (s *Servers) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, o ...grpc.CallOption) (grpc.ClientStream, error) {
	if conn := s.conn.Load(); conn != nil {
		return conn.NewStream(ctx, d, method, o...)
	}
	if err := s.rejection.Load(); err != nil {
		return nil, *err
	}
	return nil, errNoServer
}
