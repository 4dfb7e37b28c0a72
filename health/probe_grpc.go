package health

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// grpc calls grpc.health.v1.Health/Check. The connection is reused until a probe fails; the next one dials again at
// once, without the back-off of the old connection.
func (p prober) grpc(ctx context.Context, t target, kept io.Closer) outcome {
	l, ok := kept.(*grpcConn)
	if !ok {
		var err error
		if l, err = p.grpcConn(t); err != nil {
			return failed("gRPC health %v: %v", t.addr, err)
		}
	}
	res, err := healthv1.NewHealthClient(l).Check(ctx, &healthv1.HealthCheckRequest{Service: t.path})
	if err != nil {
		why := l.reason(ctx, t, err)
		_ = l.Close()
		return failed("gRPC health %v%s: %s", t.addr, of(t.path), why)
	}
	out := passed(fmt.Sprintf("gRPC health %v%s: %v", t.addr, of(t.path), res.GetStatus()))
	if res.GetStatus() != healthv1.HealthCheckResponse_SERVING {
		out = failed("gRPC health %v%s: %v", t.addr, of(t.path), res.GetStatus())
	}
	out.conn = l
	return out
}

// grpcConn is a client connection that records the result of its last dial, since the status of a failed call has the
// cause only as text.
type grpcConn struct {
	*grpc.ClientConn
	dialed atomic.Pointer[dialed] // nil until a dial ended
}

type dialed struct{ err error }

func (p prober) grpcConn(t target) (*grpcConn, error) {
	l := &grpcConn{}
	var err error
	l.ClientConn, err = grpc.NewClient("passthrough:///"+t.addr.String(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := p.dial(ctx, t.kind, addr)
			l.dialed.Store(&dialed{err})
			return conn, err
		}),
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithDisableHealthCheck(),
		grpc.WithIdleTimeout(0),
		grpc.WithUserAgent("supercluster-health/1"),
		grpc.WithReadBufferSize(2<<10),
		grpc.WithWriteBufferSize(2<<10),
		grpc.WithMaxHeaderListSize(16<<10),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(4<<10)),
	)
	return l, err
}

func of(service string) string {
	if service == "" {
		return ""
	}
	return " of " + service
}

// reason describes for users why a call failed.
func (l *grpcConn) reason(ctx context.Context, t target, err error) string {
	s, last := status.Convert(err), l.dialed.Load()
	switch {
	case last != nil && last.err != nil:
		return reason(ctx, t, last.err)
	case s.Code() == codes.DeadlineExceeded || ctx.Err() != nil:
		return timedOut(t, last == nil)
	case s.Code() == codes.Unimplemented:
		return "the server does not implement grpc.health.v1"
	case s.Code() == codes.NotFound:
		return "the server reports that the service is unknown"
	case strings.Contains(s.Message(), "server preface"): // the answer to the first bytes was not that of HTTP/2
		return "no gRPC response; the server may require TLS, which grpc checks do not support; use a tls check instead"
	default:
		return fmt.Sprintf("%v: %s", s.Code(), s.Message())
	}
}
