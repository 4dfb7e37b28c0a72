package feed

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/scale"
)

// seeds returns the number of runs of the property test. 200 are enough to reach every event that it requires.
func seeds(t *testing.T) int { return scale.Seeds(t, 200) }

func runModel(t testing.TB, seed uint64, w rules, p plan) *model {
	m := newModel(t, seed, w)
	m.run(p)
	m.settle()
	return m
}

// eachSeed runs the model on both processors until fn says stop.
func eachSeed(t *testing.T, n int, run func(seed uint64) *model, fn func(seed uint64, m *model) bool) {
	var (
		mu   sync.Mutex
		wg   sync.WaitGroup
		next uint64
		done bool
	)
	for range 2 {
		wg.Go(func() {
			for {
				mu.Lock()
				seed := next
				next++
				over := done || seed >= uint64(n)
				mu.Unlock()
				if over {
					return
				}
				m := run(seed)
				mu.Lock()
				done = !fn(seed, m) || done
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

// planOf mixes: a seventh of the plans has two living copies of a region, with restores or without, with hostile relays or without.
func planOf(seed uint64) plan {
	return plan{steps: 700, restores: seed%4 != 0, forging: seed%3 == 0, clones: seed%7 == 1}
}

// wrong says what must never be; empty if nothing of it was.
func (m *model) wrong() string {
	bad := slices.Concat(m.diverged(), m.halted(), m.talking())
	if m.backwards > 0 {
		bad = append(bad, fmt.Sprintf("%d times back in time", m.backwards))
	}
	if m.forged > 0 {
		bad = append(bad, fmt.Sprintf("%d forged records taken over", m.forged))
	}
	if m.untouched > 0 {
		bad = append(bad, fmt.Sprintf("a region fenced itself %d times that nobody had restored or cloned", m.untouched))
	}
	return strings.Join(bad, "; ")
}

// cloned finds the region that has two copies, -1 if none has.
func cloned(m *model) int {
	for n := range modelRegions {
		if len(m.nodes) > modelRegions && m.nodes[n].id == m.nodes[modelRegions].id {
			return n
		}
	}
	return -1
}

func federationOf(t testing.TB, m *model, n int) record.Federation {
	t.Helper()
	f, _, err := state.ReadFederation(m.nodes[n].kv)
	if err != nil {
		t.Fatal(err)
	}
	return f
}
