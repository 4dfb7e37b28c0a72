//go:build integration

package keyspace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestIndex_FindsTheWatchersOfAKey(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		g, x := &generator{Rand: rand.New(rand.NewPCG(seed, 2))}, newIndex()
		var all []*watcher
		for range 500 {
			if i := g.IntN(len(all) + 1); i < len(all) && g.IntN(5) < 2 {
				x.remove(all[i])
				all = slices.Delete(all, i, i+1)
			} else {
				all = append(all, &watcher{Watch: Watch{Span: g.span()}})
				x.add(all[len(all)-1])
			}
			key, found := g.key(), map[*watcher]int{}
			x.each(key, func(g *group) bool {
				for w := range g.watchers {
					found[w]++
				}
				return true
			})
			for _, w := range all {
				if found[w] > 1 || (found[w] == 1) != w.Contains(key) {
					t.Fatalf("seed %d: %q is found %d times in %q", seed, key, found[w], w.Span)
				}
			}
			if x.watches(key) != (len(found) > 0) || len(x.all()) != len(all) {
				t.Fatalf("seed %d: the index disagrees with itself about %q", seed, key)
			}
		}
		for _, w := range all {
			x.remove(w)
		}
		if !x.empty() {
			t.Errorf("seed %d: the index is not empty", seed)
		}
	}
}

// A large revision goes to many watchers, between two small ones.
func TestWatch_ManyWatchersOfALargeRevision(t *testing.T) {
	t.Parallel()
	const keys, watching = 1000, 700
	n := startNodes(t, 1)[0]
	for name, span := range map[string]func(int) Span{
		"one span":       func(int) Span { return Prefix("k") },
		"distinct spans": func(i int) Span { return Span{"k", fmt.Sprint("l", i)} },
	} {
		var puts []Op
		for i := range keys {
			puts = append(puts, put(fmt.Sprint("k", i), ""))
		}
		n.do(t, puts...)
		f := n.follow(t)
		for i := range watching {
			must(0, f.Add(Watch{ID: int64(i), Span: span(i)}))
		}
		first := n.do(t, put("k0", ""))
		n.do(t, Op{Delete: &Delete{Span: Prefix("k")}})
		last := n.do(t, put("k0", ""))
		// The watchers of this stream will start behind.
		late := n.follow(t)
		f.RequestProgress()
		for ctx := within(t); f.progress < last; {
			must(0, f.read(ctx))
			if held := f.heldEvents(); held > maxCollected+2*catchUpDeliveries {
				t.Fatalf("%s: the queue holds %d events", name, held)
			}
		}
		f.Close()
		for i := range watching {
			must(0, late.Add(Watch{ID: int64(i), Span: span(i), Start: first}))
		}
		late.readTo(t, last)
		late.Close()
		for id := range int64(watching) {
			if len(f.events[id]) != keys+2 || len(late.events[id]) != keys+2 {
				t.Fatalf("%s: watcher %d has %d and %d events", name, id, len(f.events[id]), len(late.events[id]))
			}
		}
	}
}

// heldEvents counts the events in the queue, and those that messages share only once.
func (s *Stream) heldEvents() (n int) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	seen := map[**Event]bool{}
	for _, m := range s.queue {
		if last := len(m.Events) - 1; last >= 0 && !seen[&m.Events[last]] {
			seen[&m.Events[last]], n = true, n+len(m.Events)
		}
	}
	return n
}
