package engines

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// envoy is a running Envoy, or the built-in proxy in its place.
type envoy struct {
	t       testing.TB
	listen  string
	client  *http.Client
	process *procs.Process // nil for the built-in proxy

	stop       func()
	reopenLogs func() error
	// output returns what includes the lines that a sidecar logs for calls.
	output func() string
}

type syncBuffer = testlog.Buffer

// runEnvoy starts an Envoy with the bootstrap of this product, or the built-in proxy; see onBothEngines.
func runEnvoy(t testing.TB, servers ...string) *envoy {
	t.Helper()
	return runEnvoyWith(t, envoyOptions(t, servers...))
}

func runEnvoyWith(t testing.TB, o resources.EnvoyBootstrapOptions, args ...string) *envoy {
	t.Helper()
	if isBuiltin(t, o) {
		return runBuiltin(t, o)
	}
	config, err := resources.EnvoyBootstrap(o)
	if err != nil {
		t.Fatal(err)
	}
	return startEnvoy(t, o.Listen, config, args...)
}

// startEnvoy starts an Envoy with a given bootstrap.
func startEnvoy(t testing.TB, listen string, bootstrap []byte, args ...string) *envoy {
	t.Helper()
	e := clientOf(t, listen)
	e.process = procs.RunEnvoy(t, envoyBinary(t), bootstrap, args...)
	e.stop, e.output = func() { e.process.Stop() }, e.process.Output
	e.reopenLogs = func() error { return e.process.Cmd.Process.Signal(syscall.SIGUSR1) }
	return e
}

func clientOf(t testing.TB, listen string) *envoy {
	return &envoy{t: t, listen: listen, client: testxds.NewClient(t, listen).HTTP}
}

func (e *envoy) requests() testxds.Client {
	return testxds.Client{T: e.t, Listen: e.listen, HTTP: e.client}
}

func (e *envoy) get(host, path string) (int, string) { return e.requests().Get(host, path) }

func TestEnvoy_FollowsTheRegistry(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	one, two := runBackend(t, "one"), runBackend(t, "two")
	r.Register(t, "web", one.Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)

	wait.For(t, patience, "the first answer", func() bool {
		code, body := e.get("shop.example", "/a")
		return code == 200 && body == "one /a"
	})
	r.Register(t, "web", two.Port)
	wait.For(t, patience, "the second endpoint", func() bool {
		_, body := e.get("shop.example:8080", "/b")
		return body == "two /b"
	})
	r.Deregister(t, "web", one.Port)
	wait.For(t, patience, "traffic to the second alone", func() bool {
		before := one.Hits.Load()
		for range 10 {
			e.get("shop.example", "/")
		}
		return one.Hits.Load() == before
	})
	if code, _ := e.get("other.example", "/"); code != 404 {
		t.Errorf("an unknown host: status %d", code)
	}
	r.Deregister(t, "web", two.Port)
	wait.For(t, patience, "503 for a service that is gone", func() bool {
		code, body := e.get("shop.example", "/")
		return code == 503 && body == "no service web\n"
	})
	r.Register(t, "web", one.Port)
	wait.For(t, patience, "the service is back", func() bool {
		code, _ := e.get("shop.example", "/")
		return code == 200
	})
	for _, p := range s.Proxies() {
		t.Log(p)
		for _, pt := range p.GetTypes() {
			if pt.GetNacks() != 0 {
				t.Errorf("%s: %s", pt.GetType(), pt.GetNack())
			}
		}
	}
}

// acknowledged waits until every client has acknowledged everything.
func (s *running) acknowledged(t testing.TB) {
	t.Helper()
	wait.For(t, patience, "everything is acknowledged", func() bool {
		for _, p := range s.Proxies() {
			if slices.ContainsFunc(p.GetTypes(), (*pb.ProxyType).GetPending) {
				return false
			}
		}
		return true
	})
}

func (e *envoy) press(host string, workers int) *testxds.Pressure {
	return e.pressPath(host, "/", workers)
}

func (e *envoy) pressPath(host, path string, workers int) *testxds.Pressure {
	return e.requests().Press(host, path, workers)
}

// fleet is a group of backends that stop and start on their ports.
type fleet struct {
	t       testing.TB
	servers map[int]*http.Server
}

func (f *fleet) up(port int) int {
	f.t.Helper()
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		f.t.Fatal(err)
	}
	port = l.Addr().(*net.TCPAddr).Port
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(2 * time.Millisecond) // makes requests overlap with leaving backends
		fmt.Fprint(w, port)
	})}
	f.servers[port] = srv
	go func() { _ = srv.Serve(l) }()
	return port
}

// leave shuts a backend down gracefully.
func (f *fleet) leave(port int) {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience) // Shutdown waits over 5 s for a connection that was never used
	defer cancel()
	if err := f.servers[port].Shutdown(ctx); err != nil {
		f.t.Fatalf("shutdown: %v", err)
	}
	delete(f.servers, port)
}

func TestEnvoy_GracefulLeavesFailNoRequest(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	f := &fleet{t: t, servers: map[int]*http.Server{}}
	t.Cleanup(func() {
		for _, srv := range f.servers {
			srv.Close()
		}
	})
	var ports []int
	for range 3 {
		port := f.up(freePort(t))
		ports = append(ports, port)
		r.Register(t, "web", port)
	}
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	p := e.press("shop.example", 4)
	// A busy machine needs more rounds to send enough requests.
	for i := 0; i < 40 || i < 1000 && p.Sent.Load() < 500; i++ {
		port := ports[i%len(ports)]
		r.Register(t, "web", port, testxds.Draining)
		s.awaitPublished(t)
		s.acknowledged(t)
		r.Deregister(t, "web", port)
		s.awaitPublished(t)
		s.acknowledged(t)
		// Envoy acknowledges before its workers have the change, and requests that chose the instance are still in flight.
		sent := p.Sent.Load()
		wait.For(t, patience, "later requests", func() bool { return p.Sent.Load() >= sent+16 })
		f.leave(port)
		f.up(port)
		r.Register(t, "web", port)
	}
	p.Stop()
	t.Logf("%d requests, %d failed", p.Sent.Load(), p.Failed.Load())
	if p.Failed.Load() > 0 || p.Sent.Load() < 500 {
		t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
	}
}

// Envoy warms a changed cluster until it gets the endpoints again, although they did not change.
func TestEnvoy_ChangedClusterGetsItsEndpointsAgain(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.ProtoMajor)
	}))
	backend.Config.Protocols = &protocols
	backend.Start()
	t.Cleanup(backend.Close)
	r.Register(t, "web", backend.Listener.Addr().(*net.TCPAddr).Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	speaks := func(major string) func() bool {
		return func() bool { _, body := e.get("shop.example", "/"); return body == major }
	}
	wait.For(t, patience, "HTTP/1.1 upstream", speaks("1"))
	p := e.press("shop.example", 2)
	for range 3 {
		begin := time.Now()
		r.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP2})
		wait.For(t, patience, "HTTP/2 upstream", speaks("2"))
		r.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP})
		wait.For(t, patience, "HTTP/1.1 upstream again", speaks("1"))
		if d := time.Since(begin); d > 3*time.Second {
			t.Errorf("two changes took %v: the cluster waited for endpoints that did not come", d)
		}
	}
	p.Stop()
	if p.Failed.Load() > 0 {
		t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
	}
}

// A listener that Envoy cannot open is rejected. The rejection is shown, the listener is not sent again, and other
// updates continue.
func TestEnvoy_Rejection(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "one").Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	taken := testio.Listen(t)
	defer taken.Close()
	o := envoyOptions(t, s.address)
	o.Listen = taken.Addr().String()
	runEnvoyWith(t, o)
	nacked := func() string {
		for _, p := range s.Proxies() {
			for _, pt := range p.GetTypes() {
				if pt.GetType() == "listener" && pt.GetNacks() > 0 {
					return fmt.Sprint(pt.GetNacks(), " ", pt.GetNack())
				}
			}
		}
		return ""
	}
	wait.For(t, patience, "the rejection", func() bool { return nacked() != "" })
	if text := nacked(); !strings.Contains(text, "cannot bind") {
		t.Errorf("shown as %q", text)
	}
	before := s.metrics.Count("supercluster.xds.responses")
	r.Register(t, "web", freePort(t))
	wait.For(t, patience, "endpoints still flow", func() bool { return s.metrics.Count("supercluster.xds.responses") > before })
	s.acknowledged(t)
	if text := nacked(); !strings.HasPrefix(text, "1 ") {
		t.Errorf("rejected more than once: %q", text)
	}
}

// When its server dies, an Envoy connects to another one, keeps its configuration and fails no request.
func TestEnvoy_ServerIsLost(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	one, two := runBackend(t, "one"), runBackend(t, "two")
	r.Register(t, "web", one.Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	servers := []*running{start(t, r), start(t, r)}
	e := runEnvoy(t, servers[0].address, servers[1].address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	p := e.press("shop.example", 2)
	if len(servers[0].Proxies()) == 0 {
		servers[0], servers[1] = servers[1], servers[0]
	}
	servers[0].stop()
	wait.For(t, patience, "it is at the other server", func() bool { return len(servers[1].Proxies()) == 1 })
	r.Register(t, "web", two.Port)
	wait.For(t, patience, "and hears of changes there", func() bool { return two.Hits.Load() > 0 })
	p.Stop()
	if p.Failed.Load() > 0 || p.Sent.Load() == 0 {
		t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
	}
}
