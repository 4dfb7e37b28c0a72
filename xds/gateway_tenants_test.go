package xds

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// state lists what the clients of a gateway may have, with versions.
func (g *gateway) state() string {
	var all []string
	for _, t := range []resources.Type{cds, vhs, lds} {
		for _, e := range g.wildcards[t].members {
			all = append(all, fmt.Sprintf("%s %s %x", t, e.name, e.res.version))
			if t == cds {
				endpoints := g.tenant.tables[eds].entries[e.name]
				all = append(all, fmt.Sprintf("endpoint %s %x", e.name, endpoints.res.version))
			}
		}
	}
	return strings.Join(all, "\n")
}

// However routes, services, policies and the gateway change, its clients have what they would get if they came now.
func TestGateway_FollowsEverything(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRegistry(t)
		r.Tenants(t)
		r.Serve(t, 80)
		b := newBench(t, r)
		b.connectGateway("edge")
		places := [][2]string{{"default", "default"}, {"default", "blog"}, {"acme", "default"}, {"beta", "default"}}
		hosts := []string{"*", "*.example", "a.example", "*.a.example", "b.a.example", "c.example"}
		steps := rapid.IntRange(1, 25).Draw(t, "steps")
		for range steps {
			at := rapid.SampledFrom(places).Draw(t, "place")
			service := rapid.SampledFrom([]string{"web", "api"}).Draw(t, "service")
			some := rapid.SliceOfNDistinct(rapid.SampledFrom(hosts), 1, 3, rapid.ID[string]).Draw(t, "hosts")
			switch rapid.IntRange(0, 6).Draw(t, "what") {
			case 0, 1:
				name := rapid.SampledFrom([]string{"r1", "r2"}).Draw(t, "name")
				r.Routing(t, name, &pb.Route{
					Tenant: at[0], Namespace: at[1], Hosts: some, Service: service, Prefix: rapid.SampledFrom([]string{"/", "/a"}).Draw(t,
						"prefix"),
				})
			case 2:
				r.Register(t, service, rapid.IntRange(1, 3).Draw(t, "port"), func(i *pb.Instance) { i.Tenant, i.Namespace = at[0], at[1] })
			case 3:
				if _, ok := r.View().Instance(registry.ServiceOf(at[0], at[1], service).Instance("1")); ok {
					op, err := registry.DeregisterOp(r.View(), registry.ServiceOf(at[0], at[1], service).Instance("1"), registry.Write{})
					r.Write(t, op, err)
				}
			case 4:
				kind := rapid.SampledFrom([]pb.TargetKind{pb.TargetKind_TARGET_KIND_NAMESPACE, pb.TargetKind_TARGET_KIND_SERVICE, pb.TargetKind_TARGET_KIND_GATEWAY}).Draw(t, "target")
				p := &pb.Transform{
					Name: fmt.Sprintf("p%d", kind), Tenant: at[0], Namespace: at[1], Target: &pb.Target{Kind: kind},
					Lua: fmt.Sprintf("function envoy_on_request(h) return %d end", rapid.IntRange(0, 2).Draw(t, "script")),
				}
				if kind != pb.TargetKind_TARGET_KIND_NAMESPACE {
					p.Target.Name = map[bool]string{true: "web", false: "edge"}[kind == pb.TargetKind_TARGET_KIND_SERVICE]
				}
				r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: p}})
			case 5:
				r.Serve(t, 80, &pb.ServedHosts{Tenant: at[0], Namespace: at[1], Hosts: some, Scripts: rapid.Bool().Draw(t, "scripts")})
			case 6:
				for p := range r.View().TrafficPolicies(record.KindTransform, at[0], at[1]) {
					op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(p.Kind, at[0], at[1], p.Policy.GetName()), 0, registry.Write{})
					r.Write(t, op, err)
				}
			}
			if rapid.Bool().Draw(t, "publish") {
				b.publish()
			}
		}
		b.publish()
		key := slices.Collect(maps.Keys(b.pub.gateways))[0]
		fresh := newBench(t, r)
		fresh.connectGateway("edge")
		if got, want := b.pub.gateways[key].state(), fresh.pub.gateways[key].state(); got != want {
			t.Fatalf("the gateway has\n%s\nand a new one\n%s", got, want)
		}
	})
}

// A proxy that may not be the gateway any more loses its stream, since the stream shows the instances of other tenants.
func TestGateway_DismissesProxies(t *testing.T) {
	r := newRegistry(t)
	r.Tenants(t)
	r.Serve(t, 80)
	b := newBench(t, r)
	var reason error
	c := &client{id: "x", role: "edge", namespace: registry.NamespaceOf("", ""), gateway: "edge", principal: "edge-1", end: func(err error) { reason = err }}
	if _, err := b.pub.attach(c); err != nil {
		t.Fatal(err)
	}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
		Name: "edge", Proxies: []string{"edge-2"}, Listeners: []*pb.GatewayListener{{Name: "web", Port: 80}},
		Serves: []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"acme.example"}}},
	}}})
	b.publish()
	if !fault.Is(reason, fault.Denied) {
		t.Errorf("the stream ends with %v", reason)
	}
}
