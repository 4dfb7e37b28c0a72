package survival

import "testing"

// The seeds of `make chaos-survival` have every kind of fault, and each leaves a region whose copy can be watched.
func TestPlans(t *testing.T) {
	plans, err := tier(nil).Plans("", 1, 20)
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]int{}
	for _, p := range plans {
		rebuilt := map[string]bool{}
		for _, n := range p.Nemeses {
			kinds[n.Kind]++
			if n.Kind == restoreRegion || n.Kind == emptyRegion {
				rebuilt[n.Targets[0]] = true
			}
		}
		if len(p.Nemeses) < 2 || len(rebuilt) == len(p.Regions) {
			t.Errorf("seed %d has the faults %v", p.Seed, p.Nemeses)
		}
	}
	for kind := range strikes {
		if kinds[kind] == 0 {
			t.Errorf("no seed has %s", kind)
		}
	}
}
