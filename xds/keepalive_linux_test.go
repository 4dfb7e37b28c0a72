package xds

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testio"
)

// accepting reports each connection that it accepts. They stay TCP connections, since gRPC sets the socket option on
// no others.
type accepting struct {
	net.Listener
	accepted chan *net.TCPConn
}

func (l *accepting) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.accepted <- c.(*net.TCPConn)
	return c, nil
}

// gRPC also sets the keepalive time-out as TCP_USER_TIMEOUT. The kernel then closes a connection whose receive window
// stays closed that long, even if the client is alive and only waits for a processor. With 10 s, some of a thousand
// clients that load at once on two cores lose their connection and have to load everything again.
func TestServerOptions_KernelToleratesSlowClient(t *testing.T) {
	inner := testio.Listen(t)
	l := &accepting{Listener: inner, accepted: make(chan *net.TCPConn, 1)}
	g := grpc.NewServer(ServerOptions()...)
	healthpb.RegisterHealthServer(g, health.NewServer())
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(l) })
	defer serving.Wait()
	defer g.Stop()
	conn := testgrpc.Dial(t, inner.Addr().String())
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	// The options are set before the first call is answered.
	if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}); err != nil {
		t.Fatal(err)
	}
	limit := Limits{}.withDefaults().Send
	if got := userTimeout(t, <-l.accepted); got < limit {
		t.Errorf("the kernel ends a connection whose client takes nothing for %s, the limit for a response is %s", got, limit)
	}
}

func userTimeout(t *testing.T, c *net.TCPConn) time.Duration {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var ms int
	var failed error
	if err := raw.Control(func(fd uintptr) {
		ms, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
	}); err != nil {
		t.Fatal(err)
	}
	if failed != nil {
		t.Fatal(failed)
	}
	return time.Duration(ms) * time.Millisecond
}
