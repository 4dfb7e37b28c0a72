package config

import (
	"context"
	"math"
	"net"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/fault"
	"supercluster/internal/certs/tlsfiles"
	"supercluster/xds/resources"
)

// connectTimeout includes the TLS handshake.
const connectTimeout = 3 * time.Second

// connect returns a new connection, for which it reads the TLS files again.
func (s *Source) connect(server string) (*grpc.ClientConn, error) {
	transport, err := s.transport()
	if err != nil {
		return nil, err
	}
	authorize := func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		ctx, err := s.withToken(ctx, server)
		if err != nil {
			return nil, err
		}
		return open(ctx, d, conn, method, o...)
	}
	authorizeCall := func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn, call grpc.UnaryInvoker, o ...grpc.CallOption) error {
		ctx, err := s.withToken(ctx, server)
		if err != nil {
			return err
		}
		return call(ctx, method, in, out, conn, o...)
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithStreamInterceptor(authorize), grpc.WithUnaryInterceptor(authorizeCall), grpc.WithNoProxy(),
		grpc.WithUserAgent("supercluster-proxy/" + s.Version),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)), // one response has all hosts
	}
	if s.Dial != nil {
		options = append(options, grpc.WithContextDialer(s.Dial))
	}
	return grpc.NewClient("passthrough:///"+server, options...)
}

func (s *Source) transport() (credentials.TransportCredentials, error) {
	files := s.Bootstrap.TLS
	if files == nil {
		return insecure.NewCredentials(), nil
	}
	config, err := tlsfiles.ClientConfig(tlsfiles.Files{CA: files.CA, Cert: files.Cert, Key: files.Key}, time.Now())
	if err != nil {
		return nil, err
	}
	config.NextProtos = []string{"h2", resources.ProxyALPN}
	return credentials.NewTLS(config), nil
}

func (s *Source) withToken(ctx context.Context, server string) (context.Context, error) {
	token, err := s.token()
	if err != nil || token == "" {
		return ctx, err
	}
	host, _, _ := net.SplitHostPort(server) // an invalid address is not a loopback address
	if s.Bootstrap.TLS == nil && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return nil, fault.Field("token", "is sent without TLS only to a loopback address").WithHint("specify --ca")
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token), nil
}

func (s *Source) token() (string, error) {
	switch t := s.Bootstrap.Token; {
	case s.Token != nil:
		return s.Token()
	case t == nil:
		return "", nil
	case t.Value != "":
		return t.Value, nil
	default:
		text, err := os.ReadFile(t.File)
		return strings.Trim(string(text), "\ufeff \t\r\n"), err
	}
}
