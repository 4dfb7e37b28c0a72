package move

import (
	"slices"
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

// compete reports whether only an operator can decide between two chains.
func compete(a, b Chain) bool { return !a.Covers(b) && !b.Covers(a) }
