//go:build full

package engines

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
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
		t.Skip("SKIP: waits for a timeout of 20 to 25 s")
	}
	if builtin, _ := builtinSidecars(t); !builtin && !kernelCapsBackoff() {
		t.Skip("SKIP: requires Linux 6.15")
	}
	parallel(t)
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
	if builtin, _ := builtinSidecars(t); builtin && time.Since(began) > 30*time.Second {
		t.Errorf("the connections ended after %v", time.Since(began))
	}
}

func TestBuiltinSidecars_Vanished(t *testing.T) {
	runEach(t, []func(*testing.T){TestSidecar_VanishedPeerIsNoticed, testSidecar_VanishedCallerIsNoticed})
}

// The application of one connection is silent, and that of the other keeps sending.
func testSidecar_VanishedCallerIsNoticed(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: waits for a timeout of 20 to 25 s")
	}
	parallel(t)
	m, l, ended := newMeshRig(t), listenAt(t, "tcp", "127.0.0.1:0"), make(chan struct{}, 100)
	defer l.Close()
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				in := bufio.NewReader(conn)
				kind, _ := in.ReadString('\n')
				_, err := io.WriteString(conn, kind)
				for ; kind == "sending\n" && err == nil; time.Sleep(50 * time.Millisecond) {
					_, err = io.WriteString(conn, kind)
				}
				_, _ = io.Copy(io.Discard, in)
				ended <- struct{}{}
			}()
		}
	}()
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	db, kinds := m.serve("db", portOf(l)), []string{"silent\n", "sending\n"}
	for _, kind := range kinds {
		c := m.callerAs(t, db.listen, rigName("web"))
		c.dial()
		if !c.exchange(kind, kind) {
			t.Fatal("the application did not respond")
		}
		vanish(t, c.conn.(*tls.Conn).NetConn())
	}
	limit := time.After(30 * time.Second)
	for range kinds {
		select {
		case <-ended:
		case <-limit:
			t.Fatal("a connection of a vanished caller is open after 30 s")
		}
	}
}
