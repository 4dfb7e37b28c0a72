// Package xdsconn connects the built-in proxy and the xDS relay to the servers. It finds a server that responds, in order of
// the regions, and detects one that hangs.
//
// Every connection reads the TLS files again, and every call the token. A token is sent without TLS only to a loopback
// address. A Dialer is safe for concurrent use.
package xdsconn

import (
	"context"
	"math"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/fault"
	"supercluster/secrets/tlsfiles"
	"supercluster/xds/resources"
)

// connectTimeout includes the TLS handshake.
const connectTimeout = 3 * time.Second

// Dialer holds the credential of a client of xDS.
type Dialer struct {
	// TLS is nil for plaintext.
	TLS *resources.TLS
	// Token is nil, or returns "", if there is none.
	Token     func() (string, error)
	UserAgent string
	// Dial connects to a server. The default is TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Check reports TLS files that cannot be used.
func (d Dialer) Check() error {
	_, err := d.transport()
	return err
}

// Connect returns a new connection.
func (d Dialer) Connect(server string) (*grpc.ClientConn, error) {
	transport, err := d.transport()
	if err != nil {
		return nil, err
	}
	authorize := func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		ctx, err := d.withToken(ctx, server)
		if err != nil {
			return nil, err
		}
		return open(ctx, desc, conn, method, o...)
	}
	authorizeCall := func(
		ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, o ...grpc.CallOption,
	) error {
		ctx, err := d.withToken(ctx, server)
		if err != nil {
			return err
		}
		return call(ctx, method, in, out, conn, o...)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithStreamInterceptor(authorize), grpc.WithUnaryInterceptor(authorizeCall),
		grpc.WithNoProxy(), grpc.WithUserAgent(d.UserAgent),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)), // one response has all hosts
	}
	if d.Dial != nil {
		options = append(options, grpc.WithContextDialer(d.Dial))
	}
	return grpc.NewClient("passthrough:///"+server, options...)
}

func (d Dialer) transport() (credentials.TransportCredentials, error) {
	if d.TLS == nil {
		return insecure.NewCredentials(), nil
	}
	config, err := tlsfiles.ClientConfig(tlsfiles.Files{CA: d.TLS.CA, Cert: d.TLS.Cert, Key: d.TLS.Key}, time.Now())
	if err != nil {
		return nil, err
	}
	config.NextProtos = []string{"h2", resources.ProxyALPN}
	return credentials.NewTLS(config), nil
}

func (d Dialer) withToken(ctx context.Context, server string) (context.Context, error) {
	if d.Token == nil {
		return ctx, nil
	}
	token, err := d.Token()
	if err != nil || token == "" {
		return ctx, err
	}
	host, _, _ := net.SplitHostPort(server) // an invalid address is not a loopback address
	if d.TLS == nil && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, fault.Field("token", "is sent without TLS only to a loopback address").WithHint("specify --ca")
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token), nil
}
