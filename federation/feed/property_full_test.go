//go:build full

package feed

import (
	"testing"
)

// No receiver has, in silence, anything else than what the home has; and nobody goes back in time. Loss, duplicates,
// reordering, partitions, relays, trims, selectors that change, restores from old backups, marked and not, relays
// that forge, and regions of which two copies live.
func TestProperty_NothingDivergesInSilence(t *testing.T) {
	total := map[string]int{}
	failed := 0
	eachSeed(t, seeds(t), func(seed uint64) *model { return runModel(t, seed, rules{}, planOf(seed)) }, func(seed uint64, m *model) bool {
		for k, v := range m.stats {
			total[k] += v
		}
		if bad := m.wrong(); bad != "" {
			t.Errorf("seed %d: %s; %v", seed, bad, m.stats)
			failed++
		}
		return failed < 5
	})
	t.Log(total)
	for _, what := range []string{"restored", "cloned", "stopped half-way", "fence 1", "18 0", "18 10", "19 0", "19 10", "refused server-behind", "from a tail"} {
		if total[what] == 0 {
			t.Errorf("%q never happened: the runs prove nothing about it", what)
		}
	}
}
