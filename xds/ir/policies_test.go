package ir

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/merging"
)

// The policy of a more special target wins field by field, lists whole and headers by name, but for what is locked. An empty part takes that of the
// general policy away.
func TestOverride(t *testing.T) {
	const general = `{"cors": {"origins": ["a", "b"], "credentials": true}, "compress": {"with": ["COMPRESSION_GZIP"]}, "lua": "x", "request": {"headers": {"set": {"a": "1"}}}, "locked": ["lua"]}`
	for _, tt := range []struct{ special, want string }{
		{`{"cors": {"origins": ["c"]}}`, `{"cors": {"origins": ["c"], "credentials": true}, "compress": {"with": ["COMPRESSION_GZIP"]}, "lua": "x", "request": {"headers": {"set": {"a": "1"}}}, "locked": ["lua"]}`},
		{`{"cors": {}, "compress": {}, "lua": "y", "request": {"headers": {"set": {"b": "2"}}}}`, `{"cors": {}, "compress": {}, "lua": "x", "request": {"headers": {"set": {"a": "1", "b": "2"}}}, "locked": ["lua"]}`},
	} {
		var got, special, want pb.Transform
		for text, m := range map[string]*pb.Transform{general: &got, tt.special: &special, tt.want: &want} {
			if err := protojson.Unmarshal([]byte(text), m); err != nil {
				t.Fatal(err)
			}
		}
		merging.Override(got.ProtoReflect(), special.ProtoReflect(), got.GetLocked())
		if !proto.Equal(&got, &want) {
			t.Errorf("%s gives %v", tt.special, &got)
		}
	}
}

// What explain shows agrees: an empty part leaves nothing of that of the general policy.
func TestSettings_AnEmptyPart(t *testing.T) {
	f := newFixture(t)
	put := func(m *pb.Transform) {
		op, _, err := registry.PutResourceOp(f.view, &pb.Resource{Value: &pb.Resource_Transform{Transform: m}}, registry.Condition{}, registry.Write{})
		f.do(op, err)
	}
	put(&pb.Transform{
		Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE},
		Cors: &pb.Cors{Origins: []string{"*"}}, Compress: &pb.Compress{With: []pb.Compression{pb.Compression_COMPRESSION_GZIP}},
	})
	put(&pb.Transform{Name: "shop", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "shop"}, Cors: &pb.Cors{}})
	got := ""
	for _, s := range Settings(f.view, time.Time{}, TargetsOf(registry.NamespaceOf("", ""), &pb.Route{Name: "shop"})) {
		got += s.Field + "=" + s.Value + " "
	}
	if got != "compress.with=gzip cors={} " {
		t.Errorf("the settings are %s", got)
	}
}

// A policy for the tenant holds in all of its namespaces, under what they say themselves, and its end is seen there too.
func TestPolicies_OfATenant(t *testing.T) {
	f, ends := newFixture(t), time.Now().Add(time.Hour)
	f.instance("prod", "web", 80)
	f.route(&pb.Route{Name: "shop", Namespace: "prod", Hosts: []string{"shop.example"}, Service: "web"})
	m := New("default", "dc1")
	m.Advance(f.view, time.Now())
	m.Step(f.view, nil, registry.Changes{All: true})
	f.changes = registry.Changes{}
	put := func(in string, k pb.TargetKind, delay time.Duration) error {
		op, _, err := registry.PutResourceOp(f.view, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
			Name: "drill", Namespace: in, Target: &pb.Target{Kind: k}, Percent: proto.Float64(10), Delay: durationpb.New(delay), Until: timestamppb.New(ends),
		}}}, registry.Condition{}, registry.Write{})
		if err == nil {
			f.do(op, nil)
		}
		return err
	}
	seen := func(want time.Duration) {
		t.Helper()
		m.Step(f.view, nil, f.changes)
		f.changes = registry.Changes{}
		h, _ := m.Host(RoleEdge, "prod", "shop.example")
		c, _ := m.Cluster("web.prod")
		for _, got := range []Policies{h.Routes[0].Policies, c.Policies} {
			if d := got.Fault.GetDelay().AsDuration(); d != want {
				t.Errorf("the delay is %s, not %s", d, want)
			}
		}
	}
	if err := put("prod", pb.TargetKind_TARGET_KIND_TENANT, time.Second); err == nil || !strings.Contains(err.Error(), `must be in namespace "default"`) {
		t.Errorf("a policy for the tenant in another namespace: %v", err)
	}
	if err := put("", pb.TargetKind_TARGET_KIND_TENANT, time.Second); err != nil {
		t.Fatal(err)
	}
	seen(time.Second)
	if err := put("prod", pb.TargetKind_TARGET_KIND_NAMESPACE, 2*time.Second); err != nil {
		t.Fatal(err)
	}
	seen(2 * time.Second)
	f.changes = m.Advance(f.view, ends)
	seen(0)
}

// The service of ext_proc is in the namespace of the policy that names it, whatever a more special policy says besides.
func TestPolicies_ExtProcOfAWiderOne(t *testing.T) {
	f := newFixture(t)
	f.instance("", "guard", 80)
	f.route(&pb.Route{Name: "shop", Namespace: "prod", Hosts: []string{"shop.example"}, Service: "web"})
	for _, p := range []*pb.Transform{
		{Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, ExtProc: &pb.ExtProc{Service: "guard"}},
		{Name: "prod", Namespace: "prod", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Lua: "function envoy_on_request(h) end"},
	} {
		op, _, err := registry.PutResourceOp(f.view, &pb.Resource{Value: &pb.Resource_Transform{Transform: p}}, registry.Condition{}, registry.Write{})
		f.do(op, err)
	}
	h, _ := f.built().Host(RoleEdge, "prod", "shop.example")
	if got := h.Routes[0].Filters; len(got) != 1 || got[0].Cluster != "guard" || ExtProcCluster(h.Routes[0].Policies.Transform) != "guard" {
		t.Errorf("the service is %+v", got)
	}
}

// A gateway of another tenant: its policy is not bound by what that tenant says for all of its requests, and what it locks nothing of the tenant
// changes, not even a part of it. Scripts of the tenant run only if the gateway says so.
func TestHostBy_AnotherTenant(t *testing.T) {
	f := newFixture(t)
	f.put(record.Key{Kind: record.KindTenant, Name: "acme"}, 2, &pb.Tenant{Name: "acme"})
	f.put(record.Key{Kind: record.KindNamespace, Tenant: 2, Name: "default"}, 1, &pb.Namespace{Name: "default"})
	put := func(p *pb.Transform) {
		op, _, err := registry.PutResourceOp(f.view, &pb.Resource{Value: &pb.Resource_Transform{Transform: p}}, registry.Condition{}, registry.Write{})
		f.do(op, err)
	}
	const script = "function envoy_on_request(h) end"
	change := func(value string) *pb.MessageChange {
		return &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"x-by": value}}}
	}
	f.route(&pb.Route{Tenant: "acme", Name: "shop", Hosts: []string{"shop.example"}, Service: "web"})
	put(&pb.Transform{
		Name: "all", Tenant: "acme", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, Locked: []string{"request"}, Request: change("acme"),
		ExtProc: &pb.ExtProc{Service: "own", OnError: pb.OnError_ON_ERROR_ALLOW},
	})
	gateway := registry.NamespaceOf("", "").Target(pb.TargetKind_TARGET_KIND_GATEWAY, "edge")
	put(&pb.Transform{
		Name: "edge", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, Request: change("edge"), Locked: []string{"ext_proc"},
		ExtProc: &pb.ExtProc{Service: "guard"},
	})
	put(&pb.Transform{
		Name: "shop", Tenant: "acme", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "shop"}, Request: change("shop"),
		ExtProc: &pb.ExtProc{Service: "own", OnError: pb.OnError_ON_ERROR_ALLOW},
	})
	m := New("acme", "dc1")
	m.Step(f.view, nil, registry.Changes{All: true})
	route := func(scripts bool) Route {
		h, ok := m.HostBy(f.view, gateway, "default", "shop.example", true, scripts)
		if !ok || len(h.Routes) != 1 {
			t.Fatalf("the host is %+v", h)
		}
		return h.Routes[0]
	}
	got := route(false).Policies.Transform
	if by := got.GetRequest().GetHeaders().GetSet()["x-by"]; by != "edge" {
		t.Errorf("headers are those of %s", by)
	}
	if x := got.GetExtProc(); x.GetService() != "guard" || x.GetOnError() != 0 || ExtProcCluster(got) != "guard" || route(false).Policies.ExtProc != "guard" {
		t.Errorf("requests are looked at by %v", x)
	}
	said := ""
	for _, s := range Settings(f.view, time.Time{}, TargetsOf(registry.NamespaceOf("acme", ""), &pb.Route{Name: "shop"}, gateway)) {
		said += s.Field + "=" + s.Value + " "
	}
	if said != "request.headers.set=x-by=edge ext_proc.service=guard " {
		t.Errorf("explained as %s", said)
	}
	put(&pb.Transform{Name: "shop", Tenant: "acme", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "shop"}, Lua: script})
	if r := route(false); r.Rule.GetAnswer().GetStatus() != 503 || r.Policies != (Policies{}) {
		t.Errorf("with a script: %+v", r)
	}
	if r := route(true); r.Rule.GetAnswer() != nil || r.Policies.Transform.GetLua() != script {
		t.Errorf("with a script that may run: %+v", r)
	}
}
