//go:build integration

package timeline

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/plan"
)

// Node a crashes and loses parts of its files. Alone it is right or has no record, and with b it is always right.
func TestAt_EqualsThePlanOfThatTime(t *testing.T) {
	var known, unknown int
	for seed := range uint64(4) {
		rng, regions := rand.New(rand.NewPCG(seed, 0)), uint32(1+seed%2)
		w, want := newWorld(t, regions > 1), map[string][]any{}
		w.start("b")
		w.aroundLoad = func() { w.randomWrite(rng, regions) }
		for range 200 {
			w.randomWrite(rng, regions)
			if share := rng.Float64(); regions > 1 && rng.IntN(5) == 0 {
				w.reach = &plan.Reach{Regions: []plan.RegionReach{{ID: [16]byte{2}, State: plan.State(rng.IntN(4) % 3)}}}
				if share > 0.3 {
					w.reach.Loads = plan.Loads{web: {Rate: 10, Shares: map[uint32]float64{1: share, 2: 1 - share}, Utilization: map[uint32]float64{1: 0.8, 2: 0.5}}}
				}
			}
			if up := w.nodes["a"] != nil; up && rng.IntN(30) == 0 {
				w.crash("a", min(1, 1.5*rng.Float64()))
			} else if !up && rng.IntN(5) == 0 {
				w.start("a")
			}
			at := w.pass(5 * time.Second)
			want[at] = planOf(State{w.view, w.reach})
		}
		if w.nodes["a"] == nil {
			w.start("a")
		}
		w.pass(time.Second)
		merged, _ := w.events("a", 1000)
		if all, _ := w.events("b", 1000); len(all) < 20 || len(merged) < len(all)-10 || len(merged) > len(all)+10 { // changes at the edge of a gap can differ
			t.Errorf("seed %d: a lists %d events, and b %d", seed, len(merged), len(all))
		}
		for _, alone := range []bool{false, true} {
			for at, p := range want {
				m, err := w.nodes["a"].At(t.Context(), web, at)
				if alone && fault.Is(err, fault.NotFound) {
					unknown++
					continue
				}
				if w.must(err); !reflect.DeepEqual(planOf(m.State), p) {
					t.Fatalf("seed %d at %s from %s:\n got %+v\nwant %+v", seed, at, m.Node, planOf(m.State), p)
				}
				if alone {
					known++
				}
			}
			delete(w.nodes, "b")
		}
	}
	if unknown == 0 || known < unknown {
		t.Errorf("the node alone knew %d moments and lacked %d", known, unknown)
	}
}
