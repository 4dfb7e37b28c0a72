//go:build integration

package federation

import (
	"fmt"
	"testing"
	"time"

	"supercluster/federation/placement"
	"supercluster/region/record"
)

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
