package engines

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	collogs "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	coltrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	logsv1 "go.opentelemetry.io/proto/otlp/logs/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// collector takes logs and spans as OTLP over gRPC.
type collector struct {
	coltrace.UnimplementedTraceServiceServer
	collogs.UnimplementedLogsServiceServer
	mu    sync.Mutex
	spans []*tracev1.Span
	logs  []*logsv1.LogRecord
}

// logsOf is the other service of a collector: both have a method Export.
type logsOf struct {
	collogs.UnimplementedLogsServiceServer
	*collector
}

func (c *collector) Export(_ context.Context, r *coltrace.ExportTraceServiceRequest) (*coltrace.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, rs := range r.GetResourceSpans() {
		for _, ss := range rs.GetScopeSpans() {
			c.spans = append(c.spans, ss.GetSpans()...)
		}
	}
	return &coltrace.ExportTraceServiceResponse{}, nil
}

func (l logsOf) Export(_ context.Context, r *collogs.ExportLogsServiceRequest) (*collogs.ExportLogsServiceResponse, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, rl := range r.GetResourceLogs() {
		for _, sl := range rl.GetScopeLogs() {
			l.logs = append(l.logs, sl.GetLogRecords()...)
		}
	}
	return &collogs.ExportLogsServiceResponse{}, nil
}

func runCollector(t testing.TB) (*collector, int) {
	t.Helper()
	c := &collector{}
	g := grpc.NewServer()
	coltrace.RegisterTraceServiceServer(g, c)
	collogs.RegisterLogsServiceServer(g, logsOf{collector: c})
	return c, testgrpc.Serve(t, g).Port
}

// observed is a gateway with telemetry: a port for requests to the service web, and one for connections to raw.
type observed struct {
	*envoy
	*running
	registry *registryOf
	tcp      string
	seen     chan string // the trace that each request to web came with
}

func runObserved(t *testing.T, m *pb.Telemetry, args ...string) *observed {
	envoyBinary(t)
	r := newRegistry(t)
	o := &observed{registry: r, seen: make(chan string, 100)}
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case o.seen <- r.Header.Get("traceparent"):
		default:
		}
	}))
	t.Cleanup(backend.Close)
	r.Register(t, "web", backend.Listener.Addr().(*net.TCPAddr).Port)
	r.Register(t, "raw", echoTCP(t))
	r.Define(t, &pb.Service{Name: "raw", Protocol: pb.Protocol_PROTOCOL_TCP})
	r.Routing(t, "web", &pb.Route{Hosts: []string{"shop.example"}, Service: "web"})
	r.Routing(t, "moved", &pb.Route{
		Hosts: []string{"shop.example"}, Prefix: "/moved", Service: "web", Rewrite: &pb.Rewrite{Prefix: "/new", Host: "inner"},
	})
	r.Routing(t, "quiet", &pb.Route{Hosts: []string{"shop.example"}, Prefix: "/quiet", Service: "web"})
	r.Telemetry(t, &pb.Telemetry{
		Name: "quiet", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "quiet"}, AccessLog: &pb.AccessLog{},
	})
	port, tcp := freePort(t), freePort(t)
	o.tcp = fmt.Sprintf("127.0.0.1:%d", tcp)
	r.Gateway(t,
		&pb.GatewayListener{Name: "web", Port: uint32(port), Address: "127.0.0.1"},
		&pb.GatewayListener{Name: "raw", Port: uint32(tcp), Address: "127.0.0.1", Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, Forward: []*pb.Forward{{Service: "raw"}}},
	)
	r.Telemetry(t, m)
	o.running = start(t, r)
	o.envoy = runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{o.address}, Region: "dc1", Gateway: "edge", Admin: fmt.Sprintf("127.0.0.1:%d", freePort(t))}, args...)
	o.listen = fmt.Sprintf("127.0.0.1:%d", port)
	wait.For(t, patience, "the first answer", func() bool { code, _ := o.get("shop.example", "/first"); return code == 200 })
	return o
}

// logged waits for the line of a log that contains a text, which it returns without what differs from run to run.
func logged(t testing.TB, path, has string) string {
	t.Helper()
	line := ""
	wait.For(t, patience, "a line with "+has, func() bool {
		text, err := os.ReadFile(path)
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		for l := range strings.Lines(string(text)) {
			if strings.Contains(l, has) && strings.HasSuffix(l, "\n") {
				line = strings.TrimSuffix(l, "\n")
			}
		}
		return line != ""
	})
	return line
}

// flush: Envoy writes logs when it has 64 KiB, or after this time.
var flush = []string{"--file-flush-interval-msec", "10"}

func TestEnvoy_LogsRequests(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.log")
	o := runObserved(t, &pb.Telemetry{
		Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{
			To: file, Fields: map[string]string{"plan": "{header:x-plan}", "route": ""},
		},
	}, flush...)
	forged := []string{`user-agent: x" 200 \`, `x-plan: go"ld`, "x-envoy-original-path: /forged", "x-envoy-original-host: forged", "authorization: secret", "cookie: secret"}
	o.exchange("GET", "/quiet", "")
	o.exchange("GET", "/moved/1?token=secret", "", forged...)
	o.exchange("GET", "/a?token=secret", "", forged...)
	o.get("unknown.example", "/b")
	echoes(t, "tcp", func() (net.Conn, error) { return net.Dial("tcp", o.tcp) })
	for has, want := range map[string]string{
		`"path":"/a"`:       `client=127.0.0.1 flags=- host=shop.example method=GET path=/a plan=go"ld protocol=HTTP/1.1 service=web status=200 tenant=default user_agent=x" 200 \`,
		`"path":"/moved/1"`: `client=127.0.0.1 flags=- host=shop.example method=GET path=/moved/1 plan=go"ld protocol=HTTP/1.1 service=web status=200 tenant=default user_agent=x" 200 \`,
		`"path":"/b"`:       `client=127.0.0.1 flags=NR host=unknown.example method=GET path=/b protocol=HTTP/1.1 status=404 tenant=default user_agent=Go-http-client/1.1`,
		`"service":"raw"`:   `bytes=6 client=127.0.0.1 flags=- received=6 service=raw tenant=default`,
	} {
		var fields map[string]any
		if err := json.Unmarshal([]byte(logged(t, file, has)), &fields); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"time", "duration", "request_id", "upstream"} {
			delete(fields, name)
		}
		if fields["service"] != "raw" {
			delete(fields, "bytes")
			delete(fields, "received")
		}
		got := ""
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			got += fmt.Sprintf(" %s=%v", name, fields[name])
		}
		if strings.TrimSpace(got) != want {
			t.Errorf("logged %s, want %s", got, want)
		}
	}
	text, err := os.ReadFile(file)
	if err != nil || strings.Contains(string(text), "secret") || strings.Contains(string(text), "/quiet") {
		t.Errorf("the log has what it must not: %s %v", text, err)
	}

	t.Run("only failures", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "access.log")
		o.registry.Telemetry(t, &pb.Telemetry{
			Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{To: file, Only: &pb.Logged{Status: 500}},
		})
		conn := testgrpc.Dial(t, o.listen)
		wait.For(t, patience, "a call that fails with the HTTP status 200", func() bool {
			o.client.CloseIdleConnections()
			o.get("shop.example", "/works")
			o.get("unknown.example", "/404")
			_ = conn.Invoke(t.Context(), "/no.Service/Method", &pb.Route{}, &pb.Route{})
			text, _ := os.ReadFile(file)
			if strings.Contains(string(text), `"method":"GET"`) {
				t.Fatalf("the log has %s", text)
			}
			return strings.Contains(string(text), `"grpc_status":"Unimplemented"`)
		})
	})
	t.Run("text", func(t *testing.T) {
		// What a client says stays one field, whatever stands around it.
		file := filepath.Join(t.TempDir(), "access.log")
		for format, want := range map[string]string{
			"combined": `127.0.0.1 - - [TIME] "GET /a%22b/c HTTP/1.1" 200 0 "-" "x\x22 200 \x5C"`,
			`{status}|{path}|{query}|{user_agent}|100% {{{header:none} {tenant}`: `200|/a%22b/c|d=\x7C|x\x22 200 \x5C|100% {- default`,
		} {
			o.registry.Telemetry(t, &pb.Telemetry{
				Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{To: file, Format: format},
			})
			got := ""
			wait.For(t, patience, format, func() bool {
				conn, err := net.Dial("tcp", o.listen)
				if err != nil {
					return false
				}
				defer conn.Close()
				fmt.Fprintf(conn, "GET /a\"b\\c?d=| HTTP/1.1\r\nHost: shop.example\r\nUser-Agent: x\" 200 \\\r\nConnection: close\r\n\r\n")
				_, _ = io.Copy(io.Discard, conn)
				text, _ := os.ReadFile(file)
				got = regexp.MustCompile(`\[../.../.... *:..:..:.. \+0000\]`).ReplaceAllString(string(text), "[TIME]")
				return strings.Contains(got, want+"\n")
			})
		}
	})
	requireNoNacks(t, o.running)
}

// A request goes on in its trace, and the service is told.
func TestEnvoy_TracesRequests(t *testing.T) {
	c, at := runCollector(t)
	o := runObserved(t, &pb.Telemetry{
		Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{Otlp: &pb.Collector{Service: "collector"}},
		Tracing: &pb.Tracing{Service: "collector"},
	})
	o.registry.Register(t, "collector", at)
	o.registry.Define(t, &pb.Service{Name: "collector", Protocol: pb.Protocol_PROTOCOL_GRPC})
	const trace, parent = "0123456789abcdef0123456789abcdef", "fedcba9876543210"
	var spans []*tracev1.Span
	wait.For(t, patience, "the spans of a request", func() bool {
		// A collector refuses what is no UTF-8, with all that comes with it.
		o.exchange("GET", "/a?token=secret", "", "traceparent: 00-"+trace+"-"+parent+"-01", "tracestate: a=\xff", "user-agent: \xff", "x-client-trace-id: \xff")
		c.mu.Lock()
		defer c.mu.Unlock()
		spans = slices.Clone(c.spans)
		return slices.ContainsFunc(spans, func(s *tracev1.Span) bool {
			return hex.EncodeToString(s.GetTraceId()) == trace && hex.EncodeToString(s.GetParentSpanId()) == parent && s.GetName() == "GET web"
		})
	})
	wait.For(t, patience, "a log in the same trace", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.ContainsFunc(c.logs, func(l *logsv1.LogRecord) bool {
			return hex.EncodeToString(l.GetTraceId()) == trace && l.GetBody().GetStringValue() == "GET /a 200"
		})
	})
	if said := fmt.Sprint(spans); strings.Contains(said, "secret") {
		t.Errorf("a span has a secret: %s", said)
	}
	forwarded := ""
	for len(o.seen) > 0 {
		forwarded = <-o.seen
	}
	if !strings.HasPrefix(forwarded, "00-"+trace) || strings.Contains(forwarded, parent) {
		t.Errorf("the service got %q", forwarded)
	}
	testSpansOfAttempts(t, o, c)

	// A route takes a share of its own, which changes no listener.
	before := o.listenerVersion()
	o.registry.Telemetry(t, &pb.Telemetry{
		Name: "web", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "web"}, Tracing: &pb.Tracing{},
	})
	wait.For(t, patience, "a request without a trace", func() bool {
		o.exchange("GET", "/", "", "x-client-trace-id: 1")
		return strings.HasSuffix(<-o.seen, "-00")
	})
	if after := o.listenerVersion(); after != before {
		t.Errorf("the listeners were %s, and are %s", before, after)
	}
	requireNoNacks(t, o.running)
}

func (s *running) listenerVersion() string {
	for _, p := range s.Proxies() {
		for _, pt := range p.GetTypes() {
			if pt.GetType() == "listener" {
				return pt.GetVersionAcked()
			}
		}
	}
	return ""
}

// nacks returns what proxies say about what they do not accept.
func (s *running) nacks() string {
	all := ""
	for _, p := range s.Proxies() {
		for _, pt := range p.GetTypes() {
			all += pt.GetNack()
		}
	}
	return all
}

// A sidecar leaves the ids of its program as they are, and traces none of the requests whose id it cannot read.
func TestEnvoy_TracesAsASidecar(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	seen := make(chan string, 1)
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		seen <- r.Header.Get("x-request-id") + " " + r.Header.Get("traceparent")
	}))
	t.Cleanup(backend.Close)
	r.Register(t, "web", backend.Listener.Addr().(*net.TCPAddr).Port)
	s := start(t, r)
	o := envoyOptions(t, s.address)
	o.Role = "sidecar"
	e := runEnvoyWith(t, o)
	ask := func(id string) string {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+e.listen, nil)
		req.Host = "web"
		req.Header.Set("x-request-id", id)
		if res, err := e.client.Do(req); err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK {
			return ""
		}
		return <-seen
	}
	const id = "0123abcd-0000-4000-8000-000000000000"
	wait.For(t, patience, "no trace without a policy", func() bool { return ask(id) == id+" " })
	r.Telemetry(t, &pb.Telemetry{Name: "all", Target: testxds.Everywhere, Tracing: &pb.Tracing{Service: "nobody"}})
	wait.For(t, patience, "a trace", func() bool { got := ask(id); return strings.HasPrefix(got, id+" 00-") && strings.HasSuffix(got, "-01") })
	if got := ask("mine"); !strings.HasPrefix(got, "mine 00-") || !strings.HasSuffix(got, "-00") {
		t.Errorf("with an id of the program's own: %q", got)
	}
	requireNoNacks(t, s)
}

// Each attempt has a span, which is the parent that the service receives.
func testSpansOfAttempts(t *testing.T, o *observed, c *collector) {
	const trace = "11111111111111111111111111111111"
	parents := make(chan string, 2)
	o.registry.Register(t, "flaky", handler(t, func(w http.ResponseWriter, r *http.Request) {
		if parent := r.Header.Get("traceparent"); strings.Contains(parent, trace) {
			if parents <- parent; len(parents) == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}
	}))
	o.registry.Policy(t, &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: "flaky", Target: routeTarget("flaky"), Retry: &pb.Retry{Attempts: proto.Uint32(1), On: []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE}},
	}}})
	o.registry.Routing(t, "flaky", &pb.Route{Hosts: []string{"flaky.example"}, Service: "flaky"})
	o.awaitStatus("flaky.example", "/", 200)
	site := &contentSite{edgeSite: &edgeSite{envoy: o.envoy}}
	site.expect(t, "GET /a?b", "200", "host: flaky.example", "traceparent: 00-"+trace+"-2222222222222222-01")
	spans := map[string]*tracev1.Span{}
	wait.For(t, patience, "the spans of a request and two attempts", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, s := range c.spans {
			if hex.EncodeToString(s.GetTraceId()) == trace {
				spans[hex.EncodeToString(s.GetSpanId())] = s
			}
		}
		return len(spans) == 3 && len(parents) == 2
	})
	for _, want := range []string{"http.status_code=503 error=true", "http.status_code=200 error= retry.count=1"} {
		attempt := spans[strings.Split(<-parents, "-")[2]]
		expectSpan(t, attempt, "SPAN_KIND_CLIENT router flaky egress", want+" upstream_cluster=flaky http.url=http://flaky.example/a")
		expectSpan(t, spans[hex.EncodeToString(attempt.GetParentSpanId())], "SPAN_KIND_SERVER GET flaky",
			"http.url=http://flaky.example/a http.method=GET http.protocol=HTTP/1.1 http.status_code=200 response_flags=- tenant=default node_id=edge-1 peer.address=127.0.0.1")
	}
}

func expectSpan(t *testing.T, s *tracev1.Span, kindAndName, attributes string) {
	t.Helper()
	if got := s.GetKind().String() + " " + s.GetName(); got != kindAndName {
		t.Errorf("got the span %q, want %q", got, kindAndName)
	}
	got := map[string]string{}
	for _, a := range s.GetAttributes() {
		got[a.GetKey()] = a.GetValue().GetStringValue()
	}
	for pair := range strings.FieldsSeq(attributes) {
		if key, want, _ := strings.Cut(pair, "="); got[key] != want {
			t.Errorf("%s: %s is %q, want %q", kindAndName, key, got[key], want)
		}
	}
}

// A collector that is away, slow or something else holds up no request.
func TestEnvoy_NoCollectorHoldsUpRequests(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts, nobody answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	tracing := func(to string) *pb.Tracing { return &pb.Tracing{Service: to} }
	o := runObserved(t, &pb.Telemetry{
		Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{Otlp: &pb.Collector{Service: "nobody"}},
		Tracing: tracing("nobody"),
	})
	o.client.Timeout = 2 * time.Second
	for name, port := range map[string]int{
		"gone": freePort(t), "silent": silent.Addr().(*net.TCPAddr).Port, "wrong": runBackend(t, "x").Port,
	} {
		o.registry.Register(t, name, port)
		o.registry.Define(t, &pb.Service{Name: name, Protocol: pb.Protocol_PROTOCOL_GRPC})
		before := o.listenerVersion()
		o.registry.Telemetry(t, &pb.Telemetry{
			Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{Otlp: &pb.Collector{Service: name}}, Tracing: tracing(name),
		})
		wait.For(t, patience, "the collector "+name, func() bool { return o.listenerVersion() != before })
		p := o.press("shop.example", 4)
		wait.For(t, patience, "requests", func() bool { return p.Sent.Load() > 2000 })
		p.Stop()
		if p.Failed.Load() > 0 {
			t.Errorf("with a collector that is %s %d of %d failed: %s", name, p.Failed.Load(), p.Sent.Load(), p.First)
		}
	}
	requireNoNacks(t, o.running)
}

// A proxy that cannot write its log serves without one, and users see why. A log that moved is written anew after a signal.
func TestEnvoy_ServesWithoutALogThatItCannotWrite(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "missing", "access.log")
	policy := &pb.Telemetry{Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{To: file}}
	o := runObserved(t, policy, flush...)
	status := []*pb.TrafficStatus{{Kind: "telemetry", Tenant: "default", Namespace: "default", Name: "all"}}
	if err := o.Applied(t.Context(), status); err != nil || status[0].GetClients() != 1 || status[0].GetApplied() != 0 || len(status[0].GetRejections()) == 0 {
		t.Errorf("the status of the policy is %v, %v", status[0], err)
	}
	if why := o.nacks(); !strings.Contains(why, byEngine(t, "unable to open file '"+file+"': No such file or directory", file+": no such file or directory")) {
		t.Errorf("the status says %q", why)
	}
	echoes(t, "tcp", func() (net.Conn, error) { return net.Dial("tcp", o.tcp) })

	p := o.press("shop.example", 4)
	file = filepath.Join(dir, "access.log")
	for _, name := range []string{"b", "c", "access"} { // no change fails a request
		before := o.listenerVersion()
		policy = proto.CloneOf(policy)
		policy.AccessLog.To = filepath.Join(dir, name+".log")
		o.registry.Telemetry(t, policy)
		wait.For(t, patience, "another log", func() bool { return o.listenerVersion() != before })
	}
	logged(t, file, `"path":"/"`)
	p.Stop()
	if p.Failed.Load() > 0 {
		t.Errorf("%d of %d requests failed: %s", p.Failed.Load(), p.Sent.Load(), p.First)
	}

	// The log goes on while another one cannot be written. Other changes take its place.
	broken := proto.CloneOf(policy)
	broken.AccessLog.To = filepath.Join(dir, "missing", "access.log")
	o.registry.Telemetry(t, broken)
	wait.For(t, patience, "the log is rejected", func() bool { return strings.Contains(o.nacks(), byEngine(t, "unable to open file", "cannot open")) })
	o.client.CloseIdleConnections() // one that is older than the log goes on with the one before
	o.get("shop.example", "/still")
	logged(t, file, "/still")
	port := freePort(t)
	o.registry.Gateway(t, &pb.GatewayListener{Name: "web", Port: uint32(port), Address: "127.0.0.1"})
	o.listen = fmt.Sprintf("127.0.0.1:%d", port)
	wait.For(t, patience, "the gateway at its new port", func() bool { code, _ := o.get("shop.example", "/"); return code == 200 })
	o.registry.Telemetry(t, policy)
	wait.For(t, patience, "the log again", func() bool {
		o.get("shop.example", "/again")
		text, _ := os.ReadFile(file)
		return strings.Contains(string(text), "/again")
	})

	if err := os.Rename(file, file+".1"); err != nil {
		t.Fatal(err)
	}
	if err := o.reopenLogs(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, patience, "a new file", func() bool {
		o.get("shop.example", "/after")
		text, _ := os.ReadFile(file)
		return strings.Contains(string(text), "/after")
	})
}
