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
		r.tenants(t)
		r.serve(t, 80)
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
				r.routing(t, name, &pb.Route{Tenant: at[0], Namespace: at[1], Hosts: some, Service: service, Prefix: rapid.SampledFrom([]string{"/", "/a"}).Draw(t, "prefix")})
			case 2:
				r.register(t, service, rapid.IntRange(1, 3).Draw(t, "port"), func(i *pb.Instance) { i.Tenant, i.Namespace = at[0], at[1] })
			case 3:
				if _, ok := r.View().Instance(registry.ServiceOf(at[0], at[1], service).Instance("1")); ok {
					op, err := registry.DeregisterOp(r.View(), registry.ServiceOf(at[0], at[1], service).Instance("1"), registry.Write{})
					r.write(t, op, err)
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
				r.policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: p}})
			case 5:
				r.serve(t, 80, &pb.ServedHosts{Tenant: at[0], Namespace: at[1], Hosts: some, Scripts: rapid.Bool().Draw(t, "scripts")})
			case 6:
				for p := range r.View().TrafficPolicies(record.KindTransform, at[0], at[1]) {
					op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(p.Kind, at[0], at[1], p.Policy.GetName()), 0, registry.Write{})
					r.write(t, op, err)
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

// With 10,000 hosts of 100 tenants a changed route is sent as one host.
func TestGateway_TenThousandHosts(t *testing.T) {
	r := newRegistry(t)
	var serves []*pb.ServedHosts
	for n := range 100 {
		tenant := fmt.Sprintf("t%d", n)
		r.addTenant(t, tenant, uint32(n+2))
		r.addNamespace(t, uint32(n+2), "default", 1)
		r.register(t, "web", 9001, func(i *pb.Instance) { i.Tenant = tenant })
		r.register(t, "api", 9002, func(i *pb.Instance) { i.Tenant = tenant })
		r.routing(t, "all", &pb.Route{Tenant: tenant, Hosts: []string{"*"}, Service: "web"})
		e := &pb.ServedHosts{Tenant: tenant}
		for h := range 100 {
			e.Hosts = append(e.Hosts, fmt.Sprintf("h%d.%s.example", h, tenant))
		}
		serves = append(serves, e)
	}
	r.serve(t, 80, serves...)
	b := newBench(t, r)
	d := b.connectGateway("edge")
	if n := len(d.hosts); n != 10_000 {
		t.Fatalf("%d hosts", n)
	}
	r.routing(t, "api", &pb.Route{Tenant: "t7", Hosts: []string{"h3.t7.example"}, Prefix: "/api", Service: "api"})
	before := b.pub.stats.built.Load()
	b.publish()
	d.expectAcked("cluster [t7~api]")
	d.expectAcked("host [" + hostName("h3.t7.example") + "]")
	d.nothing()
	for record, want := range map[string]string{"route api@t7": "1/1", "service web@t7": "1/1", "gateway edge": "1/1", "route nothing@t7": "0/0"} {
		if got := b.applied([]*driver{d}, record); got != want {
			t.Errorf("%s clients have %s, not %s", got, record, want)
		}
	}
	if n := b.pub.stats.built.Load() - before; n > 5 {
		t.Errorf("%d resources are built for one route", n)
	}
}

// A proxy that may not be the gateway any more loses its stream, since the stream shows the instances of other tenants.
func TestGateway_DismissesProxies(t *testing.T) {
	r := newRegistry(t)
	r.tenants(t)
	r.serve(t, 80)
	b := newBench(t, r)
	var reason error
	c := &client{id: "x", role: "edge", namespace: registry.NamespaceOf("", ""), gateway: "edge", principal: "edge-1", end: func(err error) { reason = err }}
	if _, err := b.pub.attach(c); err != nil {
		t.Fatal(err)
	}
	r.policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
		Name: "edge", Proxies: []string{"edge-2"}, Listeners: []*pb.GatewayListener{{Name: "web", Port: 80}},
		Serves: []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"acme.example"}}},
	}}})
	b.publish()
	if !fault.Is(reason, fault.Denied) {
		t.Errorf("the stream ends with %v", reason)
	}
}
