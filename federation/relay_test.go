package federation

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"testing"
	"time"

	"supercluster/federation/progress"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// via tells through whom the channels of a region come: its name if all come through one.
func (s *site) via(o *site) string {
	list, err := s.fed().Admin().ChannelList()
	if err != nil {
		s.w.t.Fatal(err)
	}
	via := ""
	for i, c := range list {
		switch {
		case c.GetRegion() != o.name:
		case via == "" || via == c.GetVia():
			via = c.GetVia()
		default:
			return fmt.Sprintf("%s and %s (%d)", via, c.GetVia(), i)
		}
	}
	return via
}

func (s *site) age(o *site) time.Duration {
	age, ok := s.fed().Age(o.id)
	if !ok {
		return progress.NeverHeard
	}
	return age
}

// TestRelay_Unknown: a relay passes on, byte for byte, what it does not understand.
func TestRelay_Unknown(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		b, c := w.region("beta"), w.region("gamma")
		a := w.plan("alpha") // of the next release; it gave this to beta, and runs no more
		w.mesh(a, b, c)
		b.federate(a)
		c.federate(a)
		doc := record.ChannelDocument{Region: a.id, Channel: record.Channel{ID: 2, Name: "all", Class: record.ClassConfig, Projection: record.ProjectionFull, Generation: 1 << 32}}
		copy(doc.Signature[:], ed25519.Sign(a.feed, doc.Signed()))
		at := record.FeedPosition{Incarnation: 1}
		b.do(record.Op{Type: record.OpReplace, Replace: &record.Replace{
			RegionID: a.id, Channel: 2, Target: a.head(2, at, record.Digest{}), Document: record.AppendChannelDocument(nil, &doc),
		}})
		entry := func(value string) []byte {
			return record.AppendFeedEntry(nil, &record.FeedEntry{OwnerEpoch: 1, Revision: 7, Version: 1, Extension: []byte("of a later version"), Value: []byte(value)})
		}
		var digest record.Digest
		rec := record.FeedRecord{Sequence: 1, Revision: 7}
		for _, k := range []record.FeedKey{
			{Tenant: a.id, Namespace: "default", Kind: 999, Regional: true, Name: "unknown"},
			{Tenant: a.id, Namespace: "default", Kind: record.KindConfig, Name: "app"},
		} {
			key := record.AppendFeedKey(nil, &k)
			rec.Changes = append(rec.Changes, record.FeedChange{Op: record.FeedPut, Key: key, Entry: entry(k.Name)})
			digest.Add(record.Element(key, entry(k.Name)))
		}
		encoded := record.AppendFeedRecord(nil, &rec)
		next := record.FeedPosition{Incarnation: 1, Sequence: 1, Chain: record.ChainNext(at.Chain, encoded)}
		b.do(record.Op{Type: record.OpImport, Import: &record.Import{RegionID: a.id, Channel: 2, From: at, Records: [][]byte{encoded}, Head: a.head(2, next, digest)}})
		w.until(20*time.Second, "gamma has it through beta", func() bool { return c.has(a, config("app"), "app") })
		k := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: 999, Scope: record.ScopeRegion, Name: "unknown"}
		if !c.has(a, k, "unknown") || !b.has(a, k, "unknown") {
			t.Error("a record of an unknown kind is not kept")
		}
		theirs, _, err := state.FeedContent(b.store.pin(), b.alias(a), 2, nil, 1<<20)
		mine, _, err2 := state.FeedContent(c.store.pin(), c.alias(a), 2, nil, 1<<20)
		if err != nil || err2 != nil || len(mine) != 2 || len(theirs) != 2 {
			t.Fatalf("%d and %d records, %v, %v", len(theirs), len(mine), err, err2)
		}
		for i := range mine {
			if !bytes.Equal(mine[i].Key, rec.Changes[1-i].Key) || !bytes.Equal(mine[i].Entry, rec.Changes[1-i].Entry) || !bytes.Equal(mine[i].Entry, theirs[i].Entry) {
				t.Errorf("record %d was changed on its way", i)
			}
		}
	})
}

// head makes a head that the region signs.
func (s *site) head(channel uint32, at record.FeedPosition, d record.Digest) []byte {
	h := record.FeedHead{Region: s.id, Channel: channel, Generation: at.Incarnation << 32, Position: at, Digest: d, Revision: 7, Time: time.Now().UnixNano()}
	copy(h.Signature[:], ed25519.Sign(s.feed, h.Signed()))
	return record.AppendFeedHead(nil, &h)
}
