package state_test

import (
	"fmt"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

// documentEntries are the entries of a healing region that restored a channel document from a peer.
func documentEntries(t *testing.T) []record.Entry { return proposed(documentHistory(t).kept) }

// A healing region restores documents of its channels from peers, and backfills them in its next incarnation.
func TestSetChannel_BroughtBack(t *testing.T) { documentHistory(t) }

func documentHistory(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.offers(t)
	w.ok(t, "put config:app/b 1")
	w.apply(t, &record.Entry{Level: record.LevelDocuments})
	set := func(change func(*record.Channel)) record.Op {
		c := record.Channel{ID: 9, Name: "late", Class: record.ClassConfig, Projection: record.ProjectionFull, Generation: 1<<32 | 3}
		change(&c)
		return record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: c}}
	}
	late := set(func(*record.Channel) {})
	w.refused(t, late, record.StatusStale, "does not heal")
	w.take(t, fence(record.FenceHealing, record.FeedHead{Region: regionID(1), Channel: 9, Position: record.FeedPosition{Incarnation: 1, Sequence: 5}}))
	w.refused(t, set(func(c *record.Channel) { c.ID = 0 }), record.StatusInvalid, "no channel 0")
	w.refused(t, set(func(c *record.Channel) { c.Class = 99 }), record.StatusInvalid, "class")
	w.refused(t, set(func(c *record.Channel) { c.ID, c.Generation = 4, 1<<32|1 }), record.StatusStale, "not older")
	w.refused(t, set(func(c *record.Channel) { c.ID = 4 }), record.StatusExists, "another class")
	w.refused(t, set(func(c *record.Channel) { c.Name = "all" }), record.StatusExists, "all")
	w.take(t, late)
	w.refused(t, late, record.StatusStale, "not older")
	w.ok(t, "heal put config:app/a 1")
	if _, s := w.feedState(t, 1, 9); s.Backfilling || s.Records != 1 || s.Position.Incarnation != 1 {
		t.Errorf("before the new incarnation: %+v", s)
	}
	w.ok(t, "mint 1 0")
	w.backfillAll(t, 1)
	if _, s := w.feedState(t, 1, 9); s.Records != 2 || s.Position.Incarnation != 2 {
		t.Errorf("in the new incarnation: %+v", s)
	}
	if r := w.ok(t, "channel 0 2 next"); r.ID != 10 {
		t.Errorf("the next channel is %d", r.ID)
	}
	docs, err := state.Channels(w.kv)
	if err != nil || len(docs) != 6 || docs[4].Name != "late" || docs[4].Generation != 2<<32|1 {
		t.Errorf("%+v, %v", docs, err)
	}
	checkFeed(t, w)
	return w
}

// A large channel that yields to a document is emptied in steps. If they stop, the next incarnation fills it again.
func TestSetChannel_EmptiesInSteps(t *testing.T) {
	const records = 1100
	for _, finished := range []bool{true, false} {
		w := newWorld(t)
		w.ok(t, "identity 1 dc1")
		w.offers(t)
		for i := range records {
			w.ok(t, fmt.Sprintf("put config:app/%d 1", i))
		}
		w.apply(t, &record.Entry{Level: record.LevelSurvival})
		proof := record.FeedHead{Region: regionID(1), Channel: 9, Position: record.FeedPosition{Incarnation: 1, Sequence: 5}}
		w.take(t, fence(record.FenceHealing, proof))
		op := record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: record.Channel{
			ID: 2, Name: "one", Class: record.ClassConfig, Projection: record.ProjectionFull, Generation: 1<<32 | 1,
			Selector: parseTerms([]string{"=app/1"}),
		}}}
		r := w.op(t, op)
		if _, s := w.feedState(t, 1, 2); r.Status != record.StatusOK || r.ID != 0 || s.Records == 0 || s.Records == records {
			t.Fatalf("the first step left %d records: %s", s.Records, formatResult(r))
		}
		want := uint64(records)
		if finished {
			r, want = w.op(t, op), 1
			if _, s := w.feedState(t, 1, 2); r.ID != 2 || s.Records != 0 || s.Digest != (record.Digest{}) {
				t.Fatalf("the last step left %+v: %s", s, formatResult(r))
			}
		}
		w.ok(t, "mint 1 0")
		w.backfillAll(t, record.MaxBackfill)
		if _, s := w.feedState(t, 1, 2); s.Records != want {
			t.Errorf("finished: %t; the channel has %d records", finished, s.Records)
		}
		checkFeed(t, w)
	}
}
