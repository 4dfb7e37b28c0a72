package xds

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/procs"
	"supercluster/internal/testutil/testlog"
	"supercluster/internal/testutil/wait"
	"supercluster/xds/resources"
)

// envoyBinary returns the path of Envoy, or skips the test. With SUPERCLUSTER_REQUIRE_CLIENTS=1 a missing Envoy is a
// failure.
func envoyBinary(t testing.TB) string {
	t.Helper()
	return need.Program(t, "make tools", procs.FindEnvoy("", ".."), "envoy")
}

// envoy is a running Envoy, or the built-in proxy in its place.
type envoy struct {
	t       testing.TB
	listen  string
	client  *http.Client
	process *procs.Process // nil for the built-in proxy

	stop       func()
	reopenLogs func() error
}

type syncBuffer = testlog.Buffer

func freePort(t testing.TB) int {
	t.Helper()
	ports, err := procs.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	return ports[0]
}

// runEnvoy starts an Envoy with the bootstrap of this product, or the built-in proxy; see onBothEngines.
func runEnvoy(t testing.TB, servers ...string) *envoy {
	t.Helper()
	return runEnvoyWith(t, envoyOptions(t, servers...))
}

func envoyOptions(t testing.TB, servers ...string) resources.EnvoyBootstrapOptions {
	t.Helper()
	return resources.EnvoyBootstrapOptions{
		ID: "edge-1", Servers: servers, Region: "dc1", Zone: "a", Listen: fmt.Sprintf("127.0.0.1:%d", freePort(t)),
	}
}

func runEnvoyWith(t testing.TB, o resources.EnvoyBootstrapOptions, args ...string) *envoy {
	t.Helper()
	if !onEnvoy(t) && (o.Role == "" || o.Role == "edge") {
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
	e.stop = func() { e.process.Stop() }
	e.reopenLogs = func() error { return e.process.Cmd.Process.Signal(syscall.SIGUSR1) }
	return e
}

func clientOf(t testing.TB, listen string) *envoy {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	t.Cleanup(client.CloseIdleConnections)
	return &envoy{t: t, listen: listen, client: client}
}

// get requests a path of a host from Envoy. Status 0 means no response.
func (e *envoy) get(host, path string) (int, string) {
	req, err := http.NewRequest(http.MethodGet, "http://"+e.listen+path, nil)
	if err != nil {
		e.t.Fatal(err)
	}
	req.Host = host
	res, err := e.client.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err.Error()
	}
	return res.StatusCode, string(body)
}

// backend is a server that answers with its name, or with an error if told so.
type backend struct {
	*httptest.Server
	port int
	hits atomic.Int64
}

func runBackend(t testing.TB, name string) *backend {
	t.Helper()
	b := &backend{}
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.hits.Add(1)
		fmt.Fprintf(w, "%s %s", name, r.URL.Path)
	}))
	u, err := url.Parse(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	if b.port, err = strconv.Atoi(u.Port()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

func TestEnvoy_FollowsTheRegistry(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	one, two := runBackend(t, "one"), runBackend(t, "two")
	r.register(t, "web", one.port)
	r.route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)

	wait.For(t, patience, "the first answer", func() bool {
		code, body := e.get("shop.example", "/a")
		return code == 200 && body == "one /a"
	})
	r.register(t, "web", two.port)
	wait.For(t, patience, "the second endpoint", func() bool {
		_, body := e.get("shop.example:8080", "/b")
		return body == "two /b"
	})
	r.deregister(t, "web", one.port)
	wait.For(t, patience, "traffic to the second alone", func() bool {
		before := one.hits.Load()
		for range 10 {
			e.get("shop.example", "/")
		}
		return one.hits.Load() == before
	})
	if code, _ := e.get("other.example", "/"); code != 404 {
		t.Errorf("an unknown host: status %d", code)
	}
	r.deregister(t, "web", two.port)
	wait.For(t, patience, "503 for a service that is gone", func() bool {
		code, body := e.get("shop.example", "/")
		return code == 503 && body == "no service web\n"
	})
	r.register(t, "web", one.port)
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
		for _, st := range s.snapshot() {
			if !st.session.Load().oldest().IsZero() {
				return false
			}
		}
		return true
	})
}

// pressure is a constant load on an Envoy.
type pressure struct {
	sent   atomic.Int64
	failed atomic.Int64
	stop   func()
	mu     sync.Mutex
	first  string // text of the first failure
}

func (e *envoy) press(host string, workers int) *pressure { return e.pressPath(host, "/", workers) }

func (e *envoy) pressPath(host, path string, workers int) *pressure {
	p := &pressure{}
	done := make(chan struct{})
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				code, body := e.get(host, path)
				p.sent.Add(1)
				if code != http.StatusOK {
					p.failed.Add(1)
					p.mu.Lock()
					if p.first == "" {
						p.first = fmt.Sprintf("%d %s", code, body)
					}
					p.mu.Unlock()
				}
			}
		})
	}
	p.stop = sync.OnceFunc(func() { close(done); all.Wait() })
	e.t.Cleanup(p.stop)
	return p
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
		r.register(t, "web", port)
	}
	r.route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	p := e.press("shop.example", 4)
	// A busy machine needs more rounds to send enough requests.
	for i := 0; i < 40 || i < 1000 && p.sent.Load() < 500; i++ {
		port := ports[i%len(ports)]
		r.register(t, "web", port, draining)
		s.awaitPublished(t)
		s.acknowledged(t)
		r.deregister(t, "web", port)
		s.awaitPublished(t)
		s.acknowledged(t)
		// Envoy acknowledges before its workers have the change, and requests that chose the instance are still in flight.
		sent := p.sent.Load()
		wait.For(t, patience, "later requests", func() bool { return p.sent.Load() >= sent+16 })
		f.leave(port)
		f.up(port)
		r.register(t, "web", port)
	}
	p.stop()
	t.Logf("%d requests, %d failed", p.sent.Load(), p.failed.Load())
	if p.failed.Load() > 0 || p.sent.Load() < 500 {
		t.Errorf("%d of %d requests failed; the first: %s", p.failed.Load(), p.sent.Load(), p.first)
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
	r.register(t, "web", backend.Listener.Addr().(*net.TCPAddr).Port)
	r.route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	speaks := func(major string) func() bool {
		return func() bool { _, body := e.get("shop.example", "/"); return body == major }
	}
	wait.For(t, patience, "HTTP/1.1 upstream", speaks("1"))
	p := e.press("shop.example", 2)
	for range 3 {
		begin := time.Now()
		r.define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP2})
		wait.For(t, patience, "HTTP/2 upstream", speaks("2"))
		r.define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP})
		wait.For(t, patience, "HTTP/1.1 upstream again", speaks("1"))
		if d := time.Since(begin); d > 3*time.Second {
			t.Errorf("two changes took %v: the cluster waited for endpoints that did not come", d)
		}
	}
	p.stop()
	if p.failed.Load() > 0 {
		t.Errorf("%d of %d requests failed; the first: %s", p.failed.Load(), p.sent.Load(), p.first)
	}
}

// A listener that Envoy cannot open is rejected. The rejection is shown, the listener is not sent again, and other
// updates continue.
func TestEnvoy_Rejection(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.register(t, "web", runBackend(t, "one").port)
	r.route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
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
	before := s.stats.responses.Load()
	r.register(t, "web", freePort(t))
	wait.For(t, patience, "endpoints still flow", func() bool { return s.stats.responses.Load() > before })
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
	r.register(t, "web", one.port)
	r.route(t, "shop", "shop.example", "/", "web")
	servers := []*running{start(t, r), start(t, r)}
	e := runEnvoy(t, servers[0].address, servers[1].address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	p := e.press("shop.example", 2)
	if len(servers[0].Proxies()) == 0 {
		servers[0], servers[1] = servers[1], servers[0]
	}
	servers[0].stop()
	wait.For(t, patience, "it is at the other server", func() bool { return len(servers[1].Proxies()) == 1 })
	r.register(t, "web", two.port)
	wait.For(t, patience, "and hears of changes there", func() bool { return two.hits.Load() > 0 })
	p.stop()
	if p.failed.Load() > 0 || p.sent.Load() == 0 {
		t.Errorf("%d of %d requests failed; the first: %s", p.failed.Load(), p.sent.Load(), p.first)
	}
}

// BenchmarkEnvoy measures how long a changed endpoint takes until the real Envoy, under load, has acknowledged it.
func BenchmarkEnvoy(b *testing.B) {
	r := newRegistry(b)
	one, two := runBackend(b, "one"), runBackend(b, "two")
	r.register(b, "web", one.port)
	r.route(b, "shop", "shop.example", "/", "web")
	s := start(b, r)
	e := runEnvoy(b, s.address)
	wait.For(b, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	p := e.press("shop.example", 1)
	session := s.snapshot()[0].session.Load()
	acked := func() uint64 {
		session.mu.Lock()
		defer session.mu.Unlock()
		return session.subscriptions[eds].ackedSeq
	}
	var took []time.Duration
	for n := 0; b.Loop(); n++ {
		before, begin := acked(), time.Now()
		r.register(b, "web", two.port, func(in *pb.Instance) { in.Weight = uint32(1 + n%2) })
		wait.Until(wait.NoTimeout, 50*time.Microsecond, func() bool { return acked() != before })
		took = append(took, time.Since(begin))
		time.Sleep(5 * time.Millisecond)
	}
	p.stop()
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "p50-ms")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "p99-ms")
	b.ReportMetric(float64(p.failed.Load()), "failed")
}
