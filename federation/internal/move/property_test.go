package move

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// check verifies what must hold at every moment.
func (w *world) check() {
	for _, s := range w.sites {
		if n := len(s.changes); n > 1 && s.last().after != s.changes[n-2].request {
			w.failf("a condition matched a value that its writer had not read")
		}
		for _, other := range w.sites {
			if s != other && s.Writable() && other.Writable() && !takeoverBetween(s.Chain, other.Chain) {
				w.failf("two regions accept writes")
			}
			if compete(s.Chain, other.Chain) && !w.force {
				w.failf("chains compete without a forced takeover")
			}
			if s.Chain.Head().ID != other.Chain.Head().ID && s.Chain.Covers(other.Chain) && other.Chain.Covers(s.Chain) {
				w.failf("two chains replace each other")
			}
		}
	}
}

// finish settles the federation, with one forced takeover if a region is lost or chains compete. It then
// makes a last move, and verifies the result.
func (w *world) finish() {
	w.settle()
	all := w.survivors()
	if s := all[w.IntN(len(all))]; w.lost != nil || slices.ContainsFunc(all, func(o *site) bool { return compete(s.Chain, o.Chain) }) {
		w.takeOver(s, "decision", s.Force)
		s.publish()
		w.settle()
	}
	home := all[w.IntN(len(all))]
	for _, s := range all {
		_ = s.Offer(home.Self) // only the home can
		s.publish()
	}
	w.settle()
	kept := slices.Clone(home.changes)
	for _, s := range all {
		if s.Chain.Head().ID != home.Chain.Head().ID || !slices.Equal(s.changes, home.changes) || !home.Writable() || s.Vote != (Attempt{}) {
			w.failf("the regions do not agree on a writable home")
		}
		kept = append(kept, s.superseded...)
	}
	w.counts["superseded"] += len(kept) - len(home.changes)
	w.counts["write"] += len(w.acknowledged)
	for _, request := range w.acknowledged {
		if w.lost == nil && !slices.ContainsFunc(kept, func(c change) bool { return c.request == request }) {
			w.failf("an acknowledged write is lost")
		}
	}
	for _, s := range all {
		for c := range s.held {
			if !slices.Contains(kept, c) {
				w.failf("a change that reached a survivor is lost")
			}
		}
	}
}

// A target that cannot follow the chain, for example because it is full, must not leave the home paused.
func TestRefuse_ByATargetThatIsBehind(t *testing.T) {
	first := Chain{{Home: Region{1}}}
	a, b, c := State{Self: Region{1}, Chain: first}, State{Self: Region{2}, Chain: first}, State{Self: Region{3}, Chain: first}
	if a.Offer(b.Self) != nil || !b.Accept(&a) || b.Offer(c.Self) != nil || b.Writable() {
		t.Fatalf("%+v", b)
	}
	c.Refuse(&b)
	if b.Observe(&c); !b.Writable() {
		t.Errorf("the home is still paused: %+v", b)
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
		{rules{takeovers: true, force: true}, "move write takeover superseded forced decision loss"},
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

func TestProperty_FindsSeededFaults(t *testing.T) {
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
		{rules{force: true, ignoreLocal: true}, "a condition matched"},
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

// compete reports whether only an operator can decide between two chains.
func compete(a, b Chain) bool { return !a.Covers(b) && !b.Covers(a) }
