//go:build integration

package federation

import (
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// TestRestored_HostilePeer: a peer that shows a head of the region, which it may have, gives its own records for it, or old ones.
func TestRestored_HostilePeer(t *testing.T) {
	for _, old := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 40*time.Millisecond)
			defer w.close()
			a := w.region("alpha")
			evil := w.hostile("evil", a)
			defer func() { evil.stop() }()
			a.federate(a)
			a.put(config("app"), "one")
			w.until(10*time.Second, "its configuration is in a channel", func() bool { return a.stands(record.ClassConfig).Records == 1 })
			first := a.stands(record.ClassConfig)
			items, _, err := state.FeedContent(a.store.pin(), state.AliasSelf, uint32(record.ClassConfig), nil, feed.MaxBatchBytes)
			if err != nil {
				t.Fatal(err)
			}
			a.put(config("app"), "two")

			channel := uint32(record.ClassConfig)
			shown := a.head(channel, record.FeedPosition{Incarnation: 1, Sequence: 6000}, record.Digest{})
			chunk := &feed.Chunk{Items: slices.Clone(items), Target: a.head(channel, first.Position, first.Digest)}
			if !old {
				for i := range chunk.Items {
					entry, err := record.DecodeFeedEntry(chunk.Items[i].Entry)
					if err != nil {
						t.Fatal(err)
					}
					entry.Value = []byte("of evil")
					chunk.Items[i].Entry = record.AppendFeedEntry(nil, &entry)
				}
				var d record.Digest
				for _, item := range chunk.Items {
					d.Add(record.Element(item.Key, item.Entry))
				}
				chunk.Target = evil.signedHead(evil.site, channel, record.FeedPosition{Incarnation: 1, Sequence: 6000}, d)
			}
			raw := feed.Append(nil, &feed.Message{Type: feed.TypeChunk, Region: a.id, Channel: channel, Chunk: chunk})
			evil.set([]feed.Offer{{Document: evil.signedDocument(a), Head: shown}}, func(m *feed.Message, send func([]byte) error) {
				if m.Region == a.id {
					_ = send(raw)
				}
			})
			a.servers[0].stop()
			a.start("n1")
			a.store.Elect("n1")
			if old { // a peer can know a head whose records it never received
				a.finishesHealing()
			} else {
				a.staysFenced("in region evil cannot be read")
				a.acceptsLoss()
			}
			if evil.asked() == 0 {
				t.Error("the peer was not asked")
			}
			if !a.has(a, config("app"), "two") {
				t.Errorf("old %v: a peer changed a record of the region", old)
			}
			st := a.status()
			if h := st.GetHealing(); h.GetRestored() != 0 || len(h.GetUnreachable()) == 0 || st.GetFence() != pb.Fence_FENCE_NONE {
				t.Errorf("old %v: %v, report %v", old, st.GetFence(), h)
			}
		})
	}
}
