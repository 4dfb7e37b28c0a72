package engines

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// demandRig is a sidecar that declares the service "declared", and loads all others on demand.
type demandRig struct {
	*meshRig
	*envoy
	t *testing.T
	// app answers with the Host header and the size of the body.
	app int
}

func sayHost(w http.ResponseWriter, r *http.Request) {
	size, _ := io.Copy(io.Discard, r.Body)
	fmt.Fprintf(w, "%s %d%s", r.Host, size, r.Header.Get("X-Said")+r.Header.Get("X-Supercluster-Second-Pass"))
}

func patientLoading(c *xds.Config) {
	c.Limits.Linger = time.Minute
	c.Domains, c.Limits.Load, c.Limits.Gate = []string{"sc.internal"}, time.Minute, time.Minute
}

func newDemandRig(t *testing.T, edit ...func(*xds.Config)) *demandRig {
	t.Helper()
	envoyBinary(t)
	d := &demandRig{meshRig: newMeshRig(t, append([]func(*xds.Config){patientLoading}, edit...)...), t: t, app: handler(t, sayHost)}
	d.r.Register(t, "declared", d.app)
	return d
}

// run starts the sidecar, with further servers after that of the rig.
func (d *demandRig) run(o resources.EnvoyBootstrapOptions, servers ...string) {
	d.t.Helper()
	d.awaitPublished(d.t)
	o.ID, o.Role, o.Service, o.Region = "caller-1", "sidecar", "caller", "dc1"
	o.Listen, o.Servers = fmt.Sprint("127.0.0.1:", freePort(d.t)), append([]string{d.address}, servers...)
	d.envoy = runEnvoyWith(d.t, o, "--concurrency", "2", "--file-flush-interval-msec", "10")
	d.client.Timeout = 2 * time.Minute
	d.awaitStatus("declared", "/", http.StatusOK)
}

var declaring = resources.EnvoyBootstrapOptions{Uses: []string{"declared"}}

// first sends one request, which must get a response that starts with a status and a text.
func (d *demandRig) first(t *testing.T, host, path, want string) {
	t.Helper()
	if status, body := d.get(host, path); !strings.HasPrefix(fmt.Sprint(status, " ", body), want) {
		t.Errorf("%s%s: got %d %q, want %s", host, path, status, body, want)
	}
}

func workingSetOf(s *running) *pb.WorkingSet {
	for _, p := range s.Proxies() {
		if p.GetId() == "caller-1" {
			return p.GetWorkingSet()
		}
	}
	return nil
}

func (d *demandRig) guard(kind pb.TargetKind, name string, m *pb.Access) {
	m.Name, m.Target = name, &pb.Target{Kind: kind, Name: name}
	d.r.Policy(d.t, &pb.Resource{Value: &pb.Resource_Access{Access: m}})
}

// Older versions can crash when they load hosts concurrently, so they get all of them.
func testEnvoy_OlderVersionsReceiveAllServices(t *testing.T) {
	for _, version := range []string{"1.38", "1.39"} {
		t.Run(version, func(t *testing.T) {
			t.Setenv("ENVOY_BIN", testxds.OlderEnvoy(t, version))
			d := newDemandRig(t)
			d.r.Register(t, "undeclared", d.app)
			d.run(declaring)
			d.awaitStatus("undeclared", "/", http.StatusOK)
			if w := workingSetOf(d.running); w.GetMode() != "all" {
				t.Errorf("the working set is %v", w)
			}
			if warnings := fmt.Sprint(d.Proxies()[0].GetWarnings()); !strings.Contains(warnings, "requires Envoy 1.40") {
				t.Errorf("the warnings are %s", warnings)
			}
		})
	}
}

// The first request for each host is served like any later one.
func TestEnvoy_LoadsOnDemand(t *testing.T) {
	d := newDemandRig(t)
	log := filepath.Join(t.TempDir(), "access.log")
	d.r.Telemetry(t, &pb.Telemetry{Name: "all", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{To: log}})
	d.r.Register(t, "unused", d.app)
	parts := []struct {
		name    string
		prepare func(d *demandRig) func(t *testing.T)
	}{
		{"bodies", demandBodies},
		{"headers", demandHeaders},
		{"streams", demandStreams},
		{"spellings", demandSpellings},
		{"policies", demandPolicies},
		{"wildcards", demandWildcards},
	}
	var checks []func(t *testing.T)
	for _, p := range parts {
		checks = append(checks, p.prepare(d))
	}
	d.run(declaring)
	loaded := uint32(2) // Envoy also has "peer"
	if builtin, _ := builtinSidecars(t); builtin {
		loaded = 1
	}
	if w := workingSetOf(d.running); w.GetMode() != "on-demand" || w.GetHosts() != loaded || w.GetClusters() != loaded {
		t.Errorf("the sidecar starts with %v", w)
	}
	for n, check := range checks {
		t.Run(parts[n].name, check)
	}
	d.first(t, "declared", "/last", "200")
	var lines string
	wait.For(t, patience, "the log", func() bool { b, _ := os.ReadFile(log); lines = string(b); return strings.Contains(lines, "/last") })
	for _, path := range []string{`"/logged"`, `"/unknown"`} {
		if n := strings.Count(lines, path); n != 1 {
			t.Errorf("%s is logged %d times", path, n)
		}
	}
	if p := d.Proxies()[0]; slices.ContainsFunc(p.GetTypes(), func(x *pb.ProxyType) bool { return x.GetNacks() > 0 }) {
		t.Errorf("the status is %v", p)
	}
	if w := workingSetOf(d.running); w.GetMode() != "on-demand" {
		t.Errorf("the sidecar ends with %v", w)
	}
	d.first(t, "not*valid", "/", "200 any") // it cannot be a domain, so the sidecar gets everything
}

// The headers that Envoy adds on the way to the second pass do not count toward the limit.
func demandHeaders(d *demandRig) func(t *testing.T) {
	d.r.Register(d.t, "many-headers", d.app)
	return func(t *testing.T) {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+d.listen, nil)
		req.Host = "many-headers"
		for n := range 96 { // Go adds up to four
			req.Header.Set(fmt.Sprint("H", n), "a")
		}
		res, err := d.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			t.Errorf("got %d", res.StatusCode)
		}
	}
}

// Envoy's on_demand filter alone returns 404 for such requests.
func demandBodies(d *demandRig) func(t *testing.T) {
	for n := range 20 {
		d.r.Register(d.t, fmt.Sprint("s", n), d.app)
	}
	post := func(t *testing.T, e *envoy, host string, body io.Reader, size int) {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+e.listen, body)
		req.Host = host
		res, err := e.client.Do(req)
		if err != nil {
			t.Error(err)
			return
		}
		defer res.Body.Close()
		if got, _ := io.ReadAll(res.Body); string(got) != fmt.Sprint(host, " ", size) {
			t.Errorf("%s: got %d %q", host, res.StatusCode, got)
		}
	}
	return func(t *testing.T) {
		const large = 8 << 20
		h2 := d.overHTTP2(t)
		post(t, d.envoy, "s0", bytes.NewReader(make([]byte, large)), large)
		post(t, d.envoy, "s1", io.MultiReader(bytes.NewReader(make([]byte, large))), large) // chunked
		post(t, h2, "s2", io.MultiReader(bytes.NewReader(make([]byte, large))), large)
		var all sync.WaitGroup
		for n := range 100 {
			all.Go(func() { post(t, []*envoy{d.envoy, h2}[n%2], fmt.Sprint("s", 3+n%17), strings.NewReader("body"), 4) })
		}
		all.Wait()
	}
}

func demandStreams(d *demandRig) func(t *testing.T) {
	d.r.Register(d.t, "socket", handler(d.t, echoSocket))
	port := testxds.GRPCBackend(d.t)
	for _, name := range []string{"unary", "watch"} {
		d.r.Register(d.t, name, port)
		d.r.Define(d.t, &pb.Service{Name: name, Protocol: pb.Protocol_PROTOCOL_GRPC})
	}
	health := func(t *testing.T, host string) healthpb.HealthClient {
		conn := testgrpc.Dial(t, d.listen, grpc.WithAuthority(host))
		return healthpb.NewHealthClient(conn)
	}
	return func(t *testing.T) {
		if _, err := health(t, "unary").Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			t.Errorf("a unary call: %v", err)
		}
		watch, err := health(t, "watch").Watch(t.Context(), &healthpb.HealthCheckRequest{})
		if err == nil {
			_, err = watch.Recv()
		}
		if err != nil {
			t.Errorf("a streaming call: %v", err)
		}
		conn, err := net.Dial("tcp", d.listen)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		in := bufio.NewReader(conn)
		fmt.Fprint(conn, "GET /socket HTTP/1.1\r\nHost: socket\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
		res, err := http.ReadResponse(in, nil)
		if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("a WebSocket: %v %v", res, err)
		}
		defer res.Body.Close()
		fmt.Fprintln(conn, "ping")
		if line, err := in.ReadString('\n'); line != "ping\n" {
			t.Errorf("the WebSocket echoes %q: %v", line, err)
		}
	}
}

func demandSpellings(d *demandRig) func(t *testing.T) {
	for _, name := range []string{"a", "b", "c", "d", "e", "left", "right"} {
		d.r.Register(d.t, name, d.app)
	}
	d.r.Register(d.t, "ports", 1, func(in *pb.Instance) { in.Ports = map[string]uint32{"admin": uint32(d.app)} })
	mirror := runBackend(d.t, "copy")
	d.r.Register(d.t, "copy", mirror.Port)
	d.r.Routing(d.t, "split", &pb.Route{
		Hosts: []string{"split.example"}, Mirror: &pb.Mirror{Service: "copy"},
		Backends: []*pb.Backend{{Service: "left", Weight: proto.Uint32(0)}, {Service: "right", Region: "dc1"}},
	})
	d.r.AddNamespace(d.t, 1, "back", 7)
	for _, name := range []string{"offered", "private"} {
		d.r.Register(d.t, name, d.app, func(in *pb.Instance) { in.Namespace = "back" })
	}
	d.r.Policy(d.t, &pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{
		Namespace: "back", Name: "caller", Source: "default/caller", Destination: "offered", Action: pb.IntentionAction_INTENTION_ACTION_ALLOW,
	}}})
	return func(t *testing.T) {
		for _, host := range []string{"a:8080", "B", "c.default", "d.service.sc.internal.:80", "E.service.default.ns.global.sc.internal", "ports.default.admin", "offered.back"} {
			d.first(t, host, "/", "200")
		}
		d.first(t, "split.example", "/logged", "200")
		wait.For(t, patience, "the copy of the first request", func() bool { return mirror.Hits.Load() == 1 })
		for _, host := range []string{"private.back", "[::1]:80"} {
			d.first(t, host, "/", "404")
		}
		d.first(t, "late", "/unknown", "404")
		d.r.Register(t, "late", d.app)
		d.awaitStatus("late", "/", http.StatusOK)
	}
}

// Envoy 1.40's on_demand filter alone would skip these policies for the first request.
func demandPolicies(d *demandRig) func(t *testing.T) {
	t := d.t
	for _, name := range []string{"far", "near", "keyed", "walled", "limited", "told", "peer"} {
		d.r.Register(t, name, d.app)
	}
	d.guard(onService, "far", officePolicy())
	d.guard(onService, "near", &pb.Access{Allow: []*pb.AccessRule{{Clients: []string{"127.0.0.0/8"}}}})
	d.r.authenticator(t, auth.Config{})
	d.guard(onService, "keyed", &pb.Access{ApiKey: &pb.ApiKey{Header: "x-key"}})
	d.r.authorization(t, "", "firewall", rejectsAttacks{})
	on := func(name string) *pb.Target { return &pb.Target{Kind: onService, Name: name} }
	d.r.Policy(t, &pb.Resource{
		Value: &pb.Resource_Waf{Waf: &pb.Waf{Name: "walled", Target: on("walled"), Service: "firewall", Timeout: patiently}},
	})
	d.r.limit(t, "limited", `target {kind: TARGET_KIND_SERVICE name: "limited"} rates {requests: 1`+hourly+`}`)
	for name, value := range map[string]string{"told": " ${client_ip} ${listener_ip} ${protocol}", "peer": " ${peer_ip}"} {
		d.r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{
			Name: name, Target: on(name), Request: &pb.MessageChange{Headers: &pb.HeaderChange{AddTemplate: map[string]string{"x-said": "is" + value}}},
		}}})
	}
	return func(t *testing.T) {
		d.first(t, "far", "/", "403")
		d.first(t, "near", "/", "200")
		d.first(t, "keyed", "/", "401")
		d.first(t, "walled", "/attack?q=%3Cscript%3Ealert(1)%3C/script%3E", "403")
		d.first(t, "walled", "/", "200")
		d.first(t, "told", "/", "200 told 0is 127.0.0.1 127.0.0.1 HTTP/1.1")
		d.first(t, "peer", "/", "200 peer 0is 127.0.0.1")
		d.first(t, "limited", "/", "200") // it is counted once
	}
}

func demandWildcards(d *demandRig) func(t *testing.T) {
	answer := func(name, host string) {
		d.r.Routing(d.t, name, &pb.Route{Hosts: []string{host}, Answer: &pb.Answer{Status: 200, Body: name}})
	}
	answer("wide", "*.example.org")
	answer("narrow", "*.admin.example.org")
	answer("exact", "secret.example.org")
	d.guard(onRoute, "exact", officePolicy())
	return func(t *testing.T) {
		// The wildcard that is loaded first must not hide the others.
		d.first(t, "www.example.org", "/", "200 wide")
		d.first(t, "secret.example.org", "/", "403")
		d.first(t, "x.admin.example.org", "/", "200 narrow")
		d.first(t, "a.b.example.org:81", "/", "200 wide")
		answer("www", "www.example.org")
		wait.For(t, patience, "the new exact route", func() bool { _, body := d.get("www.example.org", "/"); return body == "www" })
		answer("any", "*")
		d.awaitStatus("private.back", "/", http.StatusServiceUnavailable)
		d.awaitStatus("public.example", "/", http.StatusOK)
		d.first(t, "unused", "/", "200 unused")
	}
}
