//go:build integration

package feed

import (
	"fmt"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

// Each rule matters: without it a run diverges, goes back in time, or is fenced by who must not.
func TestProperty_EachRuleMatters(t *testing.T) {
	tests := []struct {
		name  string
		rules rules
	}{
		{"signature", rules{peer: without{signature: true}}},
		{"self-fence: a peer is ahead", rules{peer: without{ahead: true}}},
		{"self-fence: history differs", rules{peer: without{differs: true}}},
		{"self-fence: a newer incarnation", rules{peer: without{newer: true}}},
		{"order of snapshots", rules{machine: state.Without{Order: true}}},
		{"cursor", rules{machine: state.Without{Cursor: true}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			found, runs := "", 0
			eachSeed(t, 400, func(seed uint64) *model { return runModel(t, seed, tt.rules, planOf(seed)) }, func(seed uint64, m *model) bool {
				runs++
				if bad := m.wrong(); bad != "" {
					found = fmt.Sprintf("seed %d: %s", seed, bad)
				}
				return found == ""
			})
			if found == "" {
				t.Errorf("nothing went wrong in %d runs without the rule", runs)
			}
			t.Logf("after %d runs: %.200s", runs, found)
		})
	}
}

// Two living copies of a region that nobody restores: one of them stops, and only one, and the incarnations do not run away.
func TestProperty_LivingClones(t *testing.T) {
	stopped, runs := 0, 0
	run := func(seed uint64) *model {
		return runModel(t, seed, rules{}, plan{steps: 700, clones: true, forging: seed%3 == 0})
	}
	eachSeed(t, max(seeds(t)/10, 20), run, func(seed uint64, m *model) bool {
		region := cloned(m)
		if region < 0 {
			return true
		}
		runs++
		fences := [2]record.Federation{federationOf(t, m, region), federationOf(t, m, modelRegions)}
		if fences[0].Fence == record.FenceClone || fences[1].Fence == record.FenceClone {
			stopped++
		}
		for i := range fences {
			if fences[i].Incarnation > 12 {
				t.Errorf("seed %d: copy %d is in incarnation %d", seed, i, fences[i].Incarnation)
			}
		}
		if bad := m.wrong(); bad != "" {
			t.Errorf("seed %d: %s; %v", seed, bad, m.stats)
		}
		return !t.Failed()
	})
	if stopped == 0 {
		t.Errorf("no copy ever stopped in %d runs", runs)
	}
	t.Logf("a copy stopped in %d of %d runs", stopped, runs)
}
