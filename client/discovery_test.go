package client_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

func putService(f *fixture, name string, endpoints ...client.Endpoint) {
	text, _ := json.Marshal(client.Service{Endpoints: endpoints})
	f.Commit("service", fakeserver.JSON(name, string(text)))
}

func endpoint(address string, priority int, share float64) client.Endpoint {
	at := netip.MustParseAddrPort(address)
	return client.Endpoint{Address: at.Addr().String(), Port: int(at.Port()), Priority: priority, Share: share}
}

// wantShare allows a deviation that chance exceeds less than once in a billion runs.
func wantShare(t *testing.T, share float64, hit func() bool) {
	t.Helper()
	hits := 0
	for range 1000 {
		if hit() {
			hits++
		}
	}
	if got := float64(hits) / 1000; got < share-0.1 || got > share+0.1 {
		t.Errorf("the share is %v, want %v", got, share)
	}
}

func TestService_Pick(t *testing.T) {
	s := client.Service{Endpoints: []client.Endpoint{endpoint("[::1]:1", 1, 0.8), endpoint("[::1]:2", 1, 0.2), endpoint("[::1]:3", 2, 1)}}
	wantShare(t, 0.8, func() bool { e, _ := s.Pick(); return e.HostPort() == "[::1]:1" })
	if _, ok := (client.Service{}).Pick(); ok {
		t.Error("picked one of no endpoints")
	}
}

func TestLookup_SharesOneSubscription(t *testing.T) {
	f := setup(t)
	var lookups sync.WaitGroup
	for range 20 {
		lookups.Go(func() { equal(t, errorOf(f.client.Lookup(t.Context(), "web")), nil) })
	}
	lookups.Wait()
	putService(f, "web", endpoint(down, 0, 1))
	awaitValue(t, func() int { return len(must(f.client.Lookup(t.Context(), "web"))(t).Endpoints) }, 1)
	equal(t, f.Loads.Load(), 1)

	f.Deny("secret", true)
	wantKind(t, errorOf(f.client.Lookup(t.Context(), "secret")), client.ErrDenied)
	f.Deny("secret", false)
	must(f.client.Lookup(t.Context(), "secret"))(t) // the failure was not cached

	f.server.Silent.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	wantKind(t, errorOf(f.client.Lookup(ctx, "slow")), client.ErrDeadline)
}

func TestLookup_IsBounded(t *testing.T) {
	f := setup(t)
	const names = client.MaxLookups + 50
	for i := range names {
		must(f.client.Lookup(t.Context(), "popular"))(t)
		must(f.client.Lookup(t.Context(), "input-"+strconv.Itoa(i)))(t)
	}
	equal(t, f.Loads.Load(), names+1)
	watch[int](t, f, "last", client.Default(0))
	wait.For(t, time.Minute, "a stream without the evicted services", func() bool {
		targets := f.LastRequest().GetTargets()
		return len(targets) == client.MaxLookups+1 && strings.Contains(fmt.Sprint(targets), `"last"`)
	})
}

func webServer(t *testing.T, secure *tls.Config, handler http.HandlerFunc) string {
	s := httptest.NewUnstartedServer(handler)
	if s.TLS, s.EnableHTTP2 = secure, secure != nil; secure != nil {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func httpClient(t *testing.T, transport http.RoundTripper) *http.Client {
	c := &http.Client{Transport: transport}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func post(c *http.Client, url string, body io.Reader) (string, error) {
	response, err := c.Post(url, "text/plain", body)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

// oneShotBody cannot be rewound, and fails after it has been closed.
type oneShotBody struct {
	text   io.Reader
	closes atomic.Int64
}

func (b *oneShotBody) Read(p []byte) (int, error) {
	if b.closes.Load() > 0 {
		return 0, io.ErrClosedPipe
	}
	return b.text.Read(p)
}

func (b *oneShotBody) Close() error { b.closes.Add(1); return nil }

func TestTransport_FailsOverByPriority(t *testing.T) {
	f := setup(t)
	echo := func(name string) string {
		return webServer(t, nil, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintf(w, "%s %s %s %s", name, r.Host, r.URL, body)
		})
	}
	putService(f, "web", endpoint(down, 0, 1), endpoint(down, 1, 0.9), endpoint(echo("near"), 1, 0.1), endpoint(echo("far"), 2, 1))
	putService(f, "broken", endpoint(down, 0, 1))
	c := httpClient(t, f.client.TransportWithOptions(nil, client.ServiceOptions{Port: "admin"}))
	for range 10 {
		body := &oneShotBody{text: strings.NewReader("hello")}
		equal(t, must(post(c, "http://web/cart?id=1", body))(t), "near web /cart?id=1 hello")
		awaitValue(t, body.closes.Load, 1)
	}
	f.awaitStream(t, 1)
	equal(t, f.LastRequest().GetTargets()[0].GetPort(), "admin")
	for url, kind := range map[string]error{
		"http://broken/": client.ErrUnavailable, "http://unknown/": client.ErrUnavailable, "http://web:8080/": client.ErrInvalid,
	} {
		body := &oneShotBody{text: strings.NewReader("hello")}
		wantKind(t, errorOf(post(c, url, body)), kind)
		equal(t, body.closes.Load(), 1)
	}
}

func TestTransport_NeverRepeatsASentRequest(t *testing.T) {
	f := setup(t)
	var received atomic.Int64
	abort := func(http.ResponseWriter, *http.Request) { received.Add(1); panic(http.ErrAbortHandler) }
	putService(f, "web", endpoint(webServer(t, nil, abort), 0, 0.5), endpoint(webServer(t, nil, abort), 0, 0.5))
	if _, err := post(httpClient(t, f.client.Transport(nil)), "http://web/", nil); err == nil || received.Load() != 1 {
		t.Errorf("error %v after %d requests", err, received.Load())
	}
}

func TestTransport_VerifiesTheServiceName(t *testing.T) {
	f, ca := setup(t), testca.New()
	address := webServer(t, &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names("web"))}}, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.TLS.ServerName, " ", r.Proto)
	})
	putService(f, "web", endpoint(address, 0, 1))
	putService(f, "bank", endpoint(address, 0, 1))
	base := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}, ForceAttemptHTTP2: true}
	c := httpClient(t, f.client.Transport(base))
	equal(t, must(post(c, "https://web/", nil))(t), "web HTTP/2.0")
	if _, err := post(c, "https://bank/", nil); err == nil || !strings.Contains(err.Error(), "not bank") {
		t.Errorf("the connection of another service gives the error %v", err)
	}
	wrapped := httpClient(t, f.client.Transport(struct{ http.RoundTripper }{base}))
	wantKind(t, errorOf(post(wrapped, "https://web/", nil)), client.ErrInvalid)
}

func grpcServer(t *testing.T) (address string, stop func()) {
	l, s := must(net.Listen("tcp", "127.0.0.1:0"))(t), grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return l.Addr().String(), s.Stop
}

// dial returns a function that makes a call, and returns the address of the server or the error.
func dial(t *testing.T, f *fixture, target string) func() string {
	conn := must(grpc.NewClient(target, grpc.WithResolvers(f.client.Resolver()), grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	t.Cleanup(func() { _ = conn.Close() })
	return func() string {
		var server peer.Peer
		if _, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&server)); err != nil {
			return err.Error()
		}
		return server.Addr.String()
	}
}

func TestResolver_FollowsSharesAndPriorities(t *testing.T) {
	f := setup(t)
	a, stopA := grpcServer(t)
	b, stopB := grpcServer(t)
	far, _ := grpcServer(t)
	putService(f, "web", endpoint(a, 0, 0.8), endpoint(b, 0, 0.2), endpoint(far, 1, 1))
	call := dial(t, f, "supercluster:///web?port=grpc")
	if first := call(); first != a && first != b {
		t.Fatalf("the first call went to %s", first)
	}
	awaitValue(t, call, a)
	awaitValue(t, call, b)
	wantShare(t, 0.8, func() bool { return call() == a })
	f.awaitStream(t, 1)
	equal(t, f.LastRequest().GetTargets()[0].GetPort(), "grpc")

	putService(f, "web", endpoint(far, 0, 1), endpoint(a, 1, 0.5), endpoint(b, 1, 0.5)) // the same addresses
	awaitValue(t, call, far)
	putService(f, "web", endpoint(a, 0, 0.5), endpoint(b, 0, 0.5), endpoint(far, 1, 1))
	awaitValue(t, call, a)
	stopA()
	stopB()
	awaitValue(t, call, far)
}

// Other resolvers block calls forever if a service is missing, or keep the last addresses.
func TestResolver_ServiceWithoutEndpoints(t *testing.T) {
	f := setup(t)
	f.Deny("web", true)
	call := dial(t, f, "supercluster:///web")
	fails := func(text string) func() bool { return func() bool { return strings.Contains(call(), text) } }
	wait.For(t, time.Minute, "the rejection", fails("lacks a permission"))
	f.Deny("web", false)
	wait.For(t, time.Minute, "the empty service", fails(`service "web" has no healthy endpoints`))
	address, _ := grpcServer(t)
	putService(f, "web", endpoint(address, 0, 1))
	awaitValue(t, call, address)
	putService(f, "web")
	wait.For(t, time.Minute, "the empty service", fails("no healthy endpoints"))

	for target, want := range map[string]string{"supercluster://web": "supercluster:///SERVICE", "supercluster:///web?prot=x": "prot"} {
		if got := dial(t, f, target)(); !strings.Contains(got, want) {
			t.Errorf("%s: %s", target, got)
		}
	}
}

func TestRegister(t *testing.T) {
	f := setup(t, func(c *client.Config) { c.Namespace = "shop" })
	registry, given := &f.Registry, &pb.Instance{Service: "web", Address: "127.0.0.1", Port: 80}
	r := must(f.client.Register(t.Context(), given, client.TTL(time.Second), client.Drain(time.Minute)))(t)
	stored, _ := registry.Instances.Load(r.ID())
	if in := stored.(*pb.Instance); in.GetNamespace() != "shop" || in.GetChecks()[0].GetTtl().AsDuration() != time.Second || given.Checks != nil {
		t.Errorf("registered %v for %v", in, given)
	}
	wait.For(t, time.Minute, "heartbeats", func() bool { return registry.Heartbeats.Load() >= 2 })
	registry.Instances.Clear()
	wait.For(t, time.Minute, "a new registration", func() bool { _, ok := registry.Instances.Load(r.ID()); return ok })
	equal(t, r.Close(t.Context()), nil)
	if last := registry.Deregistered.Swap(nil); last.GetId() != r.ID() || last.GetDrain().AsDuration() != time.Minute || last.GetNamespace() != "shop" {
		t.Errorf("deregistered with %v", last)
	}
	equal(t, r.Close(t.Context()), nil)
	equal(t, registry.Deregistered.Load(), nil) // another process may have the ID by now

	withCheck := &pb.Instance{Service: "web", Id: "two", Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TTL}}}
	wantKind(t, errorOf(f.client.Register(t.Context(), withCheck, client.TTL(time.Second))), client.ErrInvalid)
	wantKind(t, errorOf(f.client.Register(t.Context(), given, client.TTL(0))), client.ErrInvalid)
	wantKind(t, errorOf(f.client.Register(t.Context(), given, client.Drain(-1))), client.ErrInvalid)
	must(f.client.Register(t.Context(), withCheck))(t)
	equal(t, f.client.Close(), nil)
	equal(t, registry.Deregistered.Load().GetId(), "two")
}

func TestRegister_OverlappingRestart(t *testing.T) {
	f, in := setup(t), &pb.Instance{Service: "web", Address: "::1", Port: 80}
	old, next := must(f.client.Register(t.Context(), in))(t), must(f.client.Register(t.Context(), in))(t)
	equal(t, old.Close(t.Context()), nil)
	if id := f.Registry.Deregistered.Load().GetId(); id == next.ID() || !strings.HasPrefix(id, "1-80-") {
		t.Errorf("deregistered %q, and the new instance is %q", id, next.ID())
	}
	stored, _ := f.Registry.Instances.Load(next.ID())
	equal(t, stored.(*pb.Instance).GetDeregisterAfter().AsDuration(), time.Minute)
}
