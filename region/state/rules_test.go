package state_test

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// The histories in this file reach every rule of levels 7 and 8. The corpus has each at the level of a rule and at the level
// before, where some of the same operations are rejected.

func recordingAt(t *testing.T, level uint32) *replica {
	w := newWorld(t)
	w.keep = true
	w.ok(t, "identity 1 dc1")
	w.ok(t, fmt.Sprint("raise ", level))
	return w
}

// lostHomeEntries are the entries of a receiver whose home is unlinked, restored, removed and then adopted.
func lostHomeEntries(level uint32) func(*testing.T) []record.Entry {
	return func(t *testing.T) []record.Entry {
		w, s := recordingAt(t, level), newSource(2, uint32(record.ClassConfig))
		w.receives(t)
		w.take(t, s.snapshot()...)
		for _, name := range append([]string{"config:b", "failover:f", "!failover:g"}, protectedNames...) {
			w.take(t, s.one(put(name, "v")))
		}
		w.take(t, s.one(del("mesh:m")))
		w.settle(t, "unlink 2 9")
		w.take(t, s.one(del("waf:w")))
		w.line(t, "del transform:t")
		w.settle(t, "link 2 9 1")

		w.settle(t, "put access:own/a local", "unplace 1 1 9 default own/")
		w.take(t, s.one(put("access:own/a", "home")))
		w.settle(t, "del access:own/a")

		s.time = 0 // a new document arrives with an older head
		renewal := s.batch()
		document := record.ChannelDocument{Region: s.region, Channel: record.Channel{ID: s.channel, Generation: 1<<32 | 1}}
		renewal.Import.Document = record.AppendChannelDocument(nil, &document)
		w.take(t, renewal)

		s.at = record.FeedPosition{Incarnation: 2}
		s.set(del("config:b"), del("failover:f"), put("config:a", "restored"))
		w.take(t, s.snapshot()...)

		if level >= record.LevelMoves {
			deferred := s.one(record.FeedChange{Op: record.FeedUnexport, Key: wireKey("consumer:c")})
			deferred.Import.Defer = true
			hidden := record.AppendDeferredCopy(nil, &record.DeferredCopy{Tenant: 1, Namespace: 1, Key: feedKey("consumer:c")})
			hide := &record.Backfill{RegionID: s.region, Channel: s.channel, Hide: [][]byte{hidden}}
			w.take(t, deferred, record.Op{Type: record.OpBackfill, Backfill: hide})
		}
		w.settle(t, "channel 0 2 all", "unpeer 2 -")
		w.take(t, adopting(1, 2))
		w.settle(t, "channel 0 3 all")
		return proposed(w.kept)
	}
}

// healingEntries are the entries of a home that heals, then gives a prefix away, and then holds a namespace.
func healingEntries(level uint32) func(*testing.T) []record.Entry {
	return func(t *testing.T) []record.Entry {
		w := recordingAt(t, level)
		w.offers(t)
		placed := w.ok(t, "place 1 1 9 default moved/ 1").Revision
		w.ok(t, "req=a put config:a 1")
		shared, err := proto.Marshal(&pb.Secret{Regions: []string{"two"}})
		if err != nil {
			t.Fatal(err)
		}
		secret := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindSecret, Scope: record.ScopeRegion, Name: "s"}
		w.take(t, keyTxn(record.TxnOp{Type: record.TxnPut, Key: secret, Value: shared}))

		ahead := w.ownHead(t, 3)
		ahead.Position.Sequence += 5
		w.take(t, fence(record.FenceHealing, ahead))
		w.line(t, "put instance:web/1 1")
		w.line(t, "req=b put config:b 1")
		w.op(t, keyTxn(record.TxnOp{Type: record.TxnDelete, Key: secret}))
		adoption := adopting(1, 2)
		adoption.Place.Prefix, adoption.Place.Writer = "theirs/", record.RecoveryWriter(1)
		w.op(t, adoption)
		w.op(t, record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: record.Channel{
			ID: 2, Name: "one", Class: record.ClassConfig, Projection: record.ProjectionFull, Generation: 1<<32 | 1,
		}}})
		w.settle(t, "mint 1 0")

		if level >= record.LevelMoves {
			w.ok(t, "put failover:f 1")
			move := adopting(2, 1)
			move.Place.Prefix, move.Place.State = "moved/", record.PlacementTracked
			move.Place.Revision = placed
			w.take(t, move)
			w.refused(t, mustParse(t, "put config:moved/a 1"), record.StatusNotHome, "has moved")
			recall := &record.Recall{Requests: []record.AppliedRequest{{ID: "c", Revision: 3, Succeeded: true}}}
			w.take(t, record.Op{Type: record.OpRecall, Tenant: 1, Recall: recall})
		}
		if level >= record.LevelSurvival {
			w.take(t, keyTxn(record.TxnOp{Type: record.TxnDelete, Key: secret}), holdOp(1, 5, false))
			w.refused(t, keyTxn(putKey("a", 1, 0)), record.StatusHeld, "another store")
			w.refused(t, mustParse(t, "place 1 1 9 default b 2"), record.StatusSurvives, "survives")
			w.take(t, transferOp(1, 5, putKey("a", 1, 0), record.Lineage{CreateRevision: 900, Version: 7}))
			w.take(t, holdOp(1, 5, true), keyTxn(putKey("a", 2, 0)))
		}
		return proposed(w.kept)
	}
}
