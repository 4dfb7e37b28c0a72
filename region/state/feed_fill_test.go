package state_test

import (
	"slices"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

// No step of a backfill leaves a route in a channel without the policies of its namespace.
func TestBackfill_PoliciesEncloseRoutes(t *testing.T) {
	h := newHome(t)
	h.ok(t, "raise 6")
	h.ok(t, "channel 2 2 all x")
	h.backfillAll(t, 100)
	names := []string{"route:a1", "route:a2", "config:a3", "gateway:a4", "waf:a5", "access:a6"}
	for _, name := range names {
		h.ok(t, "put "+name+" v")
	}
	for _, c := range []struct {
		selector string
		want     int
	}{{"a", len(names)}, {"x", 0}} {
		h.ok(t, "channel 2 2 all "+c.selector)
		carried := map[record.Kind]int{}
		for _, st := h.feedState(t, 1, 2); st.Backfilling; _, st = h.feedState(t, 1, 2) {
			h.take(t, record.Op{Type: record.OpBackfill, Backfill: &record.Backfill{Channel: 2, Step: st.Step, From: st.Next, Limit: 1}})
			items, _, err := state.FeedContent(h.kv, state.AliasSelf, 2, nil, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			clear(carried)
			for _, it := range items {
				k, _ := record.DecodeFeedKey(it.Key)
				carried[k.Kind]++
			}
			if carried[record.KindRoute]+carried[record.KindGateway] > 0 && carried[record.KindWAF]+carried[record.KindAccess] < 2 {
				t.Fatalf("selector %s: the channel carries %v", c.selector, carried)
			}
		}
		if _, st := h.feedState(t, 1, 2); int(st.Records) != c.want {
			t.Errorf("selector %s: %d records at the end, want %d", c.selector, st.Records, c.want)
		}
	}
}

func TestFillOf(t *testing.T) {
	w, s := connected(t, record.ClassConfig)
	fill := func(when string, inProgress bool) state.Fill {
		t.Helper()
		f, err := state.FillOf(w.kv, s.region)
		if err != nil || f.InProgress != inProgress {
			t.Fatalf("%s: %+v, %v", when, f, err)
		}
		return f
	}
	w.take(t, s.one(put("route:a", "1")))
	fill("while following", false)

	s.set(put("route:b", "1"), put("config:c", "1"))
	s.at.Sequence += 100
	chunks := s.snapshot("config:c")
	w.take(t, chunks[0])
	f := fill("after the first chunk", true)
	if rec, _, err := state.Get(w.kv, key("route:b"), 0); err != nil || f.Revision != rec.ModifyRevision {
		t.Errorf("the fill is at revision %d, the route at %d (%v)", f.Revision, rec.ModifyRevision, err)
	}
	if keys, err := state.UnfinishedRoutes(w.kv); err != nil || !slices.Equal(keys, []record.Key{key("route:b")}) {
		t.Errorf("unfinished routes: %v (%v)", keys, err)
	}
	w.take(t, chunks[1])
	fill("after the last chunk", false)

	w.ok(t, "take 2 a")
	fill("during a remap", true)
	w.backfillAll(t, 1)
	fill("after the remap", false)

	services := newSource(2, uint32(record.ClassServices))
	services.set(put("service:a", "1"), put("service:b", "1"))
	services.at.Sequence++
	w.take(t, services.snapshot("service:b")[0])
	fill("during the first snapshot of another class", false)

	s.at.Sequence++
	w.take(t, s.snapshot("config:c")[0])
	fill("during a second snapshot", true)
	w.ok(t, "unpeer 2")
	w.backfillAll(t, 100)
	fill("after the peer is removed", false)
}
