package ir

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/naming"
)

// failer is the common part of *testing.T and *rapid.T.
type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// fixture is a registry that is written as records.
type fixture struct {
	t        failer
	view     *registry.View
	changes  registry.Changes
	revision uint64
	reach    *plan.Reach
}

func newFixture(t failer) *fixture {
	f := &fixture{t: t, view: registry.Empty("dc1")}
	f.put(record.Key{Kind: record.KindTenant, Name: "default"}, 1, &pb.Tenant{Name: "default"})
	f.put(record.Key{Kind: record.KindNamespace, Tenant: 1, Name: "default"}, 1, &pb.Namespace{Name: "default"})
	f.put(record.Key{Kind: record.KindNamespace, Tenant: 1, Name: "prod"}, 2, &pb.Namespace{Name: "prod"})
	return f
}

func (f *fixture) put(k record.Key, id uint64, m proto.Message) {
	value, err := proto.Marshal(m)
	if err != nil {
		f.t.Fatalf("marshal: %v", err)
	}
	f.commit(record.Event{Type: record.EventPut, Record: record.Record{Key: k, Value: value, Attributes: record.Attributes{Flags: id}}})
}

func (f *fixture) commit(events ...record.Event) {
	f.revision++
	for i := range events {
		rec := &events[i].Record
		rec.CreateRevision, rec.ModifyRevision, rec.Version = f.revision, f.revision, 1
	}
	var c registry.Changes
	f.view, c = f.view.Next([]record.Commit{{
		Position: record.Position{Shard: events[0].Record.Key.Shard, Revision: f.revision}, Events: events,
	}})
	f.changes.Merge(c)
}

// do applies a registry operation.
func (f *fixture) do(op record.Op, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatalf("write: %v", err)
	}
	var events []record.Event
	for _, o := range op.Txn.Then {
		switch o.Type {
		case record.TxnPut:
			events = append(events, record.Event{Type: record.EventPut, Record: record.Record{Key: o.Key, Value: o.Value}})
		case record.TxnDelete:
			events = append(events, record.Event{Type: record.EventDelete, Record: record.Record{Key: o.Key, Deleted: true}})
		}
	}
	f.commit(events...)
}

func (f *fixture) instance(namespace, service string, port uint32) {
	f.t.Helper()
	op, _, err := registry.RegisterOp(f.view, &pb.Instance{
		Namespace: namespace, Service: service, Id: fmt.Sprint(port), Address: "10.0.0.1", Port: port,
	}, registry.Write{})
	f.do(op, err)
}

func (f *fixture) leave(namespace, service string, port uint32) {
	f.t.Helper()
	op, err := registry.DeregisterOp(f.view, registry.ServiceOf("", namespace, service).Instance(fmt.Sprint(port)), registry.Write{})
	f.do(op, err)
}

func (f *fixture) define(s *pb.Service) {
	f.t.Helper()
	op, _, err := registry.PutServiceOp(f.view, s, 0, registry.Write{})
	f.do(op, err)
}

func (f *fixture) route(r *pb.Route) {
	f.t.Helper()
	op, _, err := registry.PutRouteOp(f.view, r, 0, registry.Write{})
	f.do(op, err)
}

// follower keeps the hosts and clusters of one role and namespace as the changes say.
type follower struct {
	role      Role
	namespace string
	hosts     map[string]Host
	members   map[string]bool
}

// follow applies a change.
func (w *follower) follow(m *Mesh, d Diff) {
	for _, c := range d.Hosts {
		if c.Namespace != w.namespace {
			continue
		}
		for _, name := range m.Affected(w.role, c) {
			if h, ok := m.Host(w.role, w.namespace, name); ok {
				w.hosts[name] = h
			} else {
				delete(w.hosts, name)
			}
		}
		for _, name := range c.Clusters {
			if w.members[name] = m.IsMember(w.role, w.namespace, name); !w.members[name] {
				delete(w.members, name)
			}
		}
	}
}

// step updates a mesh to the view, then plans its queued services in parts.
func (f *fixture) step(m *Mesh) Diff {
	d := f.stepOnly(m)
	for m.HasQueued() {
		part := m.PlanQueued(f.view, 7)
		d.Endpoints, d.Planned = append(d.Endpoints, part.Endpoints...), d.Planned+part.Planned
		if part.Planned > 7 || part.Planned == 0 {
			f.t.Fatalf("a part of 7 services planned %d", part.Planned)
		}
	}
	return d
}

func (f *fixture) stepOnly(m *Mesh) Diff {
	c := f.changes
	f.changes = registry.Changes{}
	return m.Step(f.view, f.reach, c)
}

func (f *fixture) built() *Mesh {
	m := New("default", "dc1")
	f.changes = registry.Changes{}
	m.Step(f.view, f.reach, registry.Changes{All: true})
	return m
}

// hostsOf returns the hosts of a role, sorted by name.
func hostsOf(m *Mesh, role Role, namespace string) []Host {
	var all []Host
	for _, name := range m.Affected(role, m.Everything(namespace)) {
		if h, ok := m.Host(role, namespace, name); ok {
			all = append(all, h)
		}
	}
	return all
}

// text formats hosts, one route per line, sorted by domain.
func text(hosts []Host) string {
	routes := map[string]string{}
	for _, h := range hosts {
		for _, name := range h.Domains {
			if routes[name] != "" {
				return name + " twice"
			}
			for _, r := range h.Routes {
				cluster := r.Cluster
				for _, b := range r.Backends {
					cluster += fmt.Sprint(b.Cluster, "!", b.Target, b.Protocol, "*", b.Weight, " ")
				}
				if cluster == "" {
					cluster = "!" + r.Target
				}
				if f := r.Policies.Fault; f != nil {
					cluster += fmt.Sprint(" fails with ", f.GetStatus())
				}
				routes[name] += fmt.Sprintf("%s%s %s\n", name, r.Prefix, cluster)
			}
		}
	}
	all := ""
	for _, name := range slices.Sorted(maps.Keys(routes)) {
		all += routes[name]
	}
	return all
}

func TestName(t *testing.T) {
	tests := []struct{ service, namespace, port, name string }{
		{"web", "default", "", "web"},
		{"web", "prod", "", "web.prod"},
		{"web", "default", "admin", "web.default.admin"},
		{"web", "prod", "admin", "web.prod.admin"},
	}
	for _, tt := range tests {
		if got := naming.Name(tt.service, tt.namespace, tt.port); got != tt.name {
			t.Errorf("Name(%v) = %q", tt, got)
		}
		service, namespace, port, ok := naming.ParseName(tt.name)
		if !ok || service != tt.service || namespace != tt.namespace || port != tt.port {
			t.Errorf("ParseName(%q) = %q %q %q %v", tt.name, service, namespace, port, ok)
		}
	}
	for _, name := range []string{"", ".", "web.", ".prod", "web.default", "web.prod.", "web.prod.admin.more", "web..admin"} {
		if _, _, _, ok := naming.ParseName(name); ok {
			t.Errorf("ParseName takes %q", name)
		}
	}
}

func TestTable_LongestPrefixFirstAndTheFirstByNameWins(t *testing.T) {
	f := newFixture(t)
	f.instance("", "web", 80)
	f.instance("", "api", 80)
	f.route(&pb.Route{Name: "b", Hosts: []string{"Shop.Example", "*"}, Prefix: "/", Service: "web"})
	f.route(&pb.Route{Name: "a", Hosts: []string{"shop.example"}, Prefix: "/api/v1", Service: "api"})
	f.route(&pb.Route{Name: "c", Hosts: []string{"shop.example"}, Prefix: "/api/v1", Service: "web"})
	f.route(&pb.Route{Name: "d", Hosts: []string{"shop.example"}, Prefix: "/api", Service: "nobody"})
	f.route(&pb.Route{Name: "e", Hosts: []string{"shop.example"}, Prefix: "/x", Service: "web", Port: "nosuch"})
	m := f.built()
	got := hostsOf(m, RoleEdge, "default")
	want := "*/ web\nshop.example/api/v1 api\nshop.example/api !nobody\nshop.example/x !web.default.nosuch\nshop.example/ web\n"
	if text(got) != want {
		t.Errorf("got:\n%swant:\n%s", text(got), want)
	}
	if got := m.Members(RoleEdge, "default"); !slices.Equal(got, []string{"api", "web"}) {
		t.Errorf("clusters %v", got)
	}
}

func TestTable_ASidecarAlsoReachesServicesByName(t *testing.T) {
	f := newFixture(t)
	f.instance("prod", "web", 80)
	f.instance("prod", "api", 80)
	f.instance("", "web", 81)
	f.define(&pb.Service{Namespace: "prod", Name: "api", Ports: []*pb.Port{{Name: "admin", Port: 8080, Protocol: pb.Protocol_PROTOCOL_GRPC}}})
	f.route(&pb.Route{Namespace: "prod", Name: "r", Hosts: []string{"web.prod"}, Prefix: "/", Service: "api"})
	m := f.built()
	want := "api/ api.prod\napi.prod/ api.prod\napi.prod.admin/ api.prod.admin\nweb/ web.prod\nweb.prod/ api.prod\n"
	if got := text(hostsOf(m, RoleSidecar, "prod")); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
	if got := text(hostsOf(m, RoleSidecar, "default")); got != "web/ web\nweb.default/ web\n" {
		t.Errorf("in default:\n%s", got)
	}
	if got := m.Members(RoleSidecar, "prod"); !slices.Equal(got, []string{"api.prod", "api.prod.admin", "web.prod"}) {
		t.Errorf("a sidecar's clusters: %v", got)
	}
	if got := m.Members(RoleEdge, "prod"); !slices.Equal(got, []string{"api.prod"}) {
		t.Errorf("an edge's clusters: %v", got)
	}
	if got := m.Members(RoleEdge, "nowhere"); got != nil {
		t.Errorf("clusters of a namespace that does not exist: %v", got)
	}
}

func TestStep_TouchesOnlyWhatChanged(t *testing.T) {
	f := newFixture(t)
	f.instance("", "web", 80)
	f.instance("", "api", 80)
	f.route(&pb.Route{Name: "shop", Hosts: []string{"shop.example"}, Service: "web"})
	m := f.built()
	steps := []struct {
		what string
		do   func()
		want Diff
	}{
		{"another instance", func() { f.instance("", "web", 81) }, Diff{Endpoints: []string{"web"}}},
		{"another service", func() { f.instance("", "new", 80) }, Diff{
			Clusters: []string{"new"}, Endpoints: []string{"new"}, Hosts: []HostsChange{{Namespace: "default"}},
		}},
		{"another protocol", func() { f.define(&pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC}) }, Diff{
			Clusters: []string{"web"}, Endpoints: []string{"web"}, Hosts: []HostsChange{{Namespace: "default"}},
		}},
		{"the last instance leaves", func() { f.leave("", "new", 80) }, Diff{
			Clusters: []string{"new"}, Endpoints: []string{"new"}, Hosts: []HostsChange{{Namespace: "default"}},
		}},
		{"a route", func() { f.route(&pb.Route{Name: "api", Hosts: []string{"api.example"}, Service: "api"}) }, Diff{
			Hosts: []HostsChange{{Namespace: "default"}},
		}},
		{"the same route again", func() { f.route(&pb.Route{Name: "api", Hosts: []string{"api.example"}, Service: "api"}) }, Diff{}},
		{"another namespace", func() { f.instance("prod", "web", 80) }, Diff{
			Clusters: []string{"web.prod"}, Endpoints: []string{"web.prod"}, Hosts: []HostsChange{{Namespace: "prod"}},
		}},
		{"nothing", func() {}, Diff{}},
	}
	for _, s := range steps {
		s.do()
		if got := f.step(m); !slices.Equal(got.Clusters, s.want.Clusters) || !slices.Equal(got.Endpoints, s.want.Endpoints) ||
			!slices.EqualFunc(got.Hosts, s.want.Hosts, func(a, b HostsChange) bool { return a.Namespace == b.Namespace }) || got.Empty() != s.want.Empty() {
			t.Errorf("%s: %+v, want %+v", s.what, got, s.want)
		}
	}
}

func TestStep_UnhealthyEndpointsAreNamed(t *testing.T) {
	f := newFixture(t)
	op, _, err := registry.RegisterOp(f.view, &pb.Instance{
		Service: "web", Id: "1", Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}},
	}, registry.Write{})
	f.do(op, err)
	e := f.built().Endpoints("web")
	if len(e.Tiers) != 0 || len(e.Unhealthy) != 1 || e.Unhealthy[0].Addr.String() != "10.0.0.1:80" {
		t.Errorf("an instance that was never checked: %+v", e)
	}
}

// Stepping through changes gives the same result as building from the last view.
func TestStep_EqualsBuilding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := newFixture(t)
		m := f.built()
		present, routes := map[string]bool{}, map[string]bool{}
		var followers []*follower
		for _, namespace := range []string{"default", "prod"} {
			for _, role := range []Role{RoleEdge, RoleSidecar, RoleGRPC} {
				followers = append(followers, &follower{role: role, namespace: namespace, hosts: map[string]Host{}, members: map[string]bool{}})
			}
		}
		follow := func(d Diff) {
			for _, w := range followers {
				w.follow(m, d)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"instance": func(t *rapid.T) {
				ns := rapid.SampledFrom([]string{"default", "prod"}).Draw(t, "namespace")
				service, port := fmt.Sprintf("s%d", rapid.IntRange(0, 3).Draw(t, "service")), uint32(rapid.IntRange(1, 2).Draw(t, "port"))
				id := fmt.Sprint(ns, service, port)
				if present[id] {
					f.leave(ns, service, port)
				} else {
					f.instance(ns, service, port)
				}
				present[id] = !present[id]
			},
			"import": func(t *rapid.T) {
				k := record.Key{
					Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance,
					Scope: uint32(rapid.IntRange(2, 3).Draw(t, "alias")),
					Name:  registry.InstanceName(fmt.Sprintf("s%d", rapid.IntRange(0, 3).Draw(t, "service")), "1"),
				}
				if rapid.Bool().Draw(t, "gone") {
					f.commit(record.Event{Type: record.EventDelete, Record: record.Record{Key: k, Deleted: true}})
					return
				}
				f.put(k, 0, &pb.Instance{Address: fmt.Sprintf("10.0.0.%d", k.Scope), Port: 80, Draining: rapid.Bool().Draw(t, "draining")})
			},
			"region": func(t *rapid.T) {
				alias := byte(rapid.IntRange(2, 3).Draw(t, "alias"))
				f.put(registry.RegionRecordKey([16]byte{alias}), uint64(alias), &pb.Region{
					Name: rapid.SampledFrom([]string{"dc2", "dc3", "dc4"}).Draw(t, "name"),
				})
			},
			"define": func(t *rapid.T) {
				f.define(&pb.Service{
					Name:     fmt.Sprintf("s%d", rapid.IntRange(0, 3).Draw(t, "service")),
					Protocol: pb.Protocol(rapid.IntRange(0, 4).Draw(t, "protocol")),
					Ports:    []*pb.Port{{Name: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "port"), Port: 8080}},
				})
			},
			"route": func(t *rapid.T) {
				name := fmt.Sprintf("r%d", rapid.IntRange(0, 3).Draw(t, "route"))
				if routes[name] && rapid.Bool().Draw(t, "delete") {
					op, err := registry.DeleteResourceOp(f.view, registry.RefTo(record.KindRoute, "", "", name), 0, registry.Write{})
					f.do(op, err)
					routes[name] = false
					return
				}
				routes[name] = true
				f.route(&pb.Route{
					Name: name,
					Hosts: rapid.SliceOfNDistinct(rapid.SampledFrom([]string{
						"*", "*.example", "*.x.example", "x.example", "a.x.example", "s0", "s1.default", "s2.default.a",
					}), 1, 3, rapid.ID).Draw(t, "hosts"),
					Prefix:  rapid.SampledFrom([]string{"/", "/a"}).Draw(t, "prefix"),
					Service: fmt.Sprintf("s%d", rapid.IntRange(0, 3).Draw(t, "target")),
				})
			},
			"split": func(t *rapid.T) {
				r := &pb.Route{
					Namespace: rapid.SampledFrom([]string{"default", "prod"}).Draw(t, "of"),
					Name:      fmt.Sprintf("r%d", rapid.IntRange(0, 3).Draw(t, "route")), Hosts: []string{"x.example"},
				}
				for n := range rapid.IntRange(1, 2).Draw(t, "backends") {
					r.Backends = append(r.Backends, &pb.Backend{
						Service: fmt.Sprintf("s%d", n), Namespace: rapid.SampledFrom([]string{"", "default", "prod"}).Draw(t, "namespace"),
						Region: rapid.SampledFrom([]string{"", "dc1", "dc2", "dc3"}).Draw(t, "in"),
					})
				}
				routes[r.GetName()] = routes[r.GetName()] || r.GetNamespace() == "default"
				f.route(r)
			},
			"fault": func(t *rapid.T) {
				target := rapid.SampledFrom([]*pb.Target{
					{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE},
					{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "s0"},
					{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "s1"},
					{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "r0"},
					{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "r1"},
				}).Draw(t, "for")
				op, _, err := registry.PutResourceOp(f.view, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
					Name: fmt.Sprint("f", int(target.GetKind()), target.GetName()), Target: target,
					Status: uint32(rapid.IntRange(500, 502).Draw(t, "status")), Until: timestamppb.New(time.Unix(1e10, 0)),
				}}}, registry.Condition{}, registry.Write{})
				f.do(op, err)
			},
			"reach": func(t *rapid.T) {
				f.reach = reachOf(rapid.IntRange(-1, 2).Draw(t, "cost"), rapid.IntRange(-1, 2).Draw(t, "cost"))
				if alias := rapid.IntRange(1, 3).Draw(t, "away"); alias > 1 {
					f.reach = away(f.reach, byte(alias))
				}
				f.reach.Island = rapid.Bool().Draw(t, "island")
			},
			"step": func(t *rapid.T) {
				if follow(f.stepOnly(m)); rapid.Bool().Draw(t, "a part") {
					follow(m.PlanQueued(f.view, 1))
				}
			},
		})
		follow(f.stepOnly(m))
		for m.HasQueued() {
			follow(m.PlanQueued(f.view, 7))
		}
		fresh := f.built()
		if !reflect.DeepEqual(m.clusters, fresh.clusters) || !reflect.DeepEqual(m.endpoints, fresh.endpoints) {
			t.Fatalf("clusters or endpoints differ:\n%v\n%v", m.clusters, fresh.clusters)
		}
		for _, w := range followers {
			want := hostsOf(fresh, w.role, w.namespace)
			if got := slices.Collect(maps.Values(w.hosts)); text(got) != text(want) || len(got) != len(want) {
				t.Fatalf("%s of %s has\n%swant\n%s", w.role, w.namespace, text(got), text(want))
			}
			if got := slices.Sorted(maps.Keys(w.members)); !slices.Equal(got, fresh.Members(w.role, w.namespace)) {
				t.Fatalf("%s of %s covers %v, want %v", w.role, w.namespace, got, fresh.Members(w.role, w.namespace))
			}
		}
	})
}
