//go:build integration

package federation

import (
	"context"
	"testing"
	"time"

	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/region/state"
)

// exchange moves two placements between two homes while a third region is away.
type exchange struct {
	a, b  *site
	homes map[string]*site // by prefix
	kept  []record.Record
}

// newExchange gives each home one placement, and isolates the third region.
func newExchange(a, b, c *site) *exchange {
	x := &exchange{a: a, b: b, homes: map[string]*site{"": a, "eu/": a}}
	for _, name := range []string{"eu/x", "eu/gone", "gone", "z"} {
		a.put(config(name), "old")
	}
	x.move("e")
	a.w.converge(time.Minute)
	for _, name := range []string{"app", "eu/x", "z"} {
		rec, _, _ := state.Get(c.store.pin(), config(name), 0)
		x.kept = append(x.kept, rec)
	}
	a.w.isolate(c, true)
	time.Sleep(time.Minute) // virtual: the connections end
	return x
}

// move moves the prefix eu/ for each e, and the rest of the namespace for each r.
func (x *exchange) move(sequence string) {
	for _, letter := range sequence {
		prefix := map[rune]string{'e': "eu/"}[letter]
		x.homes[prefix] = map[*site]*site{x.a: x.b, x.b: x.a}[x.homes[prefix]]
		x.a.moves(prefix, x.homes[prefix], "")
	}
}

func (x *exchange) trimLogs() {
	x.a.w.converge(time.Minute, x.a, x.b)
	for _, s := range []*site{x.a, x.b} {
		s.trimsLogsOf(x.a)
		s.trimsLogsOf(x.b)
	}
}

func TestMoveHome_DeferredCopiesAreStaleAndExpire(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		x := newExchange(a, b, c)
		writes := []sessionWrite{a.sessionPut(config("app"), "new"), b.sessionPut(config("eu/x"), "new")}
		x.move("er")
		x.trimLogs()
		c.delays(time.Hour, isPlacement)
		w.isolate(c, false)
		w.until(30*time.Second, "the region is back", func() bool { return c.direct(a) && c.direct(b) })
		time.Sleep(10 * time.Second) // virtual: the snapshots and several probes arrive
		for _, write := range writes {
			if !c.has(write.by, write.key, "old") || c.age(write.by) < time.Minute || c.awaitWrite(write, write.key.Name, false) == nil {
				w.t.Errorf("%s is missing or counts as current, with an age of %v", write.key.Name, c.age(write.by))
			}
		}
		deferring := a
		if f, _, _ := state.FeedStateOf(c.store.pin(), c.alias(a), uint32(record.ClassConfig)); !f.Deferred {
			deferring = b
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, err := c.fed().Adopter().Adopt(ctx, adoption.Order{Space: defaultSpace, Prefix: map[*site]string{b: "eu/"}[deferring], Home: c.id, Force: true})
		w.ends(err, "has not finished yet")
		w.until(time.Minute, "the copies are hidden", func() bool {
			return !c.has(a, config("app"), "old") && !c.has(b, config("eu/x"), "old") && max(c.age(a), c.age(b)) < 2*time.Second
		})
	})
}
