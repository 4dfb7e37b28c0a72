package dns

import (
	"math/rand/v2"
	"strings"
	"testing"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// A name means with a tenant what it means without one, and no name loses its meaning, even if
// tenants, namespaces and regions are named like keywords.
func TestTenants_NameGrammar(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 53))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	ordinary, ambiguous := newStore(t), newStore(t)
	ambiguous.region(2, "tenant")
	tenants := newTenantSet([]string{"shop", "tenant", "service", "ns", "addr", "dc1"})
	parse := func(set tenantSet, v *registry.View, name string) subject {
		var q query
		if code, _ := q.parse(pack(t, name+"x.", mdns.TypeA)); code != rcodeOK {
			t.Fatalf("%s is invalid", name)
		}
		return set.parse(v, &q, q.depth-1)
	}
	for range 20_000 {
		name := ""
		for range random.IntN(8) {
			name += pick("web", "service", "ns", "tenant", "tenant", "shop", "other", "dc1", "global", "addr", "0a000001", "_web", "_tcp") + "."
		}
		for _, v := range []*registry.View{ordinary.View(), ambiguous.View()} {
			old, now := parse(nil, v, name), parse(tenants, v, name)
			if old.kind != subjectNone && validRegion(v, old.region) && now != old || now.tenant != "" && !tenants[now.tenant] {
				t.Fatalf("%s was %+v, and is %+v", name, old, now)
			}
		}

		v := ordinary.View()
		start := pick("web.service.", "tenant.service.", "v2.4.web.service.", "shop.tenant.web.service.", "_web._tcp.", "_web._v1.service.", "_admin._tcp.web.service.") +
			pick("", "team.ns.", "tenant.ns.")
		tenant, region := pick("shop", "SHOP", "tenant", "service", "ns", "addr", "dc1"), pick("", "dc1.", "global.")
		want := parse(nil, v, start+region)
		want.tenant, name = strings.ToLower(tenant), start+tenant+".tenant."+region
		if got := parse(tenants, v, name); got != want || got.kind != subjectService {
			t.Fatalf("%s is %+v, want %+v", name, got, want)
		}
	}
}

func TestTenants_Answers(t *testing.T) {
	s := example(t)
	s.region(2, "dc2")
	for i, tenant := range []string{"shop", "private"} {
		op, _, err := registry.CreateTenantOp(&pb.Tenant{Name: tenant}, [16]byte{9, byte(i)}, registry.Write{})
		s.Must(op, err)
		if op, _, err = registry.CreateNamespaceOp(s.View(), &pb.Namespace{Tenant: tenant, Name: "prod"}, registry.Write{}); err != nil {
			t.Fatal(err)
		}
		s.Do(op)
		s.register(&pb.Instance{Tenant: tenant, Service: "web", Address: "10.5.0.1", Port: 80},
			&pb.Instance{Tenant: tenant, Namespace: "prod", Service: "web", Address: "10.5.0.2", Port: 80})
	}
	r := newResponder(t, s.View)
	r.tenants = newTenantSet([]string{"shop", "future"})
	for name, want := range map[string]string{
		"web.service.shop.tenant": "10.5.0.1", "web.service.shop.tenant.global": "10.5.0.1", "web.service.prod.ns.shop.tenant.dc1": "10.5.0.2",
		"web.service.team-a.ns": "10.1.0.1", "web.service.shop.tenant.dc2": "NOERROR",
		"web.service.private.tenant": "NXDOMAIN", "private.tenant": "NXDOMAIN", "web.service.future.tenant": "NXDOMAIN",
		"down.service.shop.tenant": "NXDOMAIN", "team-a.ns.shop.tenant": "NXDOMAIN", "web.service.shop.tenant.dc9": "NXDOMAIN",
		// Resolvers that minimize queries ask for these first, and stop at NXDOMAIN.
		"tenant": "NOERROR", "tenant.dc1": "NOERROR", "shop.tenant": "NOERROR", "ns.shop.tenant": "NOERROR", "prod.ns.shop.tenant.dc1": "NOERROR",
		"service.prod.ns.shop.tenant": "NOERROR", "_tcp.shop.tenant": "NOERROR",
	} {
		m := ask(t, r, question(name+".sc.internal.", mdns.TypeA), viaUDP)
		got := mdns.RcodeToString[m.Rcode]
		if len(m.Answer) > 0 {
			got = addresses(m)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	srv := ask(t, r, question("_web._tcp.shop.tenant.sc.internal.", mdns.TypeSRV), viaUDP)
	if len(srv.Answer) != 1 || len(srv.Extra) != 1 || addresses(ask(t, r, question(srv.Extra[0].Header().Name, mdns.TypeA), viaUDP)) != "10.5.0.1" {
		t.Errorf("the SRV target does not resolve: %v", srv)
	}
	lookup := testing.AllocsPerRun(10, func() { s.View().Service(registry.ServiceOf("", "", "web")) })
	for _, name := range []string{"web.service.sc.internal.", "web.service.shop.tenant.sc.internal."} {
		work, packet := newScratch(), pack(t, name, mdns.TypeA)
		if n := testing.AllocsPerRun(10, func() { r.answer(work, packet, viaUDP) }); n > lookup {
			t.Errorf("%s: %v allocations for a cached response, and %v for finding its service", name, n, lookup)
		}
	}
}

// A name with a region never fails over. It follows the rule for last known endpoints in every tenant.
func TestTenants_RegionWithoutAHealthyInstance(t *testing.T) {
	s := newStore(t)
	s.region(2, "dc2")
	op, _, err := registry.CreateTenantOp(&pb.Tenant{Name: "shop"}, [16]byte{9}, registry.Write{})
	s.Must(op, err)
	r := newResponder(t, s.View)
	r.tenants = newTenantSet([]string{"shop"})
	for tenant, name := range map[string]string{"default": "web.service", "shop": "web.service.shop.tenant"} {
		s.register(&pb.Instance{Tenant: tenant, Service: "web", Id: "a", Address: "10.1.0.1", Port: 80, Checks: []*pb.Check{{Id: "tcp", Type: pb.CheckType_CHECK_TYPE_TCP}}})
		in, _ := s.View().Instance(registry.ServiceOf(tenant, "", "web").Instance("a"))
		if op, err = registry.CheckStatusOp(in, &pb.CheckStatus{CheckId: "tcp", Health: pb.Health_HEALTH_CRITICAL}, registry.Write{}); err != nil {
			t.Fatal(err)
		}
		s.Do(op)
		s.imported(2, &pb.Instance{Tenant: tenant, Service: "web", Id: "b", Address: "10.2.0.1", Port: 80})
		want := func(suffix, address string, marked bool) {
			q := question(name+suffix+".sc.internal.", mdns.TypeA)
			q.UDPSize = 1232
			m := ask(t, r, q, viaUDP)
			if m.Rcode != mdns.RcodeSuccess || addresses(m) != address || marked != (stale(m) == int(mdns.ExtendedErrorStaleAnswer)) {
				t.Errorf("want %q and stale %t: %v", address, marked, m)
			}
		}
		want("", "10.2.0.1", false)
		want(".dc1", "10.1.0.1", true)
		s.service(&pb.Service{Tenant: tenant, Name: "web", FailClosed: true})
		want(".dc1", "", false)
	}
}
