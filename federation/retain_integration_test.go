//go:build integration

package federation

import (
	"fmt"
	"testing"
	"time"

	"supercluster/federation/placement"
	"supercluster/region/record"
	"supercluster/region/state"
)

func TestRetain_SnapshotTellsDeletedFromWithheld(t *testing.T) {
	for _, way := range []string{"placement", "selector"} {
		withDenials(t, func(w *world, a, b, c *site) {
			w.isolate(b, true)
			w.isolate(c, true)
			time.Sleep(time.Minute) // virtual: the connections end
			a.delete(denial("old"))
			if way == "placement" {
				a.place("kept", c)
			} else {
				a.exportConfig(record.Selector{{Name: "old"}})
			}
			time.Sleep(time.Second) // virtual: the backfill
			var feed record.FeedState
			if err := a.fed().here.Read(func(r state.Reader) (err error) {
				feed, _, err = state.FeedStateOf(r, state.AliasSelf, uint32(record.ClassConfig))
				return err
			}); err != nil {
				w.t.Fatal(err)
			}
			a.do(record.Op{Type: record.OpTrimFeed, TrimFeed: &record.TrimFeed{RegionID: a.id, Channel: uint32(record.ClassConfig), Through: feed.Position.Sequence}})
			w.heal(a, b)
			b.awaitRetained(time.Minute, "kept:not-exported old:not-exported")
			b.awaitRetained(map[string]time.Duration{"placement": 4 * time.Second, "selector": 20 * time.Second}[way], "kept:not-exported")
			time.Sleep(time.Minute) // virtual
			if !b.has(a, denial("kept"), "deny") || b.has(a, denial("old"), "deny") {
				w.t.Errorf("%s: shown are %v", way, b.shown(a))
			}
		})
	}
}

func TestRetain_DeletedWhileOutsideTheAudience(t *testing.T) {
	withDenials(t, func(w *world, a, b, c *site) {
		a.exportConfig(nil, c.id)
		a.put(config("app"), "2")
		time.Sleep(time.Minute) // virtual
		b.awaitRetained(time.Second, "kept:not-exported old:not-exported")
		a.delete(denial("old"))
		a.exportConfig(nil)
		b.awaitRetained(time.Minute, "")
		w.converge(time.Minute)
	})
}

func TestRetain_LostByARestoredHome(t *testing.T) {
	withDenials(t, func(w *world, a, b, _ *site) {
		backup := a.store.pin()
		a.put(denial("late"), "deny")
		w.converge(time.Minute)
		w.isolate(a, true)
		time.Sleep(time.Minute) // virtual: the connections end
		a.store.Restore(backup)
		a.do(record.Op{Type: record.OpMint, Mint: &record.Mint{Incarnation: 1, Seen: 1, Operator: true}})
		w.isolate(a, false)
		time.Sleep(2 * time.Minute) // virtual
		b.awaitRetained(time.Second, "late:lost")
		a.put(denial("late"), "deny")
		b.awaitRetained(time.Second, "")
	})
}

func TestRetain_ManyRecords(t *testing.T) {
	withDenials(t, func(w *world, a, b, _ *site) {
		for i := range 1100 {
			a.put(denial(fmt.Sprint("n", i)), "deny")
		}
		w.converge(time.Minute)
		b.federate(b)
		time.Sleep(time.Second) // virtual: the remap
		table := b.fed().placements
		first, more, err := table.ListRetained(allRetained, "")
		if err != nil || !more {
			w.t.Fatalf("the first page has %d records: %v", len(first), err)
		}
		if rest, more, err := table.ListRetained(allRetained, first[len(first)-1].Cursor()); err != nil || more || len(first)+len(rest) != 1102 {
			w.t.Fatalf("the pages have %d and %d records: %v", len(first), len(rest), err)
		}
		if n, err := table.DiscardRetained(w.t.Context(), placement.Selection{Tenant: 1, Namespace: 1, Prefix: "n"}, record.Writer{}); err != nil || n != 1100 {
			w.t.Fatalf("discarded %d: %v", n, err)
		}
		b.awaitRetained(time.Second, "kept:home-changed old:home-changed")
	})
}
