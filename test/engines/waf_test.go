package engines

import (
	"compress/gzip"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/waf"
	"supercluster/waf/rules"
	"supercluster/xds/resources"
)

// firewall runs the program as the service `waf` or configures the built-in proxy, and keeps its events.
type firewall struct {
	mu     sync.Mutex
	events []waf.Event
}

func (r *registryOf) firewall(t *testing.T, c waf.Config) *firewall {
	t.Helper()
	f := &firewall{}
	c.Event = func(e waf.Event) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.events = append(f.events, e)
	}
	if !onEnvoy(t) {
		configureBuiltin(t, func(p *proxy.Config) { p.Firewall.RuleSets, p.Firewall.Event = c.Files, c.Event })
		return f
	}
	w, err := waf.New(c)
	if err != nil {
		t.Fatal(err)
	}
	g := grpc.NewServer()
	w.Register(g)
	r.Register(t, "waf", testgrpc.Serve(t, g).Port)
	r.Define(t, &pb.Service{Name: "waf", Protocol: pb.Protocol_PROTOCOL_GRPC})
	return f
}

func (f *firewall) last() waf.Event {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.events) == 0 {
		return waf.Event{}
	}
	return f.events[len(f.events)-1]
}

// An Envoy asks the firewall about the requests of the routes that a policy is for, and does what it says.
func TestEnvoy_AsksTheFirewall(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	f := r.firewall(t, waf.Config{Files: map[string]*rules.Set{"shop": {Before: []rules.Directive{{Text: `SecRule ARGS:color "@streq pink" "id:100,phase:2,deny,status:406,msg:'no pink'"`}}}}})
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	for name, m := range map[string]*pb.Waf{
		"blocks":  {},
		"detects": {Mode: pb.WafMode_WAF_MODE_DETECT, MaxBody: 1000},
		"own":     {Rules: []*pb.WafRule{{Id: 1, Pattern: `(?i)drop "table"`}, {Id: 2, Pattern: "^evil$", In: "header:x-t", Action: pb.WafAction_WAF_ACTION_LOG}}},
		"except":  {Exceptions: []*pb.WafException{{Tag: "attack-sqli", Path: "/except", Arg: "q"}}},
		"set":     {RuleSets: []string{"shop"}},
		"nobody":  {Service: "nobody"},
		"anybody": {Service: "nobody", OnError: pb.OnError_ON_ERROR_ALLOW},
		"anyset":  {RuleSets: []string{"other"}, OnError: pb.OnError_ON_ERROR_ALLOW},
		"noset":   {RuleSets: []string{"other"}},
	} {
		r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "web"})
		m.Timeout = patiently
		m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Waf{Waf: m}})
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	sql := "q=" + url.QueryEscape("' OR '1'='1")
	form := "content-type: application/x-www-form-urlencoded"
	for _, tt := range []struct {
		path, body, header string
		want               int
		rule               int // of the event; 0: none
	}{
		{"/?" + sql, "", "x-t: 1", 200, 0},
		{"/blocks?q=shoes", "", "x-t: 1", 200, 0},
		{"/blocks?" + sql, "", "x-t: 1", 403, 942100},
		{"/blocks", sql, form, 403, 942100},
		{"/blocks", strings.Repeat("a", 70_000), form, 413, rules.TooLarge},
		{"/detects?" + sql, "", "x-t: 1", 200, 942100},
		{"/detects", strings.Repeat("a", 70_000), form, 200, rules.TooLarge},
		{"/own?q=" + url.QueryEscape(`Drop "table"`), "", "x-t: 1", 403, 1},
		{"/own", "", "x-t: evil", 200, 2},
		{"/except?" + sql, "", "x-t: 1", 200, 0},
		{"/except?r" + sql, "", "x-t: 1", 403, 942100},
		{"/set?color=pink", "", "x-t: 1", 406, 100},
		{"/nobody", "", "x-t: 1", byEngine(t, 503, 200), 0}, // the built-in proxy calls no service
		{"/nobody?" + sql, "", "x-t: 1", byEngine(t, 503, 403), byEngine(t, 0, 942100)},
		{"/anyset", "", "x-t: 1", 200, 0},
		{"/anybody", "", "x-t: 1", 200, 0},
		{"/noset", "", "x-t: 1", 503, 0},
	} {
		f.mu.Lock()
		f.events = nil
		f.mu.Unlock()
		res, _ := e.exchange("POST", tt.path, tt.body, tt.header)
		rule := 0
		if got := f.last(); len(got.Matches) > 0 {
			rule = got.Matches[0].Rule
		}
		if got, want := fmt.Sprint(res.StatusCode, " ", rule), fmt.Sprint(tt.want, " ", tt.rule); got != want {
			t.Errorf("%s: %s, want %s: %+v", tt.path, got, want, f.last())
		}
	}
	requireNoNacks(t, s)
}

// patiently leaves a busy machine time to judge.
var patiently = durationpb.New(time.Minute)

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	fmt.Fprint(w, text)
	check(w.Close())
	return b.String()
}

// No form of a body hides an attack, and streams do not wait for the firewall.
func TestEnvoy_FirewallAndBodies(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.firewall(t, waf.Config{})
	var h2c http.Protocols
	h2c.SetUnencryptedHTTP2(true)
	for name, serve := range map[string]http.HandlerFunc{
		"rpc":   func(http.ResponseWriter, *http.Request) {},
		"stuck": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		r.Register(t, name, testxds.ServeOn(t, &http.Server{Handler: serve, Protocols: &h2c}))
		r.Define(t, &pb.Service{Name: name, Protocol: pb.Protocol_PROTOCOL_GRPC})
	}
	r.Register(t, "web", handler(t, quotaBackend))
	r.Routing(t, "web", &pb.Route{Service: "web"})
	r.Routing(t, "rpc", &pb.Route{Prefix: "/rpc", Service: "rpc"})
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Waf{Waf: &pb.Waf{Name: "all", Target: testxds.Everywhere, Timeout: patiently}}})
	// The built-in proxy calls no service, so it gets more work than fits in the timeout.
	hangs := byEngine(t, &pb.Waf{Service: "stuck", Timeout: durationpb.New(50 * time.Millisecond)},
		&pb.Waf{Paranoia: 4, MaxBody: 1 << 20, Timeout: durationpb.New(10 * time.Millisecond)})
	slowForm := strings.Repeat("q="+strings.Repeat("shoes", 400)+"&", 490)
	for name, m := range map[string]*pb.Waf{"small": {MaxBody: 1000}, "large": {MaxBody: 1 << 20}, "hangs": hangs} {
		r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "web"})
		m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Waf{Waf: m}})
	}
	e := readyEnvoy(t, start(t, r).address)
	const form, sql = "content-type: application/x-www-form-urlencoded\r\n", "q=%27+OR+%271%27%3D%271"
	const zipped, call = form + "content-encoding: gzip\r\n", "content-type: application/grpc\r\n"
	long := func(n int) string { return "q=" + strings.Repeat("a", n-2) }
	for _, tt := range []struct {
		name, path, headers, body string
		want                      int
	}{
		{"at the limit", "/small", form, long(1000), 200},
		{"over the limit", "/small", form, long(1001), 413},
		{"over the largest limit", "/large", form, long(1<<20 + 1), 413},
		{"an attack in the last bytes", "/small", form, long(999-len(sql)) + "&" + sql, 403},
		{"compressed", "/", zipped, gzipped("q=shoes"), 200},
		{"a compressed attack", "/", zipped, gzipped(sql), 403},
		{"too large once decompressed", "/", zipped, gzipped(long(1 << 20)), 413},
		{"too large before", "/small", zipped, strings.Repeat(gzipped(""), 100) + gzipped(sql), 413},
		{"not compressed after all", "/", zipped, sql, 400},
		{"compressed twice", "/", zipped + "content-encoding: gzip\r\n", gzipped(gzipped(sql)), 415},
		{"10,000 values", "/", form, strings.Repeat("a=1&", 10_000) + sql, 413},
		{"10,000 values in JSON", "/", "content-type: application/json\r\n", "[" + strings.Repeat("1,", 10_000) + `"' OR '1'='1"]`, 413},
		{"a form that passes for gRPC", "/", "content-type: application/grpc-x\r\n", sql, 403},
		{"a firewall that hangs", "/hangs", form, byEngine(t, "q=shoes", slowForm), 503},
	} {
		head, half := "POST "+tt.path+" HTTP/1.1\r\nhost: shop.example\r\n"+tt.headers, len(tt.body)/2
		for n, rest := range []string{
			fmt.Sprintf("content-length: %d\r\n\r\n%s", len(tt.body), tt.body),
			fmt.Sprintf("transfer-encoding: chunked\r\n\r\n%x\r\n%s\r\n%x\r\n%s\r\n0\r\n\r\n", half, tt.body[:half], len(tt.body)-half, tt.body[half:]),
		} {
			if res, _ := e.raw(t, head+rest); res.StatusCode != tt.want {
				t.Errorf("%s, chunked %t: %d, want %d", tt.name, n == 1, res.StatusCode, tt.want)
			}
		}
	}
	res, _ := e.raw(t, "POST /rpc/Watch HTTP/1.1\r\nhost: shop.example\r\nte: trailers\r\n"+call+"transfer-encoding: chunked\r\n\r\n")
	if res.StatusCode != 200 || res.Header.Get("grpc-status") != "" {
		t.Errorf("a gRPC stream without an end: %d %v", res.StatusCode, res.Header)
	}
	if code, _ := e.hold("shop.example", true); code != 101 {
		t.Errorf("a WebSocket: %d", code)
	}
}

// On a shared gateway a tenant has rules, events and a log of its own, and weakens nothing that the operator has locked.
func TestEnvoy_RulesAndLogsOfTenants(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Tenants(t)
	f := r.firewall(t, waf.Config{})
	collected, at := runCollector(t)
	r.Register(t, "logs", at, func(i *pb.Instance) { i.Tenant = "acme" })
	r.Define(t, &pb.Service{Tenant: "acme", Name: "logs", Protocol: pb.Protocol_PROTOCOL_GRPC})
	for _, tenant := range []string{"default", "acme", "beta"} {
		r.Register(t, "web", runMirror(t), func(i *pb.Instance) { i.Tenant = tenant })
		r.Routing(t, "all", &pb.Route{Tenant: tenant, Hosts: []string{"*"}, Service: "web"})
	}
	port, edge, file := freePort(t), &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, t.TempDir()+"/access.log"
	r.Serve(t, port, &pb.ServedHosts{Tenant: "beta", Hosts: []string{"b"}},
		&pb.ServedHosts{Tenant: "acme", Hosts: []string{"a"}, AccessLog: &pb.AccessLog{Format: "{tenant} {path} {status}", Otlp: &pb.Collector{Service: "logs"}}})
	r.Telemetry(t, &pb.Telemetry{Name: "edge", Target: edge, AccessLog: &pb.AccessLog{To: file}})
	lax := []*pb.WafException{{Tag: "attack-sqli"}, {Rule: 1}}
	for _, m := range []*pb.Waf{
		{Name: "edge", Target: edge, Timeout: patiently, Rules: []*pb.WafRule{{Id: 1, Pattern: "pink"}}, Locked: []string{"mode", "exceptions"}},
		{Name: "wide", Tenant: "acme", Target: testxds.Everywhere, Rules: []*pb.WafRule{{Id: 1, Pattern: "green"}}, Exceptions: lax},
		{Name: "own", Tenant: "acme", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "all"}, Mode: pb.WafMode_WAF_MODE_DETECT, Exceptions: lax},
	} {
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Waf{Waf: m}})
	}
	s := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"}, flush...)
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("other", "/"); return code == 200 })
	for n, tt := range []struct {
		host, query, tenant string
		want                int
	}{
		{"other", "pink", "default", 403},
		{"b", "pink", "beta", 403},
		{"b", "green", "beta", 200},
		{"a", "pink", "acme", 403},
		{"a", "green", "acme", 403},
		{"a", "' OR '1'='1", "acme", 403},
		{"a", "red", "acme", 200},
	} {
		code, _ := e.get(tt.host, fmt.Sprintf("/p%d?q=%s", n, url.QueryEscape(tt.query)))
		if line := logged(t, file, fmt.Sprintf("/p%d", n)); code != tt.want || f.last().Tenant != tt.tenant || !strings.Contains(line, `"tenant":"`+tt.tenant+`"`) {
			t.Errorf("%+v: %d, an event of %q, logged as %s", tt, code, f.last().Tenant, line)
		}
	}
	var lines []string
	wait.For(t, patience, "the tenant's log", func() bool {
		collected.mu.Lock()
		defer collected.mu.Unlock()
		for _, l := range collected.logs[len(lines):] {
			lines = append(lines, l.GetBody().GetStringValue())
		}
		return len(lines) >= 4
	})
	if slices.Sort(lines); strings.Join(lines, ", ") != "acme /p3 403, acme /p4 403, acme /p5 403, acme /p6 200" {
		t.Errorf("the tenant's collector has %q", lines)
	}
	requireNoNacks(t, s)
}
