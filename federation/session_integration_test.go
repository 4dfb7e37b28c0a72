//go:build integration

package federation

import (
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestSession_Adoption(t *testing.T) {
	withSessions(t, func(w *world, a, b, c *site) {
		kept := a.sessionPut(config("kept"), "new")
		w.converge(time.Minute)
		w.isolate(a, true)
		lost := a.sessionPut(config("app"), "new")
		b.adopts(b, time.Minute, "")
		next := b.sessionPut(config("next"), "new")
		w.until(time.Minute, "the disagreement", func() bool { return len(c.status().GetDisagreements()) > 0 })
		c.sessionFails(next, fault.Unavailable, "disagree about the home")
		c.adopts(b, time.Minute, "")
		c.sessionShows(next)
		check := func(regions ...*site) {
			t.Helper()
			for _, s := range regions {
				s.sessionShows(kept)
				s.sessionFails(lost, fault.Compacted, "lost")
			}
		}
		check(b, c)

		w.isolate(a, false)
		w.until(time.Minute, "the lost write arrives", func() bool {
			return b.fed().progress.Await(w.t.Context(), a.id, lost.Incarnation, lost.Revision, record.ClassConfig) == nil
		})
		check(b, c)
		a.adopts(b, time.Minute, "")
		w.awaitMilestone(a, b, c)
		check(a, b, c)

		later := kept // a later token of the former home does not block reads of the adopted records
		later.Write = a.sessionPut(instance("web/1"), "up").Write
		for _, s := range w.regions {
			s.sessionShows(later)
		}
		b.do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: a.id, Removed: true}})
		w.until(time.Minute, "the removal", func() bool { return b.instancesOf(a) == 0 && b.fed().peers.Find(a.id) == nil })
		check(b)
	})
}

func TestSession_AcceptedLoss(t *testing.T) {
	withSessions(t, func(w *world, a, b, c *site) {
		backup := a.store.pin()
		kept := a.sessionPut(config("kept"), "new")
		w.converge(time.Minute)
		w.isolate(b, true)
		lost := a.sessionPut(config("app"), "new")
		c.sessionShows(lost)
		w.isolate(c, true)
		a.comesBack(backup)
		w.heal(a, b)
		w.until(time.Minute, "the recovery from one peer", func() bool { return a.has(a, kept.key, kept.value) })
		registered := a.sessionPut(instance("web/1"), "up")
		a.sessionShows(registered)
		b.sessionFails(registered, fault.Unavailable, "fenced")
		a.sessionFails(lost, fault.Unavailable, "lost")
		if _, err := a.fed().Admin().Unfence(w.t.Context(), record.Writer{}); err != nil {
			t.Fatal(err)
		}
		w.isolate(c, false)
		w.awaitMilestone(a, b, c)
		w.converge(time.Minute)
		for _, s := range w.regions {
			s.sessionShows(kept)
			s.sessionShows(registered)
			s.sessionFails(lost, fault.Compacted, "lost")
		}
	})
}

func TestSession_AdopterIsRestored(t *testing.T) {
	for _, recovers := range []bool{true, false} {
		withSessions(t, func(w *world, a, b, c *site) {
			backup := b.store.pin()
			write := a.sessionPut(config("app"), "new")
			w.converge(time.Minute)
			w.isolate(a, true)
			b.adopts(b, time.Minute, "")
			c.adopts(b, time.Minute, "")
			c.sessionShows(write)
			proof := b.head(uint32(record.ClassConfig), record.FeedPosition{Incarnation: 1, Sequence: 5000}, record.Digest{})
			b.comesBack(backup)
			if recovers {
				w.heal(b, c)
			} else {
				b.do(record.Op{Type: record.OpFence, SetFence: &record.SetFence{Fence: record.FenceHealing, Proof: proof}})
			}
			time.Sleep(time.Minute) // virtual: it recovers what it can
			if _, err := b.fed().Admin().Unfence(w.t.Context(), record.Writer{}); err != nil {
				w.t.Fatal(err)
			}
			w.heal(b, c)
			time.Sleep(time.Minute) // virtual: the new incarnation replicates
			if recovers {
				b.sessionShows(write)
				c.sessionShows(write)
			} else {
				c.sessionFails(write, fault.Compacted, "later lost adopted records")
			}
		})
	}
}
