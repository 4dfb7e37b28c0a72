package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

func drainOf(region, zone string, percent uint32) *pb.Drain {
	return &pb.Drain{Region: region, Zone: zone, Percent: percent, AllNamespaces: true}
}

// zoneShares returns the percentage of each zone of the first tier, and the first zone of each other tier.
func zoneShares(p Plan) string {
	var parts []string
	for _, l := range p.Tiers[0].Localities {
		parts = append(parts, fmt.Sprintf("%s%s=%.0f", l.Region, l.Zone, 100*float64(l.Weight)/float64(p.Tiers[0].Weight())))
	}
	for _, tier := range p.Tiers[1:] {
		parts = append(parts, tier.Localities[0].Region+tier.Localities[0].Zone)
	}
	return strings.Join(parts, " ")
}

func TestFor_Drains(t *testing.T) {
	type drains = []*pb.Drain
	rule := func(r *pb.FailoverRule) []*pb.FailoverPolicy {
		return []*pb.FailoverPolicy{{Target: forWeb, Rules: []*pb.FailoverRule{r}}}
	}
	whole, all := drains{drainOf("dc1", "", 100)}, [3]int{10, 10, 10}
	for name, c := range map[string]struct {
		drains     drains
		healthy    [3]int
		policies   []*pb.FailoverPolicy
		reach      *Reach
		want, kept string
	}{
		"a step":                   {drains: drains{drainOf("dc1", "", 30)}, healthy: all, want: "dc1a=28 dc1b=42 dc2=30 dc3"},
		"complete":                 {drains: whole, healthy: all, want: "dc2=100 dc3 dc1a"},
		"replaced":                 {drains: drains{drainOf("dc1", "", 0), whole[0]}, healthy: all, want: "dc1a=40 dc1b=60 dc2 dc3"},
		"another namespace":        {drains: drains{{Region: "dc1", Percent: 100, Namespaces: []uint64{1<<32 | 2}}}, healthy: all, want: "dc1a=40 dc1b=60 dc2 dc3"},
		"a fallback":               {drains: drains{drainOf("dc2", "", 100)}, healthy: [3]int{0, 10, 10}, want: "dc3=100 dc2"},
		"past a weak region":       {drains: whole, healthy: [3]int{10, 4, 10}, want: "dc3=100 dc2 dc1a"},
		"the others are weak":      {drains: whole, healthy: [3]int{4, 1, 0}, want: "dc1a=80 dc2=20", kept: "too few"},
		"the others fail":          {drains: whole, healthy: [3]int{4, 0, 0}, want: "dc1a=100", kept: "no other zone or region"},
		"an island":                {drains: whole, healthy: [3]int{4, 10, 0}, reach: &Reach{Island: true}, want: "dc1a=100 dc2", kept: "cannot reach"},
		"residency":                {drains: whole, healthy: [3]int{4, 10, 10}, policies: rule(&pb.FailoverRule{To: []string{"dc1"}}), want: "dc1a=100", kept: "no other zone or region"},
		"weights":                  {drains: whole, healthy: all, policies: rule(&pb.FailoverRule{Weights: map[string]uint32{"dc1": 6, "dc2": 1, "dc3": 3}}), want: "dc2=25 dc3=75 dc1a"},
		"a step of a zone":         {drains: drains{drainOf("dc1", "a", 50)}, healthy: all, want: "dc1a=20 dc1b=80 dc2 dc3"},
		"a zone":                   {drains: drains{drainOf("dc1", "a", 100)}, healthy: all, want: "dc1b=100 dc2 dc3 dc1a"},
		"the only healthy zone":    {drains: drains{drainOf("dc1", "a", 100)}, healthy: [3]int{4, 10, 0}, want: "dc2=100 dc1a"},
		"the other zone is weak":   {drains: drains{drainOf("dc1", "a", 100)}, healthy: [3]int{5, 0, 0}, want: "dc1a=80 dc1b=20", kept: "other zones"},
		"a zone that is shut down": {drains: drains{drainOf("dc1", "b", 100)}, healthy: [3]int{4, 10, 0}, policies: []*pb.FailoverPolicy{{Target: forWeb, SpillBelow: proto.Uint32(80)}}, want: "dc1a=100 dc2"},
	} {
		instances := tenEach(c.healthy)
		for n, zone := range "aaaabbbbbb" {
			instances[n].zone = string(zone)
		}
		p, _ := For(registry.WithDrains(viewWith(t, nil, c.policies, instances...), c.drains), c.reach, Client{}, Query{Service: web})
		if got, kept := zoneShares(p), p.Regions[0].Kept; got != c.want || !strings.Contains(kept, c.kept) || c.kept == "" && kept != "" {
			t.Errorf("%s: got %s (%s), want %s (%s)", name, got, kept, c.want, c.kept)
		}
	}
}

func drawDrains(t *rapid.T) []*pb.Drain {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) *pb.Drain {
		return drainOf(rapid.SampledFrom(regionNames[1:]).Draw(t, "region"), rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "zone"),
			rapid.SampledFrom([]uint32{100, 10, 90}).Draw(t, "percent"))
	}), 0, 3).Draw(t, "drains")
}

// A drain removes no endpoint, and gives a reason for the traffic that it leaves.
func TestFor_DrainProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		policies, _ := drawPolicies(t)
		v := viewWith(t, nil, policies[1:], drawSpreadInstances(t)...)
		reach := &Reach{Regions: []RegionReach{{ID: [16]byte{3}, State: State(rapid.Uint8Max(2).Draw(t, "state"))}}}
		drained, q := registry.WithDrains(v, drawDrains(t)), Query{Service: web, Via: rapid.SampledFrom([]Via{Direct, Mutual}).Draw(t, "via")}
		before, _ := For(v, reach, Client{}, q)
		p, _ := For(drained, reach, Client{}, q)
		if checkShares(t, p); len(callable(p)) != len(callable(before)) {
			t.Fatalf("the drain changes the endpoints from\n%s\nto\n%s", text(before), text(p))
		}
		places := DrainsIn(drained, web.In())
		for n, tier := range p.Tiers {
			for _, l := range tier.Localities {
				alias := l.Endpoints[0].Scope
				r := p.Regions[slices.IndexFunc(p.Regions, func(r Region) bool { return r.Alias == alias })]
				if tier.Priority != uint32(n) || n == 0 && max(places[Place{alias, ""}], places[Place{alias, l.Zone}]) == 1 && r.Kept == "" {
					t.Fatalf("%s/%s has a wrong priority, or keeps traffic without a reason:\n%s", l.Region, l.Zone, text(p))
				}
			}
		}
	})
}

func TestFor_DrainToMeshGateways(t *testing.T) {
	v := registry.WithDrains(view(t, nil,
		instance{id: "1", address: "10.1.0.1", port: 80}, instance{id: "2", address: "10.3.0.1", port: 80, sidecar: 81, scope: 3},
		instance{id: "3", address: "192.0.2.1", port: 443, scope: 3, service: MeshGatewayService},
	), []*pb.Drain{drainOf("dc1", "", 100)})
	for via, want := range map[Via]string{Mutual: "dc2=100", Plaintext: "dc1=100", Direct: "dc1=100"} {
		if p, _ := For(v, nil, Client{}, Query{Service: web, Via: via}); split(p) != want {
			t.Errorf("via %v: got %s, want %s", via, split(p), want)
		}
	}
}
