package state_test

import (
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

func TestDeferredCopies(t *testing.T) {
	for then, want := range map[string]string{"nothing": "", "unpeer": "", "regained": "again", "followed": "next", "adopted": "v"} {
		t.Run(then, func(t *testing.T) {
			w, s := protectedReceiver(t, record.LevelMoves)
			w.take(t, s.one(put("config:deleted", "v")))
			op := s.one(append(unexportAll(), del("config:deleted"))...)
			op.Import.Defer = true
			if op.Level() != record.LevelMoves {
				t.Errorf("the import needs level %d", op.Level())
			}
			w.take(t, op)
			w.retains(t, protectiveNames)
			before, found, err := state.Get(w.kv, key("config:a"), 0)
			if err != nil || !found || w.shown(t, "config:deleted", 0) != "" {
				t.Fatalf("want only the unexported record: found %v, %v", found, err)
			}
			switch then {
			case "unpeer":
				w.ok(t, "unpeer 2 -")
			case "regained":
				w.take(t, s.one(put("config:a", "again")))
			case "followed":
				next := newSource(3, s.channel)
				next.set(put("config:a", "next"))
				w.ok(t, "link 3 9 1")
				w.take(t, append(next.snapshot(), adopting(3, 2))...)
			case "adopted":
				w.take(t, adopting(1, 2))
			}
			var copies [][]byte
			if err := state.EachDeferred(w.kv, 2, s.channel, func(c *record.DeferredCopy) error {
				copies = append(copies, record.AppendDeferredCopy(nil, c))
				return nil
			}); err != nil || len(copies) != len(protectedNames) {
				t.Fatalf("%d deferred copies: %v", len(copies), err)
			}
			for i, c := range copies {
				w.take(t, record.Op{Type: record.OpBackfill, Backfill: &record.Backfill{RegionID: s.region, Channel: s.channel, Hide: [][]byte{c, c, {0}}}})
				if _, f := w.feedState(t, 2, s.channel); f.Deferred != (i+1 < len(copies)) {
					t.Errorf("deferred is %v after %d copies", f.Deferred, i+1)
				}
			}
			w.settle(t)
			w.retains(t, protectiveNames)
			after, found, err := state.Get(w.kv, key("config:a"), 0)
			if err != nil || string(after.Value) != want || found && after.CreateRevision != before.CreateRevision {
				t.Errorf("got %q created at %d, want %q created at %d: %v", after.Value, after.CreateRevision, want, before.CreateRevision, err)
			}
		})
	}
}
