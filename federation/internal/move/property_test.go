package move

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func (w *world) tookAnyOver() bool {
	return slices.ContainsFunc(w.sites, func(s *site) bool {
		return slices.ContainsFunc(s.Chain, func(step Step) bool { return step.Kind != Planned })
	})
}

// check verifies what must hold at every moment.
func (w *world) check() {
	writable := 0
	for _, s := range w.sites {
		if s.Writable() {
			writable++
		}
		if n := len(s.changes); n > 1 && s.last().after != s.changes[n-2].request {
			w.failf("a condition matched a value that its writer had not read")
		}
		for _, other := range w.sites {
			if s.Chain.Competes(other.Chain) && !w.force {
				w.failf("chains compete without a forced takeover")
			}
			if s.Chain.Head().ID != other.Chain.Head().ID && s.Chain.Covers(other.Chain) && other.Chain.Covers(s.Chain) {
				w.failf("two chains replace each other")
			}
		}
	}
	if writable > 1 && !w.tookAnyOver() {
		w.failf("two regions accept writes")
	}
}

// finish settles the federation, with one forced takeover if chains compete, and verifies the result.
func (w *world) finish() {
	w.settle()
	if s := w.sites[w.IntN(len(w.sites))]; slices.ContainsFunc(w.sites, func(o *site) bool { return s.Chain.Competes(o.Chain) }) {
		s.Force(w.Uint64(), w.peers(s))
		s.publish()
		w.counts["decision"]++
		w.settle()
	}
	home := w.sites[w.sites[0].Chain.Head().Home[0]-1]
	var superseded, surviving []change
	for _, s := range w.sites {
		if s.Chain.Head().ID != home.Chain.Head().ID || !slices.Equal(s.changes, home.changes) || !home.Writable() || s.Vote.ID != 0 {
			w.failf("the regions do not agree on a writable home")
		}
		if superseded = append(superseded, s.superseded...); s != w.lost {
			surviving = append(surviving, s.superseded...)
		}
	}
	w.counts["superseded"] += len(superseded)
	w.counts["write"] += len(w.acknowledged)
	if len(superseded) > 0 && !w.tookAnyOver() {
		w.failf("a move has set changes aside")
	}
	for _, request := range w.acknowledged {
		if !slices.ContainsFunc(slices.Concat(home.changes, superseded), func(c change) bool { return c.request == request }) {
			w.failf("an acknowledged write is lost")
		}
	}
	for _, c := range w.reached {
		if !slices.Contains(home.changes, c) && !slices.Contains(surviving, c) {
			w.failf("a change that reached a survivor is lost")
		}
	}
}

func simulate(seed uint64, r rules, counts map[string]int) error {
	w := newWorld(seed, r, counts)
	w.run(600)
	w.finish()
	return w.err
}

func TestProperty_Protocol(t *testing.T) {
	seeds, err := strconv.Atoi(cmp.Or(os.Getenv("SUPERCLUSTER_MOVE_SEEDS"), "300"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		rules
		reaches string
	}{
		{rules{}, "move write"},
		{rules{takeovers: true}, "move write takeover superseded"},
		{rules{takeovers: true, force: true}, "move write takeover superseded forced decision"},
	} {
		counts := map[string]int{}
		for seed := range uint64(seeds) {
			if err := simulate(seed, c.rules, counts); err != nil {
				t.Fatalf("seed %d with %+v: %v", seed, c.rules, err)
			}
		}
		for event := range strings.FieldsSeq(c.reaches) {
			if counts[event] < seeds/10 {
				t.Errorf("the seeds of %+v rarely reach a %s: %v", c.rules, event, counts)
			}
		}
	}
}

func TestProperty_NoRuleIsRedundant(t *testing.T) {
	for _, c := range []struct {
		rules
		want string
	}{
		{rules{resumeOnTimeout: true}, "two regions accept writes"},
		{rules{forgetRefusals: true}, "two regions accept writes"},
		{rules{acceptBehind: true}, "a move has set changes aside"},
		{rules{forgetRequests: true}, "applied is reported as failed"},
		{rules{takeovers: true, releaseLastChange: true}, "a condition matched"},
		{rules{takeovers: true, forgetVotes: true}, "chains compete"},
		{rules{takeovers: true, ignoreOutcomes: true}, "chains compete"},
		{rules{force: true, equalJumps: true}, "a condition matched"},
		{rules{force: true, onlyHomesList: true}, "reached a survivor is lost"},
	} {
		found := false
		for seed := uint64(0); seed < 2000 && !found; seed++ {
			err := simulate(seed, c.rules, map[string]int{})
			found = err != nil && strings.Contains(err.Error(), c.want)
		}
		if !found {
			t.Errorf("no seed fails with %q under %+v", c.want, c.rules)
		}
	}
}
