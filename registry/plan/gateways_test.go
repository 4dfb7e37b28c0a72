package plan

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/workload"
)

// trusting returns the trust of a region whose default tenant is linked to the regions with some aliases.
func trusting(aliases ...byte) *workload.Trust {
	t := &workload.Trust{}
	for _, alias := range aliases {
		id := [16]byte{alias}
		t.Domains = append(t.Domains, workload.Domain{RegionID: hex.EncodeToString(id[:]), Tenants: map[string]string{"default": "other"}})
	}
	return t
}

func TestFor_MeshGateways(t *testing.T) {
	here := instance{id: "a", address: "10.0.0.1", port: 80, sidecar: 21000}
	two := instance{id: "b", address: "10.0.0.1", port: 80, sidecar: 21000, scope: 3}
	nine := instance{id: "n", address: "10.9.0.1", port: 80, sidecar: 21000, scope: 2}
	g1 := instance{service: MeshGatewayService, id: "g1", address: "192.0.2.1", port: 8443, weight: 10, scope: 3}
	g2 := instance{service: MeshGatewayService, id: "g2", address: "192.0.2.2", port: 8443, weight: 30, scope: 3}
	sick := func(i instance) instance { i.health = health(down); return i }
	drains := func(i instance) instance { i.draining = true; return i }
	plain := func(i instance) instance { i.sidecar = 0; return i }
	in := func(scope uint32, i instance) instance { i.scope = scope; return i }
	const local, first, direct = "dc1/*100: a=10.0.0.1:21000*100", "dc2/*10: g1=192.0.2.1:8443*10", "dc9/*100: n=10.9.0.1:21000*100"
	mutual := Query{Via: Mutual}
	for _, tt := range []struct {
		name  string
		all   []instance
		query Query
		want  string
	}{
		{
			"the same address in both regions",
			[]instance{here, two, nine, g1, g2},
			mutual,
			"tier 0; " + local + "; tier 1; dc2/*40: g1=192.0.2.1:8443*10 g2=192.0.2.2:8443*30; tier 2; " + direct,
		},
		{
			"an unhealthy local instance does not hide its twin",
			[]instance{sick(here), two, g1, sick(g2)},
			mutual,
			"tier 0; " + first + `; excluded a: check "http" is critical`,
		},
		{
			"no address is taken from a farther region",
			[]instance{sick(two), in(2, here), g1},
			mutual,
			`tier 0; dc9/*100: a=10.0.0.1:21000*100; excluded b: check "http" is critical`,
		},
		{
			"no gateway is available",
			[]instance{two, nine, sick(g1), drains(g2)},
			mutual,
			"tier 0; " + direct + `; excluded b: no mesh gateway of region "dc2" is available`,
		},
		{"no instance serves", []instance{drains(two), g1}, mutual, "excluded b: the instance is draining"},
		{"last known", []instance{sick(here), sick(two), g1}, mutual, "tier 0 last known; " + local + "; tier 1 last known; " + first},
		{
			"one region",
			[]instance{here, two, g1},
			Query{Via: Mutual, Region: "dc2"},
			"tier 0; " + first + `; excluded a: the instance is in region "dc1", not in "dc2"`,
		},
		{"no sidecar", []instance{plain(two), g1}, mutual, `excluded b: region "dc2" is behind a mesh gateway, and the instance has no sidecar`},
		{
			"no identity",
			[]instance{two, g1},
			Query{Via: Plaintext},
			`excluded b: region "dc2" is behind a mesh gateway, and the client has no workload identity`,
		},
		{
			"a remote instance does not lead around a local sidecar",
			[]instance{here, plain(two)},
			mutual,
			"tier 0; " + local + `; excluded b: instance "a" in the nearer region "dc1" has the same address`,
		},
		{"DNS and lookups", []instance{two, g1}, Query{}, "tier 0; dc2/*100: b=10.0.0.1:80*100"},
		{"local gateways are for other regions", []instance{here, nine, in(0, g1)}, mutual, "tier 0; " + local + "; tier 1; " + direct},
		{
			"a gateway with a local address",
			[]instance{{id: "a", address: "192.0.2.1", port: 8443}, two, g1},
			mutual,
			`tier 0; dc1/*100: a=192.0.2.1:8443*100; excluded b: the addresses of the mesh gateways of region "dc2" are in use in a nearer region`,
		},
		{
			"roots that are not trusted",
			[]instance{two, nine},
			Query{Via: Mutual, Trust: trusting(2)},
			"tier 0; " + direct + `; excluded b: the workload CA of region "dc2" is not trusted`,
		},
		{"a region without a mesh", []instance{plain(two)}, Query{Via: Mutual, Trust: trusting()}, "tier 0; dc2/*100: b=10.0.0.1:80*100"},
		{
			"what a gateway forwards to",
			[]instance{here, {id: "p", address: "10.0.0.2", port: 80}, nine},
			Query{Via: Mutual, MeshOnly: true},
			"tier 0; " + local + "; excluded p: the instance has no sidecar",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.query.Service = web
			p, _ := For(view(t, nil, tt.all...), nil, Client{}, tt.query)
			lines := strings.Split(strings.ReplaceAll(text(p), "\n  ", "\n"), "\n")
			if got := strings.Join(lines[:len(lines)-2], "; "); got != tt.want { // without the rule
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
		})
	}
}

func TestFor_GenerationFollowsTheInstancesBehindGateways(t *testing.T) {
	gateway := instance{service: MeshGatewayService, id: "g", address: "192.0.2.1", port: 8443, scope: 3}
	a := instance{id: "a", address: "10.0.0.1", port: 80, sidecar: 21000, scope: 3}
	b := instance{id: "b", address: "10.0.0.2", port: 80, sidecar: 21000, scope: 3}
	generation := func(all ...instance) string {
		p, _ := For(view(t, nil, append(all, gateway)...), nil, Client{}, Query{Service: web, Via: Mutual})
		return p.Tiers[0].Localities[0].Generation
	}
	both := generation(a, b)
	if b.tags = []string{"new"}; generation(a, b) != both {
		t.Error("a tag replaces the connections")
	}
	if b.health = health(down); generation(a, b) == both || generation(a, b) != generation(a) {
		t.Error("the connections stay with an unhealthy instance")
	}
}

// No client gets the address of an instance behind a gateway, and every instance is accounted for.
func TestFor_NoAddressBehindAGatewayIsUsed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []instance
		instances, behind := 0, map[uint32]bool{}
		for n := range rapid.IntRange(1, 10).Draw(t, "count") {
			i := instance{
				id: fmt.Sprint("i", n), address: fmt.Sprint("10.0.0.", rapid.IntRange(1, 3).Draw(t, "host")), port: 80,
				sidecar: rapid.SampledFrom([]uint32{0, 21000}).Draw(t, "sidecar"), scope: rapid.Uint32Range(1, 3).Draw(t, "scope"),
				health:   rapid.SampledFrom([]*pb.Health{nil, nil, health(down), health(unknown)}).Draw(t, "health"),
				draining: rapid.IntRange(0, 4).Draw(t, "draining") == 0,
			}
			if n > 0 && rapid.Bool().Draw(t, "gateway") {
				i.service, i.port, i.sidecar, behind[i.scope] = MeshGatewayService, 8443, 0, i.scope > 1
			} else {
				instances++
			}
			all = append(all, i)
		}
		via := rapid.SampledFrom([]Via{Plaintext, Mutual}).Draw(t, "via")
		p, _ := For(view(t, nil, all...), nil, Client{}, Query{Service: web, Via: via})
		shown, seen := slices.Clone(p.Draining), len(p.Draining)+len(p.Excluded)
		for _, x := range p.Excluded {
			shown = append(shown, x.Endpoint)
		}
		for _, tier := range p.Tiers {
			seen += len(tier.Behind)
			for _, l := range tier.Localities {
				if shown = append(shown, l.Endpoints...); tier.Behind == nil {
					seen += len(l.Endpoints)
				}
			}
		}
		for _, e := range shown {
			if port := e.Addr.Port(); behind[e.Scope] && port != 0 && (port != 8443 || !e.Mutual || via != Mutual) {
				t.Fatalf("the client gets %v:\n%s", e.Addr, text(p))
			}
		}
		if seen != instances {
			t.Fatalf("the plan has %d of %d instances:\n%s", seen, instances, text(p))
		}
	})
}

// Cloud load balancers have names instead of fixed addresses.
func TestFor_HostNamesOfInstancesAndGateways(t *testing.T) {
	v := view(t, nil,
		instance{id: "a", address: "a.example", port: 80},
		instance{id: "b", address: "b.example", port: 80},
		instance{id: "c", address: "b.example", port: 80},
		instance{id: "far", address: "10.0.0.1", port: 80, sidecar: 21000, scope: 2},
		instance{id: "gw", service: MeshGatewayService, address: "lb.example", port: 443, scope: 2})
	p, _ := For(v, nil, Client{}, Query{Service: web, Via: Mutual})
	var got []string
	for _, tier := range p.Tiers {
		for _, e := range tier.Localities[0].Endpoints {
			got = append(got, e.Address())
		}
	}
	if !slices.Equal(got, []string{"a.example", "b.example", "lb.example"}) || len(p.Excluded) != 1 || p.Excluded[0].Endpoint.Instance != "c" {
		t.Errorf("serving %q, excluded %+v", got, p.Excluded)
	}
}
