package engines

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/limits"
	"supercluster/registry/access"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// counting is the global limits of a region of one node. Its callers are the proxy edge-1 of the tenant default.
type counting struct {
	*limits.Service
	cut, slow, hangs atomic.Bool
	metrics          *sdkmetric.ManualReader
}

func newCounting(t testing.TB, views xds.Views, g *grpc.Server) *counting {
	c := &counting{metrics: sdkmetric.NewManualReader()}
	meter := sdkmetric.NewMeterProvider(sdkmetric.WithReader(c.metrics)).Meter("limits")
	var err error
	if c.Service, err = limits.New(limits.Config{Node: "n1", Nodes: c, View: views.View, Meter: meter, Caller: func(ctx context.Context) access.Principal {
		if c.slow.Load() {
			time.Sleep(30 * time.Millisecond)
		}
		if c.hangs.Load() {
			<-ctx.Done()
		}
		return access.Principal{Name: "edge-1", Role: access.RoleProxy, Tenant: "default"}
	}}); err != nil {
		t.Fatal(err)
	}
	c.Register(g)
	return c
}

// awaitNoConnections waits until the server has noticed the end of all requests, which it does later than their clients.
func (c *counting) awaitNoConnections(t *testing.T) {
	t.Helper()
	wait.For(t, patience, "no counted connections", func() bool {
		var all metricdata.ResourceMetrics
		check(c.metrics.Collect(t.Context(), &all))
		for _, m := range all.ScopeMetrics[0].Metrics {
			if m.Name == "supercluster.limits.connections" {
				return m.Data.(metricdata.Gauge[int64]).DataPoints[0].Value == 0
			}
		}
		return false
	})
}

func (c *counting) Connected() ([]string, bool) { return nil, !c.cut.Load() }

func (*counting) Call(context.Context, string, uint8, []byte) ([]byte, error) { return nil, io.EOF }

const (
	// globally leaves a busy machine time to count.
	globally = "scope: LIMIT_SCOPE_GLOBAL timeout {seconds: 5} "
	hourly   = " per {seconds: 3600} "
)

// limit writes a policy. One without a target is for a new route to web, with its name as prefix.
func (r *registryOf) limit(t *testing.T, name, text string) {
	t.Helper()
	m := testgrpc.FromText(t, &pb.Limit{}, text)
	if m.Name = name; m.GetTarget() == nil {
		m.Target = &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
		r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "web"})
	}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Limit{Limit: m}})
}

// passes sends 10 requests to shop.example, or to the host before the path, and counts those that are not limited.
func (e *envoy) passes(address string, headers ...string) (passed int) {
	e.t.Helper()
	host, path, _ := strings.Cut(address, "/")
	if host == "" {
		host = "shop.example"
	}
	for n := range 10 {
		if res, body := e.exchangeAt(host, []string{"GET", "POST"}[n%2], "/"+path, "", headers...); res.StatusCode == 200 {
			passed++
		} else if res.StatusCode != 429 {
			e.t.Fatalf("%s: %d %s", address, res.StatusCode, body)
		}
	}
	return passed
}

func readyEnvoy(t *testing.T, servers ...string) *envoy {
	t.Helper()
	e := runEnvoy(t, servers...)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("unknown.example", "/"); return code == 404 })
	return e
}

func told(res *http.Response) string {
	return fmt.Sprint(res.StatusCode, res.Header.Values("x-ratelimit-limit"), res.Header.Values("x-ratelimit-remaining"), len(res.Header.Values("retry-after")))
}

// Local and global rates mean the same for one Envoy. A second one shares only the global ones.
func TestEnvoy_Limits(t *testing.T) {
	envoyBinary(t)
	for name, scope := range map[string]string{"local": "", "global": globally} {
		t.Run(name, func(t *testing.T) {
			r := newRegistry(t)
			for _, service := range []string{"web", "api", "each"} {
				r.Register(t, service, runMirror(t))
				r.Routing(t, service+"1", &pb.Route{Prefix: "/" + service + "1", Service: service})
				r.Routing(t, service+"2", &pb.Route{Prefix: "/" + service + "2", Backends: []*pb.Backend{{Service: service}}})
			}
			for name, text := range map[string]string{
				"all":   `rates {requests: 3` + hourly + `}`,
				"split": `rates {requests: 3` + hourly + `}`,
				"own":   `rates {requests: 3` + hourly + `}`,
				"told":  `rates {requests: 2` + hourly + `} rates {requests: 50` + hourly + `}`,
				"key":   `rates {requests: 2` + hourly + `key: "header:x-key"}`,
				"both":  `rates {requests: 5 burst: 3` + hourly + `} rates {requests: 2` + hourly + `key: ["client", "header:x-key"]}`,
				"fast":  `rates {requests: 10 burst: 1}`,
				"api":   `target {kind: TARGET_KIND_SERVICE name: "api"} rates {requests: 11` + hourly + `}`,
				"dear":  `target {kind: TARGET_KIND_ROUTE name: "api1"} cost: 4`,
				"each":  `target {kind: TARGET_KIND_SERVICE name: "each"} rates {requests: 4` + hourly + `key: "route"}`,
				"too":   `target {kind: TARGET_KIND_SERVICE name: "each"} rates {requests: 7` + hourly + `}`,
			} {
				r.limit(t, name, scope+text)
			}
			r.Register(t, "next", runMirror(t))
			r.Routing(t, "split", &pb.Route{Prefix: "/split", Backends: []*pb.Backend{{Service: "web"}, {Service: "next"}}})
			r.Routing(t, "own", &pb.Route{Prefix: "/own", Answer: &pb.Answer{Status: 200}})
			s := start(t, r)
			e := readyEnvoy(t, s.address)
			for _, tt := range []struct {
				path, header string
				want         int
			}{
				{"/web1", "a: b", 10},
				{"/all", "a: b", 3},
				{"/split", "a: b", 3},
				{"/own", "a: b", map[string]int{"local": 3, "global": byEngine(t, 10, 3)}[name]}, // Envoy asks no server about what it answers itself
				{"/key", "x-key: ann", 2},
				{"/key", "x-key: bob", 2},
				{"/key", "a: b", 2},
				{"/key", "x-key: ", 2},
				{"/key", "x-key: \xff", 2},
				{"/both", "x-key: ann", 2},
				{"/both", "x-key: bob", 1},
				{"/api1", "a: b", 2},
				{"/api2", "a: b", 3},
				{"/each1", "a: b", 4},
				{"/each2", "a: b", 3},
			} {
				if got := e.passes(tt.path, tt.header); got != tt.want {
					t.Errorf("%s with %q: %d pass, want %d", tt.path, tt.header, got, tt.want)
				}
			}
			for _, step := range [][2]string{{"/web1", "200 [] [] 0"}, {"/told", "200 [2] [1] 0"}, {"/told", "200 [2] [0] 0"}, {"/told", "429 [2] [0] 1"}} {
				if res, _ := e.exchange("GET", step[0], ""); told(res) != step[1] {
					t.Errorf("%s: the client is told %s, want %s", step[0], told(res), step[1])
				}
			}
			if res, _ := e.exchange("POST", "/all", "", "content-type: application/grpc"); res.Header.Get("grpc-status") != "8" {
				t.Errorf("a gRPC call gets %v", res.Header)
			}
			e.passes("/fast")
			wait.For(t, patience, "new requests as time goes by", func() bool { return e.passes("/fast") > 0 })
			if got, want := readyEnvoy(t, s.address).passes("/all"), map[string]int{"local": 3}[name]; got != want {
				t.Errorf("a second Envoy lets %d pass, want %d", got, want)
			}
			requireNoNacks(t, s)
		})
	}
}

// on_error decides while the servers hang, have no majority or are gone. Local rates go on, and one dead server costs nothing.
func TestEnvoy_LimitsWithoutServers(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	r.limit(t, "allow", `scope: LIMIT_SCOPE_GLOBAL rates {requests: 1`+hourly+`} connections {max: 1}`)
	r.limit(t, "deny", `scope: LIMIT_SCOPE_GLOBAL on_error: ON_ERROR_DENY rates {requests: 1000}`)
	r.limit(t, "count", `scope: LIMIT_SCOPE_GLOBAL on_error: ON_ERROR_DENY timeout {seconds: 1} connections {max: 9}`)
	r.limit(t, "both", globally+`rates {requests: 4`+hourly+`}`)
	r.limit(t, "local", `target {kind: TARGET_KIND_ROUTE name: "both"} rates {requests: 13`+hourly+`}`)
	s, dead := start(t, r), start(t, r)
	e := readyEnvoy(t, s.address, dead.address)
	dead.stop()
	if res, _ := e.exchange("GET", "/count", ""); res.StatusCode != 200 || res.Header.Get("x-ratelimit-limit") != "" {
		t.Errorf("with only a connection limit the client is told %s", told(res))
	}
	s.counting.slow.Store(true) // within the time-out
	if res, _ := e.exchange("GET", "/both", ""); told(res) != "200 [4] [3] 0" {
		t.Errorf("with local and global rates the client is told %s", told(res))
	}
	if n := e.passes("/both"); n != 3 {
		t.Errorf("with a dead and a slow server %d pass", n)
	}
	for n, fail := range []func(){func() { s.counting.cut.Store(true) }, func() { s.counting.hangs.Store(true) }, s.stop} {
		fail()
		allowed, _ := e.get("shop.example", "/allow")
		if denied, _ := e.get("shop.example", "/deny"); allowed != 200 || denied != 503 {
			t.Errorf("failure %d: %d with allow, %d with deny", n, allowed, denied)
		}
		if status, _ := e.get("shop.example", "/count"); status != 503 {
			t.Errorf("failure %d: %d with deny and a connection limit", n, status)
		}
	}
	if n := e.passes("/both") + e.passes("/both"); n < 2 || n > 13 { // it began anew if Envoy got its routes from the server that died first
		t.Errorf("the local rate lets %d more pass", n)
	}
}

// Concurrent requests find the one server that lives, though Envoy may leave out only one of the two others.
func TestEnvoy_LimitsFindTheLivingServer(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	r.limit(t, "deny", globally+`on_error: ON_ERROR_DENY rates {requests: 1000000}`)
	e := readyEnvoy(t, start(t, r).address, fmt.Sprint("127.0.0.1:", freePort(t)), fmt.Sprint("127.0.0.1:", freePort(t)))
	var clients sync.WaitGroup
	var failed atomic.Int64
	for range 8 {
		clients.Go(func() {
			for range 100 {
				if code, _ := e.get("shop.example", "/deny"); code != 200 {
					failed.Add(1)
				}
			}
		})
	}
	if clients.Wait(); failed.Load() > 0 {
		t.Errorf("%d of 800 requests were not counted", failed.Load())
	}
}

// hold opens a request whose answer does not end, and returns its status.
func (e *envoy) hold(host string, websocket bool) (int, io.ReadCloser) {
	e.t.Helper()
	req, err := http.NewRequest("GET", "http://"+e.listen+"/hold", nil)
	check(err)
	if req.Host = host; websocket {
		req.Header = http.Header{"Connection": {"upgrade"}, "Upgrade": {"websocket"}}
	}
	res, err := e.client.Transport.RoundTrip(req)
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { res.Body.Close() })
	return res.StatusCode, res.Body
}

func quotaBackend(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Header.Get("upgrade") != "":
		conn, _, err := http.NewResponseController(w).Hijack()
		check(err)
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, conn)
	case r.URL.Path == "/hold":
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	case r.URL.Path == "/large":
		_, _ = w.Write(make([]byte, 128<<10))
	default:
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

// The operator of a gateway gives tenants quotas of requests, connections and bandwidth. A tenant adds its own limits, and weakens none.
func TestEnvoy_QuotasOfTenants(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Tenants(t)
	for _, tenant := range []string{"default", "acme", "beta"} {
		r.Register(t, "web", handler(t, quotaBackend), func(i *pb.Instance) { i.Tenant = tenant })
		r.Routing(t, "all", &pb.Route{Tenant: tenant, Hosts: []string{"*"}, Service: "web"})
	}
	port := freePort(t)
	r.Serve(t, port, &pb.ServedHosts{Tenant: "acme", Hosts: []string{"a1", "a2"}}, &pb.ServedHosts{Tenant: "beta", Hosts: []string{"b"}})
	const edge = `target {kind: TARGET_KIND_GATEWAY name: "edge"} `
	r.limit(t, "edge", edge+globally+`tenants: ["acme", "beta"] rates {requests: 12`+hourly+`key: "tenant"}`)
	r.limit(t, "own", `tenant: "acme" target {kind: TARGET_KIND_TENANT} cost: 5 locked: "rates" rates {requests: 9999}`)
	r.limit(t, "own", `tenant: "beta" target {kind: TARGET_KIND_TENANT} `+globally+`rates {requests: 3`+hourly+`}`)
	s := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	answers := func(host string, want int) {
		t.Helper()
		wait.For(t, patience, fmt.Sprint(host, " answers ", want), func() bool { code, _ := e.get(host, "/"); return code == want })
	}
	answers("other", 200)
	if got := fmt.Sprint(e.passes("a1/"), e.passes("a2/"), e.passes("b/"), e.passes("other/"), e.passes("other/")); got != "10 2 3 10 10" {
		t.Errorf("%s requests pass, want 10 2 3 10 10", got)
	}

	r.Forget(t, "limit", "beta", "own")
	r.limit(t, "edge", edge+globally+`rates {requests: 9999} connections {max: 2 key: ["tenant", "client"]} bandwidth {download: 131072 upload: 65536 key: "tenant"}`)
	answers("a1", 200)
	s.counting.awaitNoConnections(t)
	began := time.Now()
	var both sync.WaitGroup
	for _, host := range []string{"a1", "a2"} {
		both.Go(func() {
			if code, body := e.get(host, "/large"); len(body) != 128<<10 {
				t.Errorf("%s: %d with %d bytes", host, code, len(body))
			}
		})
	}
	both.Wait()
	down, began := time.Since(began), time.Now()
	e.exchangeAt("b", "POST", "/", strings.Repeat("x", 128<<10))
	if up := time.Since(began); min(down, up) < 900*time.Millisecond { // a bucket holds one second
		t.Errorf("the bytes of two seconds came down in %v and went up in %v", down, up)
	}

	s.counting.awaitNoConnections(t)
	first, stream := e.hold("a1", false)
	second, socket := e.hold("a2", true)
	if got := fmt.Sprint(first, second, e.passes("a1/"), e.passes("b/")); got != "200 101 0 10" {
		t.Fatalf("two connections, then requests of the same and another tenant: %s", got)
	}
	stream.Close()
	answers("a1", 200)
	requireNoNacks(t, s)
	s.stop()
	answers("a1", 200)
	fmt.Fprint(socket.(io.Writer), "x")
	if _, err := socket.Read(make([]byte, 1)); err != nil {
		t.Errorf("a connection ended with the server that counted it: %v", err)
	}
}
