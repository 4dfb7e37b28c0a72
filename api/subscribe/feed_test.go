package subscribe

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// The tests of the protocol are in package server, which has a region and listeners for them.
func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestIndex_AgreesWithAScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	randomKey := func() record.Key {
		name := make([]byte, r.IntN(5))
		for i := range name {
			name[i] = "ab"[r.IntN(2)]
		}
		return record.Key{Namespace: r.Uint32N(2), Name: string(name)}
	}
	var x index[int]
	added := map[int]selector{}
	for step := range 3000 {
		id := r.IntN(40)
		if s, exists := added[id]; exists {
			x.remove(s, id)
			delete(added, id)
		} else {
			added[id] = selector{randomKey(), r.IntN(2) == 0}
			x.add(added[id], id)
		}
		key := randomKey()
		var want []int
		for id, s := range added {
			if s.key == key || s.prefix && s.key.Namespace == key.Namespace && strings.HasPrefix(key.Name, s.key.Name) {
				want = append(want, id)
			}
		}
		slices.Sort(want)
		if got := slices.Sorted(slices.Values(x.appendMatches(nil, key))); !slices.Equal(got, want) {
			t.Fatalf("step %d, %v: got %v, want %v", step, key, got, want)
		}
	}
}

func putCommit(revision uint64, value string, names ...string) *record.Commit {
	c := &record.Commit{Position: record.Position{Shard: record.ShardData, Revision: revision}}
	for _, name := range names {
		c.Events = append(c.Events, record.Event{Type: record.EventPut, Record: record.Record{
			Key: configKey(name), Value: []byte(value), ModifyRevision: revision, Attributes: record.Attributes{Format: uint8(pb.Format_FORMAT_YAML)},
		}})
	}
	return c
}

func configKey(name string) record.Key {
	return (&subscription{}).key(&target{kind: record.KindConfig}, name)
}

func TestFeed_WakesOnlyMembersThatSelectAChange(t *testing.T) {
	var run feedRun
	both, other := &member{inbox: newInbox()}, &member{inbox: newInbox()}
	run.index.add(selector{configKey("a/"), true}, both)
	run.index.add(selector{key: configKey("a/1")}, both)
	run.index.add(selector{key: configKey("a/")}, other)
	run.dispatch(putCommit(2, "1", "a/1", "a/2"))
	if got := both.inbox.take(nil); len(got.changes) != 1 || len(other.inbox.ready) != 0 {
		t.Errorf("%d changes, and %d signals for another member", len(got.changes), len(other.inbox.ready))
	}
}

func TestInbox_IsBoundedAndHasNoGap(t *testing.T) {
	for value, want := range map[string]int{"1": maxQueued, strings.Repeat("x", 1<<20): 4} {
		b := newInbox()
		for range want + 2 {
			b.addChange(newChange(putCommit(2, value, "a")))
		}
		if got := b.take(nil); len(got.changes) != want || !got.dropped {
			t.Errorf("%d changes, dropped %v; want %d", len(got.changes), got.dropped, want)
		}
		b.addChange(newChange(putCommit(3, value, "a")))
		if got := b.take(nil); len(got.changes) != 0 {
			t.Error("a change was queued after others had been dropped")
		}
	}
}

type idleRegion struct{ Region }

func (idleRegion) Freshness() record.Freshness { return record.Freshness{} }

func TestSharedMessages_AreSharedOnlyIfEqual(t *testing.T) {
	service, c := &Service{cfg: Config{Region: idleRegion{}, RegionName: "dc1"}}, newChange(putCommit(2, "a: 1", "dc1"))
	messageFor := func(index uint32, in *pb.SubscribeTarget) *pb.SubscribeResponse {
		in.Kind = "config"
		s := &subscription{Service: service, targets: []*target{{SubscribeTarget: in, index: index}}}
		if err := s.targets[0].parse("dc1"); err != nil {
			t.Fatal(err)
		}
		s.indexTargets()
		s.selectEvents(c.Commit)
		return s.sharedMessages(c)[0].Message.(*pb.SubscribeResponse)
	}
	first := messageFor(0, &pb.SubscribeTarget{Names: []string{"dc1"}})
	if messageFor(0, &pb.SubscribeTarget{Prefix: "d"}) != first {
		t.Error("equal messages are not shared")
	}
	for want, m := range map[string]*pb.SubscribeResponse{
		`1 dc1 {"a":1}`:      messageFor(1, &pb.SubscribeTarget{}),
		`0 dc1 a: 1`:         messageFor(0, &pb.SubscribeTarget{Raw: true}),
		`0 {region} {"a":1}`: messageFor(0, &pb.SubscribeTarget{Names: []string{"{region}"}, ExpandRegion: true}),
	} {
		u := m.GetUpdates()[0]
		if got := fmt.Sprintf("%d %s %s", u.GetTarget(), u.GetEntries()[0].GetName(), u.GetEntries()[0].GetValue()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEntryCache_IsBounded(t *testing.T) {
	var c entryCache
	rec := putCommit(1, strings.Repeat("x", 1<<20), "a").Events[0].Record
	for range 100 {
		rec.ModifyRevision++
		if first := c.get(&rec, true); c.get(&rec, true) != first {
			t.Fatal("a value was converted twice")
		}
	}
	if n := len(c.young) + len(c.old); n > 2*generationBytes>>20 {
		t.Errorf("the cache holds %d values of 1 MiB", n)
	}
}
