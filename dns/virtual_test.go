package dns

import (
	"testing"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

func TestVirtual_Answers(t *testing.T) {
	s := example(t)
	s.region(2, "dc2")
	s.imported(2, &pb.Instance{Service: "s602980", Id: "a", Address: "10.2.0.1", Port: 80})
	s.register(&pb.Instance{Service: "s3980", Address: "10.3.0.1", Port: 80}, // prefers the same address
		&pb.Instance{Service: "virtual", Address: "10.3.0.2", Port: 80, Tags: []string{"web"}})
	s.service(&pb.Service{Name: "s40649"})
	r := newResponder(t, s.View)
	r.tenants = newTenantSet([]string{"default"})
	expect := func(kind uint16, answers map[string]string) {
		t.Helper()
		for name, want := range answers {
			m := ask(t, r, question(name+".sc.internal.", kind), viaUDP)
			got := mdns.RcodeToString[m.Rcode]
			if len(m.Answer) == 1 {
				got = addresses(m)
			}
			if got != want || len(m.Answer)+len(m.Ns) != 1 {
				t.Errorf("%s: want %s, got %v", name, want, m)
			}
		}
	}
	const web, team = "241.61.204.188", "248.229.193.254"
	expect(mdns.TypeA, map[string]string{
		"web.virtual": web, "WEB.Virtual.default.ns": web, "web.virtual.default.tenant": web,
		"web.virtual.team-a.ns": team, "web.virtual.team-a.ns.default.tenant": team,
		"s602980.virtual": "249.99.151.253", "s3980.virtual": "NOERROR", "s40649.virtual": "243.204.60.196",
		"virtual": "NOERROR", "virtual.team-a.ns": "NOERROR", "virtual.default.tenant": "NOERROR", "virtual.team-a.ns.default.tenant": "NOERROR",
		"none.virtual": "NXDOMAIN", "virtual.none.ns": "NXDOMAIN", "v1.web.virtual": "NXDOMAIN", "web.virtual.dc2": "NXDOMAIN",
		"web.virtual.other.tenant": "NXDOMAIN", "web.service.virtual": "NXDOMAIN", "web.virtual.service": "10.3.0.2",
	})
	expect(mdns.TypeAAAA, map[string]string{"web.virtual": "fd5c:7a1e:93b4::f13d:ccbc"})
	expect(mdns.TypeSRV, map[string]string{"web.virtual": "NOERROR"})

	s.region(3, "virtual")
	s.imported(3, &pb.Instance{Service: "web", Id: "a", Address: "10.4.0.1", Port: 80})
	expect(mdns.TypeA, map[string]string{
		"web.virtual": web, "web.service.virtual": "10.4.0.1", "_web._tcp.virtual": "10.4.0.1",
		"service.virtual": "NOERROR", "ns.virtual": "NOERROR", "_tcp.virtual": "NOERROR", "tenant.virtual": "NOERROR",
	})

	work := newScratch()
	work.client.Principal = &access.Principal{Role: access.RoleAnonymous}
	if m := decode(t, r.answer(work, pack(t, "web.virtual.sc.internal.", mdns.TypeA), viaHTTP)); m.Rcode != mdns.RcodeNameError {
		t.Errorf("a client without permission got %v", m)
	}
}
