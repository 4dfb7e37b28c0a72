package engines

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// silence returns the idle time of the tests of slow traffic. XDS_SILENCE=10m is the long run.
func silence(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("XDS_SILENCE")
	if text == "" {
		return time.Second
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// site starts services behind hosts of the same names, and an edge Envoy.
func site(t *testing.T, services map[string][]int) (*registryOf, *envoy) {
	t.Helper()
	envoyBinary(t)
	r := newRegistry(t)
	for name, ports := range services {
		for _, port := range ports {
			r.Register(t, name, port)
		}
		r.Route(t, name, name+".example", "/", name)
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "Envoy has its routes", func() bool { code, _ := e.get("unknown.example", "/"); return code == http.StatusNotFound })
	return r, e
}

// raw sends bytes unchanged and returns the response.
func (e *envoy) raw(t *testing.T, request string) (*http.Response, string) {
	t.Helper()
	conn, err := net.Dial("tcp", e.listen)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer, string(body)
}

// Requests reach the service unchanged, and clients with unusual HTTP are answered.
func TestTraffic_ReachesTheServiceAsItIs(t *testing.T) {
	port := handler(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host, " ", r.RequestURI) })
	r, e := site(t, map[string][]int{"web": {port}})
	r.Route(t, "all", "*", "/all", "web")
	wait.For(t, patience, "the route for all hosts", func() bool { code, _ := e.get("any.example", "/all"); return code == http.StatusOK })
	const host = "\r\nHost: web.example\r\n"
	for _, tt := range []struct{ name, request, want string }{
		{"an escaped slash", "GET /api/queues/%2F/q1 HTTP/1.1" + host, "web.example /api/queues/%2F/q1"},
		{"an escaped backslash", "GET /a%5Cb HTTP/1.1" + host, "web.example /a%5Cb"},
		{"an address in a path", "GET /resize/https://pics.example/a//b.png?q=//x HTTP/1.1" + host, "web.example /resize/https://pics.example/a//b.png?q=//x"},
		{"dots are resolved first", "GET /public/../admin HTTP/1.1" + host, "web.example /admin"},
		{"a host with a dot at its end", "GET / HTTP/1.1\r\nHost: web.example.\r\n", "web.example /"},
		{"and with a port", "GET / HTTP/1.1\r\nHost: web.example.:8080\r\n", "web.example:8080 /"},
		{"HTTP/1.0", "GET / HTTP/1.0" + host, "web.example /"},
		{"HTTP/1.0 without a host", "GET /all HTTP/1.0\r\n", "host.invalid /all"},
		{"an offer of TLS", "GET / HTTP/1.1" + host + "Connection: Upgrade\r\nUpgrade: TLS/1.2\r\n", "web.example /"},
		{"an offer of HTTP/2", "GET / HTTP/1.1" + host + "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA\r\n", "web.example /"},
	} {
		end := "Connection: close\r\n\r\n"
		if strings.Contains(tt.request, "Connection:") || strings.Contains(tt.request, "HTTP/1.0") {
			end = "\r\n"
		}
		answer, body := e.raw(t, tt.request+end)
		if answer.StatusCode != http.StatusOK || body != tt.want {
			t.Errorf("%s: %s %q, want %q", tt.name, answer.Status, body, tt.want)
		}
	}
}

// An edge trusts the header of its load balancer that says that the client used TLS, and passes it on. Otherwise a
// service would redirect to HTTPS forever. Nobody else is trusted.
func TestTraffic_BehindALoadBalancer(t *testing.T) {
	r := newRegistry(t)
	r.Register(t, "web", handler(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("X-Forwarded-Proto"), " ", r.Header.Get("X-Envoy-External-Address"))
	}))
	r.Route(t, "web", "web.example", "/", "web")
	s := start(t, r)
	for hops, want := range []string{"http 127.0.0.1", "https 198.51.100.7"} {
		o := envoyOptions(t, s.address)
		o.TrustedHops = uint32(hops)
		e := runEnvoyWith(t, o)
		wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("web.example", "/"); return code == http.StatusOK })
		_, body := e.raw(t, "GET / HTTP/1.1\r\nHost: web.example\r\nX-Forwarded-For: 198.51.100.7\r\nX-Forwarded-Proto: https\r\nConnection: close\r\n\r\n")
		if body != want {
			t.Errorf("%d trusted proxies: the service hears %q, want %q", hops, body, want)
		}
	}
}

// breaking reads a whole request and then breaks the connection, so that its outcome is unknown.
func breaking(runs *atomic.Int64) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		runs.Add(1)
		conn, _, err := w.(http.Hijacker).Hijack()
		if err == nil {
			conn.Close()
		}
	}
}

// A request is retried only if it cannot have been processed, or if its method is safe. Responses are no reason to
// retry.
func TestTraffic_Retries(t *testing.T) {
	var broken, handleAnswer, failed atomic.Int64
	closed := freePort(t)
	good := func() int {
		return handler(t, func(w http.ResponseWriter, _ *http.Request) { handleAnswer.Add(1); fmt.Fprint(w, "good") })
	}
	r, e := site(t, map[string][]int{
		"breaks":      {handler(t, breaking(&broken))},
		"half-breaks": {handler(t, breaking(&broken)), good()},
		"half-closed": {closed, good()},
		"fails": {handler(t, func(w http.ResponseWriter, _ *http.Request) {
			failed.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		})},
	})
	send := func(method, host string) int {
		t.Helper()
		req, err := http.NewRequest(method, "http://"+e.listen, strings.NewReader("order"))
		if err != nil {
			t.Fatal(err)
		}
		req.Host = host
		answer, err := e.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		return answer.StatusCode
	}
	if code := send(http.MethodPost, "breaks.example"); code != http.StatusServiceUnavailable || broken.Load() != 1 {
		t.Errorf("POST to a connection that breaks: %d after %d runs, want 503 after one", code, broken.Load())
	}
	r.Routing(t, "named", &pb.Route{
		Hosts: []string{"named.example"}, Match: &pb.RouteMatch{Methods: []string{"GET", "HEAD", "POST", "PUT"}}, Service: "breaks",
	})
	wait.For(t, patience, "a route that names methods", func() bool {
		return send(http.MethodDelete, "named.example") == http.StatusNotFound && send(http.MethodHead, "named.example") == 503
	})
	for method, runs := range map[string]int64{http.MethodGet: 3, http.MethodPut: 1} {
		before := broken.Load()
		if code := send(method, "named.example"); code != http.StatusServiceUnavailable || broken.Load() != before+runs {
			t.Errorf("%s to a route that names methods: %d after %d runs, want 503 after %d", method, code, broken.Load()-before, runs)
		}
	}
	for _, method := range []string{http.MethodPost, http.MethodGet} {
		before := failed.Load()
		if code := send(method, "fails.example"); code != http.StatusServiceUnavailable || failed.Load() != before+1 {
			t.Errorf("%s answered 503: %d after %d runs, want one", method, code, failed.Load()-before)
		}
	}
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
		for range 4 {
			if code := send(method, "half-breaks.example"); code != http.StatusOK {
				t.Errorf("%s when one of two endpoints breaks connections: %d, want 200", method, code)
			}
		}
	}
	for range 4 {
		if code := send(http.MethodPost, "half-closed.example"); code != http.StatusOK {
			t.Errorf("POST when one of two endpoints is closed: %d, want 200", code)
		}
	}
}

// Requests stay in the region that serves them whatever the response, and leave it when its endpoint is dead.
func TestTraffic_ErrorResponsesDoNotMoveRequests(t *testing.T) {
	serve := func(name string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/broken" {
				w.WriteHeader(http.StatusInternalServerError)
			}
			fmt.Fprint(w, name)
		})
	}
	near := &http.Server{Handler: serve("near")}
	r, e := site(t, map[string][]int{"web": {testxds.ServeOn(t, near)}})
	r.Imported(t, "web", testxds.ServeOn(t, &http.Server{Handler: serve("far")}))
	r.Route(t, "later", "later.example", "/", "web") // comes after what the other region changes
	wait.For(t, patience, "all that is written", func() bool { code, _ := e.get("later.example", "/"); return code == http.StatusOK })
	for range 20 {
		if code, body := e.get("web.example", "/broken"); code != http.StatusInternalServerError || body != "near" {
			t.Fatalf("got %d %s, want 500 near", code, body)
		}
	}
	near.Close()
	for range 20 {
		if code, body := e.get("web.example", "/"); code != http.StatusOK || body != "far" {
			t.Fatalf("with the near one gone: %d %s, want 200 far", code, body)
		}
	}
}

// failing is a gRPC method that does its work and then returns Unavailable.
type failing struct {
	healthpb.UnimplementedHealthServer
	runs atomic.Int64
}

func (f *failing) Check(context.Context, *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	f.runs.Add(1)
	return nil, status.Error(codes.Unavailable, "not now")
}

// calls starts a gRPC server with default settings and returns a client that reaches it through an Envoy.
func calls(t *testing.T, service healthpb.HealthServer) healthpb.HealthClient {
	t.Helper()
	g := grpc.NewServer()
	healthpb.RegisterHealthServer(g, service)
	address := testgrpc.Serve(t, g)
	r, e := site(t, nil)
	r.Register(t, "api", address.Port)
	r.Define(t, &pb.Service{Name: "api", Protocol: pb.Protocol_PROTOCOL_GRPC})
	r.Route(t, "api", "api.example", "/", "api")
	wait.For(t, patience, "the route of the service", func() bool { code, _ := e.get("api.example", "/"); return code != http.StatusNotFound })
	conn := testgrpc.Dial(t, e.listen, grpc.WithAuthority("api.example"))
	return healthpb.NewHealthClient(conn)
}

func TestTraffic_UnavailableIsNotRetried(t *testing.T) {
	f := &failing{}
	c := calls(t, f)
	_, err := c.Check(t.Context(), &healthpb.HealthCheckRequest{})
	if status.Code(err) != codes.Unavailable || f.runs.Load() != 1 {
		t.Errorf("%v after %d runs, want unavailable after one", err, f.runs.Load())
	}
}

// Long-lived calls on one connection do not delay others, and survive while idle.
func TestTraffic_ManyOpenCalls(t *testing.T) {
	h := health.NewServer()
	c := calls(t, h)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var streams []grpc.ServerStreamingClient[healthpb.HealthCheckResponse]
	for range 200 {
		within, stop := context.WithCancel(ctx)
		late := time.AfterFunc(10*time.Second, stop)
		s, err := c.Watch(within, &healthpb.HealthCheckRequest{})
		if err == nil {
			_, err = s.Recv()
		}
		if err != nil {
			t.Fatalf("call %d: %v", len(streams)+1, err)
		}
		late.Stop()
		streams = append(streams, s)
	}
	time.Sleep(silence(t))
	h.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	for n, s := range streams {
		if m, err := s.Recv(); err != nil || m.GetStatus() != healthpb.HealthCheckResponse_NOT_SERVING {
			t.Fatalf("call %d: %v, %v", n+1, m, err)
		}
	}
}
