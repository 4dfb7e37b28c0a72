package exports

import (
	"context"
	"fmt"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/cputime"
	"supercluster/test/testutil/testfederation"
)

// fan is a region whose channel many receivers pull. Nothing runs: the work of a change at the source is done step by step, without
// the sending.
type fan struct {
	*testfederation.Store
	tb testing.TB

	server  *Server
	channel feed.ChannelID
	streams []*exportStream
	signs   int // signatures so far
	looks   int // how often the store was looked at
	n       int // changes so far
}

// Pin counts the reads of the store.
func (f *fan) Pin() (state.Reader, func(), error) {
	f.looks++
	return f.Store.Pin()
}

func newFan(tb testing.TB, receivers int) *fan {
	tb.Helper()
	self := [16]byte{1}
	f := &fan{Store: testfederation.New(tb, self, "alpha"), tb: tb}
	for i := range max(receivers, 1) {
		f.Do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: [16]byte{2, byte(i)}, Value: []byte("a region")}})
	}
	f.Do(record.Op{Type: record.OpPlace, Place: &record.Place{
		Tenant: 1, Namespace: 1, UID: self, Name: "default", Home: self, Value: []byte("a placement"),
	}})
	doc := record.Channel{Name: "all", Class: record.ClassEndpoints, Projection: record.ProjectionFull}
	created := f.Do(record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: doc}})
	f.channel = feed.ChannelID{Region: self, Channel: created.ID}
	f.backfill()
	server, err := New(Config{
		Here: &local.Region{
			Identity: local.Identity{RegionID: self, Sign: func([]byte) (sig [64]byte) { f.signs++; return sig }},
			Store:    f, Now: time.Now, Meter: noop.NewMeterProvider().Meter(""), Tuning: local.Tuning{ProbeEvery: time.Second},
		},
		Judge: func(context.Context, []byte) {},
	})
	if err != nil {
		tb.Fatal(err)
	}
	f.server = server
	for i := range receivers {
		o := &exportStream{server: server, peer: [16]byte{2, byte(i)}, exporters: map[feed.ChannelID]*feed.Exporter{}}
		if err := o.open(tb.Context(), f.channel, &feed.Pull{Region: self, Channel: f.channel.Channel, Credit: 1 << 30}); err != nil {
			tb.Fatal(err)
		}
		drain(tb, o)
		f.streams = append(f.streams, o)
	}
	if err := server.tails.look(); err != nil {
		tb.Fatal(err)
	}
	f.signs, f.looks = 0, 0
	return f
}

// backfill does what the leader does after a channel was made.
func (f *fan) backfill() {
	f.tb.Helper()
	for {
		s, _, err := state.FeedStateOf(f.Rows(), state.AliasSelf, f.channel.Channel)
		if err != nil {
			f.tb.Fatal(err)
		}
		if !s.Backfilling {
			return
		}
		f.Do(record.Op{Type: record.OpBackfill, Backfill: &record.Backfill{
			RegionID: f.channel.Region, Channel: f.channel.Channel, Step: s.Step, From: s.Next, Limit: record.MaxBackfill,
		}})
	}
}

// change makes one change, and what each receiver is sent for it.
func (f *fan) change(tb testing.TB) (sent []*feed.Message) {
	tb.Helper()
	f.n++
	k := record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindInstance, Scope: record.ScopeRegion, Name: fmt.Sprint("web/", f.n%1000)}
	put := record.TxnOp{Type: record.TxnPut, Key: k, Value: []byte("10.20.30.40:8080")}
	f.Do(record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{
		Shard: record.ShardData, Then: []record.TxnOp{put}, Writer: record.Writer{Time: time.Now().UnixNano()},
	}})
	if err := f.server.tails.look(); err != nil {
		tb.Fatal(err)
	}
	for _, o := range f.streams {
		o.exporters[f.channel].Credit(1 << 20)
		messages := drain(tb, o)
		if len(messages) != 1 {
			tb.Fatalf("%d messages for a change", len(messages))
		}
		sent = append(sent, messages[0])
	}
	return sent
}

// TestFanOut: however many regions receive a change, the source reads it once, signs once, and all of them are sent the very bytes
// that were encoded when it was written.
func TestFanOut(t *testing.T) {
	for _, receivers := range []int{1, 10, 60} {
		t.Run(fmt.Sprintf("receivers=%d", receivers), func(t *testing.T) {
			f := newFan(t, receivers)
			const changes = 5
			for range changes {
				sent := f.change(t)
				first := sent[0].Batch
				for i, m := range sent {
					if m.Batch == nil || len(m.Batch.Records) != 1 || &m.Batch.Records[0][0] != &first.Records[0][0] || &m.Batch.Head[0] != &first.Head[0] {
						t.Fatalf("receiver %d got a record or a head of its own", i)
					}
				}
			}
			if f.signs != changes || f.looks != changes {
				t.Errorf("%d changes: %d signatures, %d looks at the store", changes, f.signs, f.looks)
			}
		})
	}
}

// BenchmarkFanOut is the work of a change at the source by the number of receivers: the write with what goes into the log,
// and making the message for each receiver, without sending it.
//
// "signs" counts signatures for a change; receivers=0 is the write alone.
func BenchmarkFanOut(b *testing.B) {
	for _, receivers := range []int{0, 1, 10, 60} {
		b.Run(fmt.Sprintf("receivers=%d", receivers), func(b *testing.B) {
			f := newFan(b, receivers)
			before := cputime.Used()
			for b.Loop() {
				f.change(b)
			}
			b.ReportMetric(float64(cputime.Used()-before)/float64(f.n), "cpu-ns/op")
			b.ReportMetric(float64(f.signs)/float64(f.n), "signs/op")
		})
	}
}

func drain(tb testing.TB, o *exportStream) (all []*feed.Message) {
	tb.Helper()
	for {
		messages, err := o.next()
		if err != nil {
			tb.Fatal(err)
		}
		if len(messages) == 0 {
			return all
		}
		all = append(all, messages...)
	}
}
