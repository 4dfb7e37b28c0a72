package engines

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// eachEnvoyVersion runs a subtest for each supported version of Envoy, in which runEnvoy starts it.
func eachEnvoyVersion(t *testing.T, test func(t *testing.T, version string)) {
	if !onEnvoy(t) {
		test(t, "")
		return
	}
	testxds.EachEnvoyVersion(t, test)
}

func routeTarget(name string) *pb.Target {
	return &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
}

// statusOf returns the traffic status of a record such as "route shop".
func (s *running) statusOf(t *testing.T, record string) *pb.TrafficStatus {
	t.Helper()
	kind, name, _ := strings.Cut(record, " ")
	var x *pb.TrafficStatus
	wait.For(t, patience, "the status", func() bool {
		x = &pb.TrafficStatus{Kind: kind, Tenant: "default", Namespace: "default", Name: name}
		return s.Applied(t.Context(), []*pb.TrafficStatus{x}) == nil
	})
	return x
}

func (s *running) isApplied(t *testing.T, record string) func() bool {
	return func() bool {
		x := s.statusOf(t, record)
		return x.GetClients() > 0 && x.GetApplied() == x.GetClients() && len(x.GetRejections()) == 0
	}
}

func (s *running) isRejected(t *testing.T, record, reason string) func() bool {
	return func() bool {
		return slices.ContainsFunc(s.statusOf(t, record).GetRejections(), func(r *pb.TrafficRejection) bool { return strings.Contains(r.GetReason(), reason) })
	}
}

// says returns all that `proxy status` shows below its table.
func (s *running) says() string {
	var all []string
	for _, p := range s.Proxies() {
		all = append(all, p.GetWarnings()...)
		for _, state := range p.GetTypes() {
			all = append(all, state.GetNack())
		}
	}
	return strings.Join(all, "\n")
}

func longText(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("content-type", "text/html")
	fmt.Fprint(w, strings.Repeat("text ", 400))
}

// rejectsAttacks is a firewall with one rule.
type rejectsAttacks struct{}

func (rejectsAttacks) Check(_ context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	if strings.Contains(in.GetAttributes().GetRequest().GetHttp().GetPath(), "attack") {
		return &authv3.CheckResponse{Status: &rpcstatus.Status{Code: int32(codes.PermissionDenied)}}, nil
	}
	return &authv3.CheckResponse{Status: &rpcstatus.Status{}}, nil
}

// everyPolicy gives a host a route for each way in which policies use filters.
func everyPolicy(t *testing.T, r *registryOf, id *issuer) {
	r.Register(t, "web", runHandler(t, longText))
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "ann", "gold"), testxds.ConsumerOf("default", "bob", "free"))
	r.authorization(t, "", "firewall", rejectsAttacks{})
	r.GuardRoutes(t, map[string]*pb.Access{
		"far":   {Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}}},
		"key":   {ApiKey: &pb.ApiKey{Header: "x-key"}, Allow: []*pb.AccessRule{{Plans: []string{"gold"}}}},
		"token": {Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}},
		"split": {ApiKey: &pb.ApiKey{Header: "x-key"}},
	})
	r.Routing(t, "split", &pb.Route{Prefix: "/split", Backends: []*pb.Backend{{Service: "web"}}})
	r.limit(t, "local", `rates {requests: 3`+hourly+`}`)
	r.limit(t, "global", globally+`rates {requests: 3`+hourly+`}`)
	r.limit(t, "strict", globally+`on_error: ON_ERROR_DENY rates {requests: 3`+hourly+`}`)
	r.limit(t, "narrow", `bandwidth {download: 10000000}`)
	gzip := []pb.Compression{pb.Compression_COMPRESSION_GZIP}
	for name, c := range map[string]*pb.Compress{"zip": {With: gzip}, "small": {With: gzip, MinSize: proto.Uint32(10)}} {
		r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "web"})
		r.Policy(t, &pb.Resource{
			Value: &pb.Resource_Transform{Transform: &pb.Transform{Name: name, Target: routeTarget(name), Compress: c}},
		})
	}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Telemetry{Telemetry: &pb.Telemetry{
		Name: "text", Target: testxds.Everywhere, AccessLog: &pb.AccessLog{Format: "combined"},
	}}})
	r.Routing(t, "waf", &pb.Route{Prefix: "/waf", Service: "web"})
	r.Policy(t, &pb.Resource{
		Value: &pb.Resource_Waf{Waf: &pb.Waf{Name: "waf", Target: routeTarget("waf"), Service: "firewall", Timeout: patiently}},
	})
}

// Each version enforces what it can. What it lacks is reported, exposes no route, and does not keep
// the other policies of the host from it.
func TestEnvoy_EveryVersion(t *testing.T) {
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	everyPolicy(t, r, id)
	eachEnvoyVersion(t, func(t *testing.T, version string) {
		log := &syncBuffer{}
		s := start(t, r, func(c *xds.Config) { c.Log = slog.New(slog.NewTextHandler(log, nil)) })
		e := runEnvoy(t, s.address)
		first := 0
		wait.For(t, patience, "the first response", func() bool { first, _ = e.get("shop.example", "/"); return first != 0 })
		if first != 200 {
			t.Errorf("the port opens before the hosts are there: %d", first)
			e.returns("later", map[string]int{"shop.example/": 200})
		}
		old := version != "1.40"
		either := func(now, before int) int { return map[bool]int{false: now, true: before}[old] }
		const key = "x-key"
		for _, tt := range []struct {
			path, header string
			want         int
		}{
			{"/far", "a: b", 403},
			{"/key", "a: b", 401},
			{"/key", key + ": bob-key", 403},
			{"/key", key + ": ann-key", 200},
			{"/split", "a: b", 401},
			{"/split", key + ": bob-key", 200},
			{"/waf?q=shoes", "a: b", 200},
			{"/waf?q=attack", "a: b", 403},
			{"/token", "a: b", either(401, 503)},
			{"/token", id.token(t, nil), either(200, 503)},
			{"//token", "a: b", 400},
			{"/strict", "a: b", either(200, 503)},
			{"/narrow", "a: b", 200},
		} {
			if res, _ := e.exchange("GET", tt.path, "", tt.header); res.StatusCode != tt.want {
				t.Errorf("%s with %.30s: %d, want %d", tt.path, tt.header, res.StatusCode, tt.want)
			}
		}
		if local, global := e.passes("/local"), e.passes("/global"); local != 3 || global != either(3, 10) {
			t.Errorf("%d requests pass the local rate, %d the global one", local, global)
		}
		for _, path := range []string{"/zip", "/small"} {
			if res, _ := e.exchange("GET", path, "", "accept-encoding: gzip"); res.Header.Get("content-encoding") != "gzip" {
				t.Errorf("%s is not compressed", path)
			}
		}
		for _, record := range []string{"access far", "access key", "waf waf", "limit local", "transform zip", "transform small", "route plain"} {
			wait.For(t, patience, record+" is applied", s.isApplied(t, record))
		}
		for record, feature := range map[string]string{
			"access token": "`jwt`", "limit global": "scope: global", "limit narrow": "`bandwidth`",
			"telemetry text": "access log",
		} {
			inStatus := strings.Contains(s.says(), record+": ")
			if s.isRejected(t, record, "requires Envoy 1.40")() != old || inStatus != old || strings.Contains(log.String(), feature) != old {
				t.Errorf("%s: traffic status %v\nproxy status %s\nlog %s", record, s.statusOf(t, record), s.says(), log)
			}
		}
		if got := s.Proxies()[0].GetVersion(); !strings.HasPrefix(got, version+".") || strings.Contains(s.says(), "access far") {
			t.Errorf("version %q says %s", got, s.says())
		}
		requireNoNacks(t, s)
	})
}

// A feature that an older Envoy lacks can leave its configuration as it was. The status of a proxy
// that is already connected follows the policy all the same.
func TestEnvoy_ReportsFeaturesAddedWhileConnected(t *testing.T) {
	t.Setenv("ENVOY_BIN", testxds.OlderEnvoy(t, "1.39"))
	r := newRegistry(t)
	r.Register(t, "web", runHandler(t, longText))
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	r.Gateway(t, &pb.GatewayListener{
		Name: "web", Address: "127.0.0.1", Port: uint32(freePort(t)), Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP,
	})
	s := start(t, r)
	runEnvoy(t, s.address)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-2", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	wait.For(t, patience, "both proxies have the route", func() bool { return s.statusOf(t, "route plain").GetApplied() == 2 })
	const onRoute = `target {kind: TARGET_KIND_ROUTE name: "plain"} `
	for _, tt := range []struct{ kind, policy, feature string }{
		{"limit", onRoute + globally + `rates {requests: 1` + hourly + `}`, "scope: global"},
		{"limit", onRoute + `bandwidth {download: 10000000}`, "`bandwidth`"},
		{"telemetry", `target {kind: TARGET_KIND_NAMESPACE} access_log {format: "combined"}`, "access log"},
		{"access", onRoute + fmt.Sprintf(`jwt {issuer: "https://id.example" jwks: %q}`, newIssuer(t, "https://id.example").keys()), "`jwt`"},
	} {
		in, record := &pb.Resource{}, tt.kind+" late"
		if err := prototext.Unmarshal(fmt.Appendf(nil, `%s {name: "late" %s}`, tt.kind, tt.policy), in); err != nil {
			t.Fatal(err)
		}
		r.Policy(t, in)
		wait.For(t, patience, "both proxies lack "+tt.feature, func() bool {
			x := s.statusOf(t, record)
			return x.GetApplied() == 0 && len(x.GetRejections()) == 2 && strings.Count(s.says(), record+": ") == 2
		})
		if !s.isRejected(t, record, tt.feature)() {
			t.Errorf("%s is not the reason in %v", tt.feature, s.statusOf(t, record))
		}
		r.Forget(t, tt.kind, "", "late")
		wait.For(t, patience, "no warning about "+tt.feature, func() bool { return s.isApplied(t, "route plain")() && strings.TrimSpace(s.says()) == "" })
	}
	requireNoNacks(t, s)
}
