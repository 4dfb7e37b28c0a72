package plan

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

func TestFor_Frozen(t *testing.T) {
	weights := []*pb.FailoverPolicy{{Target: forWeb, Rules: []*pb.FailoverRule{{Weights: map[string]uint32{"dc2": 70, "dc3": 30}}}}}
	for name, c := range map[string]struct {
		staleness [2]int // of dc2 and dc3
		failed    bool   // dc3 has no healthy instance
		policies  []*pb.FailoverPolicy
		drained   string
		want      string
	}{
		"behind current health":    {staleness: [2]int{1, 0}, want: "dc3=100 dc2"},
		"behind newer health":      {staleness: [2]int{2, 1}, want: "dc3=100 dc2"},
		"nothing else is left":     {staleness: [2]int{1, 0}, failed: true, want: "dc2=100"},
		"no share":                 {staleness: [2]int{1, 0}, policies: weights, want: "dc3=100 dc2"},
		"the only share":           {staleness: [2]int{1, 0}, policies: weights, failed: true, want: "dc2=100"},
		"weights among the frozen": {staleness: [2]int{1, 1}, policies: weights, want: "dc2=70 dc3=30"},
		"behind a drained region":  {staleness: [2]int{1, 0}, drained: "dc3", want: "dc3=100 dc2"},
		"a drain among the frozen": {staleness: [2]int{1, 1}, drained: "dc2", want: "dc3=100 dc2"},
	} {
		reach, healthy := &Reach{}, [3]int{0, 10, 10}
		for n, staleness := range c.staleness {
			reach.Regions = append(reach.Regions, RegionReach{ID: [16]byte{byte(3 + n)}, State: State(min(staleness, 1)), Staleness: staleness})
		}
		if c.failed {
			healthy[2] = 0
		}
		v := viewWith(t, nil, c.policies, tenEach(healthy)...)
		if c.drained != "" {
			v = registry.WithDrains(v, []*pb.Drain{drainOf(c.drained, "", 100)})
		}
		if p, _ := For(v, reach, Client{}, Query{Service: web}); zoneShares(p) != c.want {
			t.Errorf("%s: got %s, want %s", name, zoneShares(p), c.want)
		}
	}
}
