package plan

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

var (
	forWeb    = &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}
	forTenant = &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}
	// regionNames has the regions of view by alias.
	regionNames = []string{1: "dc1", "dc9", "dc2", "dc3"}
)

// tenEach returns ten instances in each of dc1, dc2 and dc3, of which some are healthy.
func tenEach(healthy [3]int) (all []instance) {
	for n, scope := range []uint32{1, 3, 4} {
		for i := range 10 {
			all = append(all, instance{id: fmt.Sprint(i), address: fmt.Sprintf("10.%d.0.%d", scope, i), port: 80, weight: 100, scope: scope})
			if i >= healthy[n] {
				all[len(all)-1].health = health(down)
			}
		}
	}
	return all
}

// split returns the percentage of the first tier's weight in each region.
func split(p Plan) string {
	var parts []string
	for _, tier := range p.Tiers[:min(1, len(p.Tiers))] {
		for _, part := range tier.ByRegion() {
			parts = append(parts, fmt.Sprintf("%s=%.0f", part.Localities[0].Region, 100*float64(part.Weight())/float64(tier.Weight())))
		}
	}
	return strings.Join(parts, " ")
}

func TestFor_Shares(t *testing.T) {
	spill := &pb.FailoverPolicy{Target: forTenant, SpillBelow: proto.Uint32(80), Capacity: proto.Float64(10)}
	locked := &pb.FailoverPolicy{Target: forTenant, SpillBelow: proto.Uint32(80), Locked: []string{"spill_below"}}
	off := &pb.FailoverPolicy{Target: forWeb, SpillBelow: proto.Uint32(0)}
	fixed := &pb.FailoverPolicy{Target: forWeb, Rules: []*pb.FailoverRule{{To: []string{"dc1", "dc2", "dc3"}, Weights: map[string]uint32{"dc1": 70, "dc3": 30}}}}
	notTwo := &pb.FailoverPolicy{Target: forWeb, Rules: []*pb.FailoverRule{{From: []string{"dc1"}, To: []string{"dc1", "old-dc3"}}}}
	away := &Reach{Regions: []RegionReach{{ID: [16]byte{4}, State: StateAway}}}
	loaded := &Reach{Loads: Loads{web: {Rate: 100, Shares: map[uint32]float64{1: 0.6, 3: 0.2, 4: 0.2}, Utilization: map[uint32]float64{1: 0.8, 3: 0.8, 4: 0.2}}}}
	type policies = []*pb.FailoverPolicy
	for name, c := range map[string]struct {
		policies policies
		healthy  [3]int
		reach    *Reach
		want     string
	}{
		"no policy":                  {nil, [3]int{1, 10, 10}, loaded, "dc1=100"},
		"at the threshold":           {policies{spill}, [3]int{8, 10, 10}, nil, "dc1=100"},
		"below it":                   {policies{spill}, [3]int{2, 10, 10}, nil, "dc1=25 dc2=75"},
		"the next region spills too": {policies{spill}, [3]int{4, 4, 10}, nil, "dc1=50 dc2=25 dc3=25"},
		"no region is intact":        {policies{spill}, [3]int{4, 6, 0}, nil, "dc1=55 dc2=45"},
		"nowhere to go":              {policies{spill}, [3]int{2, 0, 10}, away, "dc1=100"},
		"an island":                  {policies{spill}, [3]int{2, 10, 10}, &Reach{Island: true}, "dc1=100"},
		"switched off":               {policies{spill, off}, [3]int{2, 10, 10}, nil, "dc1=100"},
		"locked":                     {policies{locked, off}, [3]int{2, 10, 10}, nil, "dc1=25 dc2=75"},
		"residency":                  {policies{spill, notTwo}, [3]int{2, 10, 10}, nil, "dc1=25 dc3=75"},
		"weights":                    {policies{fixed}, [3]int{1, 10, 10}, nil, "dc1=70 dc3=30"},
		"weights and health":         {policies{spill, fixed}, [3]int{4, 10, 10}, loaded, "dc1=35 dc3=65"},
		"a weight of a lost region":  {policies{fixed}, [3]int{10, 10, 10}, away, "dc1=100"},
		"a weight before distance":   {policies{fixed}, [3]int{0, 10, 10}, nil, "dc3=100"},
		"no weighted region":         {policies{fixed}, [3]int{0, 10, 0}, nil, "dc2=100"},
		"load":                       {policies{spill}, [3]int{10, 10, 10}, loaded, "dc1=60 dc2=20 dc3=20"},
		"load from before a failure": {policies{spill}, [3]int{1, 10, 10}, loaded, "dc1=8 dc2=20 dc3=72"},
		"load from before a rule":    {policies{spill, notTwo}, [3]int{10, 10, 10}, loaded, "dc1=60 dc3=40"},
	} {
		p, _ := For(viewWith(t, nil, c.policies, tenEach(c.healthy)...), c.reach, Client{}, Query{Service: web})
		if got := split(p); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// drawPolicies returns some policies, and the regions that they forbid to the callers of each region.
func drawPolicies(t *rapid.T) (all []*pb.FailoverPolicy, forbidden map[[2]string]bool) {
	forbidden = map[[2]string]bool{}
	some := rapid.SliceOfNDistinct(rapid.SampledFrom(regionNames[1:]), 1, 4, rapid.ID)
	for range rapid.IntRange(1, 3).Draw(t, "policies") {
		named, others := &pb.FailoverRule{From: some.Draw(t, "from"), To: some.Draw(t, "to")}, &pb.FailoverRule{To: some.Draw(t, "others")}
		named.Weights = rapid.MapOf(rapid.SampledFrom(named.GetTo()), rapid.Uint32Max(100)).Draw(t, "weights")
		all = append(all, &pb.FailoverPolicy{
			Target:     rapid.SampledFrom([]*pb.Target{forTenant, {Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, forWeb}).Draw(t, "target"),
			SpillBelow: proto.Uint32(rapid.Uint32Max(100).Draw(t, "spill")), Capacity: proto.Float64(1), Rules: []*pb.FailoverRule{others, named},
		})
		for _, from := range regionNames[1:] {
			rule := others
			if slices.Contains(named.GetFrom(), from) {
				rule = named
			}
			for _, to := range regionNames[1:] {
				if !slices.Contains(rule.GetTo(), to) {
					forbidden[[2]string{from, to}], forbidden[[2]string{UnknownOrigin, to}] = true, true
				}
			}
		}
	}
	return all, forbidden
}

func drawSpreadInstances(t *rapid.T) (all []instance) {
	for n := range rapid.IntRange(1, 12).Draw(t, "instances") {
		all = append(all, instance{
			id: fmt.Sprint(n), address: fmt.Sprint("10.0.0.", rapid.IntRange(1, 20).Draw(t, "host")), port: 80, sidecar: 81,
			scope: rapid.Uint32Range(1, 4).Draw(t, "region"), weight: rapid.Uint32Range(1, 1000).Draw(t, "weight"),
			zone:     rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "zone"),
			health:   health(rapid.SampledFrom([]pb.Health{passing, passing, down, unknown}).Draw(t, "health")),
			draining: rapid.IntRange(0, 5).Draw(t, "draining") == 5, service: rapid.SampledFrom([]string{"", "", "", MeshGatewayService}).Draw(t, "service"),
		})
	}
	return all
}

func TestFor_ResidencyProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		policies, forbidden := drawPolicies(t)
		v := registry.WithDrains(viewWith(t, nil, policies, drawSpreadInstances(t)...), drawDrains(t))
		fractions := rapid.MapOf(rapid.Uint32Range(1, 4), rapid.Float64Range(0.01, 1))
		reach := &Reach{
			Regions: []RegionReach{{ID: [16]byte{3}, State: State(rapid.Uint8Max(2).Draw(t, "state"))}},
			Loads:   Loads{web: {Rate: 1, Shares: fractions.Draw(t, "shares"), Utilization: fractions.Draw(t, "utilization")}},
		}
		for _, origin := range append([]string{UnknownOrigin, ""}, regionNames[2:]...) {
			for _, q := range []Query{{}, {Via: Mutual}, {Via: Plaintext, Datagrams: true}, {AllRegions: true}, {Region: "dc2"}, {Region: "dc1"}} {
				q.Service, q.Origin = web, origin
				p, _ := For(v, reach, Client{}, q)
				for _, e := range callable(p) {
					if forbidden[[2]string{cmp.Or(origin, "dc1"), e.Region}] {
						t.Fatalf("%+v gets an endpoint in %s:\n%s", q, e.Region, text(p))
					}
				}
				checkShares(t, p)
			}
		}
	})
}

// callable returns the endpoints that any client can learn of.
func callable(p Plan) []Endpoint {
	all := slices.Clone(p.Draining)
	for _, tier := range p.Tiers {
		for _, l := range tier.Localities {
			all = append(all, l.Endpoints...)
		}
	}
	for _, x := range p.Excluded {
		if x.Endpoint.Addr.Port() != 0 {
			all = append(all, x.Endpoint)
		}
	}
	return all
}

// checkShares compares the shares of the regions with the weights that clients get.
func checkShares(t *rapid.T, p Plan) {
	for _, r := range p.Regions {
		got := 0.0
		for _, tier := range p.Tiers[:min(1, len(p.Tiers))] {
			for _, part := range tier.ByRegion() {
				if part.scope() == r.Alias {
					got += float64(part.Weight()) / float64(tier.Weight())
				}
			}
		}
		if math.IsNaN(r.Share) || math.Abs(got-r.Share) > 0.001 {
			t.Fatalf("region %s has the share %g, and %g of the weight:\n%s", r.Reach.Region, r.Share, got, text(p))
		}
	}
}
