package ir

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/workload"
)

const (
	allow = pb.IntentionAction_INTENTION_ACTION_ALLOW
	deny  = pb.IntentionAction_INTENTION_ACTION_DENY
)

func (f *fixture) resource(r *pb.Resource) {
	op, _, err := registry.PutResourceOp(f.view, r, registry.Condition{}, registry.Write{})
	f.do(op, err)
}

// intend replaces the intention of the service db.
func (f *fixture) intend(namespace, source string, action pb.IntentionAction) {
	f.resource(&pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{Namespace: namespace, Name: "i", Source: source, Destination: "db", Action: action}}})
}

// identified returns the mesh for clients with a workload identity.
func (f *fixture) identified() *Mesh {
	m := New("default", "dc1", "sc")
	m.SetTrust(&workload.Trust{})
	m.Step(f.view, f.reach, registry.Changes{All: true})
	return m
}

func TestForeign_IntentionsDecideWhoHasTheHost(t *testing.T) {
	const hosts = "db.prod/ db.prod\ndb.prod.admin/ db.prod.admin\ndb.service.prod.ns.global.sc/ db.prod\ndb.service.prod.ns.sc/ db.prod\n"
	for _, tt := range []struct {
		source string
		action pb.IntentionAction
		want   string
	}{
		{"default/web", allow, hosts},
		{"default/web", deny, hosts},
		{"default/default/*", allow, hosts},
		{"*", allow, hosts},
		{"*", deny, ""},
		{"web", allow, ""},
		{"other/web", allow, ""},
		{"acme/default/web", allow, ""},
		{"default/gateway:edge", allow, ""},
	} {
		f := newFixture(t)
		f.define(&pb.Service{Namespace: "prod", Name: "db", Ports: []*pb.Port{{Name: "admin", Port: 81}}})
		f.instance("prod", "cache", 80)
		f.intend("prod", tt.source, tt.action)
		m := f.identified()
		if got := text(hostsOf(m, RoleSidecar, "default")); got != tt.want || m.IsMember(RoleSidecar, "default", "db.prod") != (tt.want != "") {
			t.Errorf("%v from %s: got:\n%swant:\n%s", tt.action, tt.source, got, tt.want)
		}
		if len(hostsOf(m, RoleEdge, "default"))+len(m.Members(RoleEdge, "default"))+len(m.Members(RoleGRPC, "default"))+len(f.built().Members(RoleSidecar, "default")) > 0 {
			t.Errorf("%v from %s: a client other than a sidecar with an identity gets the service", tt.action, tt.source)
		}
	}
}

func TestForeign_IntentionsAreReadWhenASecondNamespaceIsCreated(t *testing.T) {
	for _, source := range []string{"late/web", "*"} {
		f := &fixture{t: t, view: registry.Empty("dc1")}
		f.put(record.Key{Kind: record.KindTenant, Name: "default"}, 1, &pb.Tenant{Name: "default"})
		f.put(record.Key{Kind: record.KindNamespace, Tenant: 1, Name: "default"}, 1, &pb.Namespace{Name: "default"})
		f.instance("", "db", 80)
		f.intend("", source, allow)
		m := f.identified()
		if len(m.offers) > 0 {
			t.Errorf("%s: a single namespace has the offers %v", source, m.offers)
		}
		f.changes = registry.Changes{}
		f.put(record.Key{Kind: record.KindNamespace, Tenant: 1, Name: "late"}, 2, &pb.Namespace{Name: "late"})
		f.step(m)
		if got, want := text(hostsOf(m, RoleSidecar, "late")), text(hostsOf(f.identified(), RoleSidecar, "late")); got == "" || got != want {
			t.Errorf("%s: got:\n%swant:\n%s", source, got, want)
		}
	}
}

func TestForeign_ADenyOpensNoPathToAnInstanceWithoutASidecar(t *testing.T) {
	f := newFixture(t)
	f.define(&pb.Service{Namespace: "prod", Name: "db"})
	f.intend("prod", "default/web", deny)
	m := f.identified()
	for n, change := range []func(){func() { f.instance("prod", "db", 80) }, func() { f.leave("prod", "db", 80) }} {
		f.changes = registry.Changes{}
		change()
		f.step(m)
		if got, want := m.IsMember(RoleSidecar, "default", "db.prod"), n == 1; got != want {
			t.Errorf("after change %d, the caller has the cluster: %v, want %v", n, got, want)
		}
	}
}

func TestForeign_OwnHostsTakePrecedence(t *testing.T) {
	f := newFixture(t)
	f.instance("", "db", 80)
	f.instance("prod", "db", 80)
	f.intend("", "prod/*", allow)
	f.route(&pb.Route{Namespace: "prod", Name: "r", Hosts: []string{"db.default"}, Prefix: "/own", Service: "db"})
	m := f.identified()
	got := slices.DeleteFunc(hostsOf(m, RoleSidecar, "prod"), func(h Host) bool { return h.Name == "service:db.prod" })
	const want = "db.default/own db.prod\ndb.default/ db\ndb.service.default.ns.global.sc/ db\ndb.service.default.ns.sc/ db\ndb.service.global.sc/ db\ndb.service.sc/ db\n"
	if text(got) != want {
		t.Errorf("got:\n%swant:\n%s", text(got), want)
	}
	f.changes = registry.Changes{}
	f.instance("", "db", 81)
	if d := f.step(m); len(d.Hosts) > 0 {
		t.Errorf("another instance changed hosts: %v", d.Hosts)
	}
}

// A sidecar that follows the changes has the same hosts and clusters as one that connects later.
func TestForeign_StepsEqualARebuild(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFixture(t)
		m, namespaces := f.identified(), []string{"default", "prod"}
		var followers []*follower
		for _, name := range []string{"default", "prod", "late"} {
			followers = append(followers, &follower{role: RoleSidecar, namespace: name, hosts: map[string]Host{}, members: map[string]bool{}})
		}
		for range 12 {
			in, service := rapid.SampledFrom(namespaces).Draw(t, "namespace"), rapid.SampledFrom([]string{"db", "proc"}).Draw(t, "service")
			target := rapid.SampledFrom([]*pb.Target{{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, {Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "db"}}).Draw(t, "target")
			switch rapid.IntRange(0, 6).Draw(t, "change") {
			case 0:
				f.instance(in, service, 80)
			case 1:
				if _, ok := f.view.Service(registry.ServiceOf("", in, service)); ok {
					f.leave(in, service, 80)
				}
			case 2, 3:
				f.intend(in, rapid.SampledFrom([]string{"*", "web", "prod/web", "default/*", "late/*"}).Draw(t, "source"), allow)
			case 4:
				f.route(&pb.Route{Namespace: in, Name: "r", Hosts: []string{"db." + rapid.SampledFrom(namespaces).Draw(t, "host")}, Prefix: "/r", Service: service})
			case 5:
				f.resource(&pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{Namespace: in, Name: "t", Target: target, ExtProc: &pb.ExtProc{Service: "proc"}}}})
			case 6:
				if len(namespaces) == 2 {
					f.put(record.Key{Kind: record.KindNamespace, Tenant: 1, Name: "late"}, 3, &pb.Namespace{Name: "late"})
					namespaces = append(namespaces, "late")
				}
			}
			d, rebuilt := f.step(m), f.identified()
			for _, w := range followers {
				w.follow(m, d)
				want := hostsOf(rebuilt, RoleSidecar, w.namespace)
				if len(want) != len(w.hosts) || slices.ContainsFunc(want, func(h Host) bool {
					return !slices.Equal(h.Domains, w.hosts[h.Name].Domains) || !slices.EqualFunc(h.Routes, w.hosts[h.Name].Routes, Route.Same)
				}) {
					t.Fatalf("hosts of %s: got %v, want %v", w.namespace, w.hosts, want)
				}
				if got, want := slices.Sorted(maps.Keys(w.members)), rebuilt.Members(RoleSidecar, w.namespace); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("clusters of %s: got %v, want %v", w.namespace, got, want)
				}
			}
		}
	})
}

func TestProxylessInstancesMakeAServiceGRPC(t *testing.T) {
	f := newFixture(t)
	register := func(id string) (record.Op, error) {
		op, _, err := registry.RegisterOp(f.view, &pb.Instance{Service: "db", Id: id, Address: "10.0.0.1", Port: 90, Proxyless: true}, registry.Write{})
		return op, err
	}
	expect := func(want pb.Protocol) {
		t.Helper()
		if c, _ := f.built().Cluster("db"); c.Protocol != want {
			t.Fatalf("got %v, want %v", c.Protocol, want)
		}
	}
	f.instance("", "db", 80)
	f.do(register("90"))
	f.instance("", "db", 81)
	expect(pb.Protocol_PROTOCOL_GRPC)
	f.leave("", "db", 90)
	expect(pb.Protocol_PROTOCOL_HTTP)
	f.do(register("90"))
	for protocol, fits := range map[pb.Protocol]bool{pb.Protocol_PROTOCOL_HTTP: false, pb.Protocol_PROTOCOL_TCP: false, pb.Protocol_PROTOCOL_HTTP2: true, pb.Protocol_PROTOCOL_GRPC: true} {
		definition := &pb.Service{Name: "db", Protocol: protocol}
		f.define(definition)
		expect(protocol)
		f.do(register("90"))
		_, err := register("91")
		if warnings := registry.ProxylessWarnings(f.view, definition); (err == nil) != fits || (warnings == nil) != fits {
			t.Errorf("%v: error %v, warnings %q", protocol, err, warnings)
		}
	}
}
