//go:build full

package engines

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/testxds"
	"supercluster/xds/resources"
)

// vanish makes the kernel drop all packets for a connection without acknowledging them.
func vanish(t *testing.T, conn net.Conn) {
	t.Helper()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	drop := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	// Control fails only for a connection that is already closed.
	_ = raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &drop)
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestSidecar_VanishedPeerIsNoticed(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: waits for a timeout of 20 s")
	}
	if !kernelCapsBackoff() {
		t.Skip("SKIP: requires Linux 6.15")
	}
	t.Parallel()
	m, upstream, accepted := newMeshRig(t), localAddress(freePort(t)), make(chan net.Conn, 100)
	app := testxds.ServeOn(t, &http.Server{
		Handler: saying("here"), ReadHeaderTimeout: time.Minute,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			accepted <- c
			return ctx
		},
	})
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.r.Register(t, "db", app)
	m.r.Register(t, "api", app)
	m.r.Register(t, "api", freePort(t), withSidecarPort(freePort(t))) // it is down, but makes this a service with sidecars
	web := m.sidecar(resources.EnvoyBootstrapOptions{
		Service: "web", Listen: localAddress(freePort(t)), Upstreams: []string{"db=" + upstream}, Services: resources.ServicesOnDemand, CapBackoff: true,
	})
	visitor{}.awaits(t, "here", web.listen, "api/")
	visitor{}.awaits(t, "here", upstream, "api/")
	connect := func(address string) net.Conn {
		conn, err := visitor{}.dial(address)
		if err != nil || requestOn(conn, "api/") != "here" {
			t.Fatalf("no response from %s: %v", address, err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(45 * time.Second))
		return conn
	}
	tcp, request := connect(upstream), connect(web.listen)
	for len(accepted) > 0 {
		vanish(t, <-accepted)
	}
	began, overTCP := time.Now(), make(chan string)
	go func() { overTCP <- requestOn(tcp, "api/") }()
	// Whether the retry succeeds depends on the instance that it reaches.
	if got := requestOn(request, "api/"); got != "here" && got != "503" || time.Since(began) < 10*time.Second {
		t.Errorf("the request ended with %q after %v", got, time.Since(began))
	}
	if got := <-overTCP; got != hungUp {
		t.Errorf("the TCP connection ended with %q", got)
	}
}
