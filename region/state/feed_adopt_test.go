package state_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"supercluster/region/record"
	"supercluster/region/state"
)

func adopting(home, from uint64) record.Op {
	return record.Op{Type: record.OpPlace, Place: &record.Place{
		Tenant: 1, Namespace: 1, UID: regionID(9), Name: "default", Home: regionID(home), From: regionID(from), Value: []byte("adopted"),
	}}
}

// TestAdopt_NothingDisappears runs the steps of all remaps and backfills in any order, in each of the three roles, while the former home withdraws a
// record. Every name has a value after every step.
func TestAdopt_NothingDisappears(t *testing.T) {
	const channel = 2
	rapid.Check(t, func(rt *rapid.T) {
		role := rapid.SampledFrom([][2]uint64{{1, 2}, {3, 2}, {3, 1}}).Draw(rt, "home and former home")
		home, from := role[0], role[1]
		w, old, next := newRegion(t), newSource(2, channel), newSource(3, channel)
		for _, line := range []string{"peer 2 two", "peer 3 three", "link 2 9 1", "link 3 9 1", fmt.Sprint("place 1 1 9 default - ", from), "channel 0 1 all", "channel 0 2 all"} {
			w.ok(t, line)
		}
		for _, name := range []string{"a", "b", "c"} {
			old.set(put("config:"+name, "old"))
			if from == 1 {
				w.ok(t, "put config:"+name+" old")
			}
		}
		next.set(put("config:a", "old"), put("config:b", "old"), put("config:c", "new"))
		w.take(t, append(old.snapshot(), next.snapshot()...)...)
		w.backfillAll(t, 100)
		w.take(t, adopting(home, from))
		for _, region := range rapid.Permutation([]uint64{0, 1, 1, 1, 2, 2, 2, 3, 3, 3}).Draw(rt, "steps") {
			if region == 0 {
				w.take(t, old.one(del("config:b")))
			} else if _, s := w.feedState(t, region, channel); s.Backfilling {
				w.take(t, record.Op{Type: record.OpBackfill, Backfill: &record.Backfill{RegionID: regionID(region), Channel: channel, Step: s.Step, From: s.Next, Limit: 1}})
			}
			for _, name := range []string{"a", "b", "c"} {
				if w.shown(t, "config:"+name, 0) == "" {
					rt.Fatalf("%s disappeared", name)
				}
			}
			if _, _, err := state.FeedContent(w.kv, state.AliasSelf, channel, nil, 1<<20); err != nil {
				rt.Fatal(err)
			}
		}
		w.backfillAll(t, 100)
		checkFeed(t, w)
		kept, err := state.ReadRange(w.kv, record.Range{Shard: 1, Tenant: 1, Namespace: 1, Kind: record.KindSuperseded, Scope: record.ScopeRegion}, 0)
		_, exported := w.feedState(t, 1, channel)
		got := fmt.Sprintf("%s, %d kept, %d exported", w.shown(t, "config:c", 0), len(kept.Records), exported.Records)
		want := map[[2]uint64]string{{1, 2}: "old, 0 kept, 3 exported", {3, 2}: "new, 0 kept, 0 exported", {3, 1}: "new, 1 kept, 1 exported"}[role]
		if err != nil || got != want {
			rt.Fatalf("%s, want %s: %v", got, want, err)
		}
	})
}

func TestAdopt_Placement(t *testing.T) {
	w := newReceiver(t)
	w.take(t, adopting(1, 2), adopting(1, 2))
	w.refused(t, adopting(1, 3), record.StatusStale, "is not the home")
	w.refused(t, adopting(1, 7), record.StatusInvalid, "nothing to adopt")
	if commits := w.take(t, adopting(1, 0)); len(commits) > 0 {
		t.Error("a plain placement with the same home replaced the record of the adoption")
	}
	row, _, err := w.kv.Get(record.AppendFederatedKey(nil, 1, 1))
	const want = "02" + "09000000000000000000000000000000" + "0764656661756c74" + "02" + "00010202" + "046f776e2f010100"
	if got := fmt.Sprintf("%x", row); err != nil || got != want {
		t.Errorf("the row is %s: %v", got, err)
	}
}
