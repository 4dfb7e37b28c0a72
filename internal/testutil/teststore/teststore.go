// Package teststore is the replicated store of one region in memory, for tests of single parts of the federation.
//
// It owns the rows. Operations go through their encoding and the real state machine, as from the log. Only tests import it. It is for one
// goroutine.
package teststore

import (
	"bytes"
	"context"
	"encoding/hex"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// Store is the store of a region, and implements what most parts need of local.Store.
type Store struct {
	local.Store // nil: what a test needs beyond the methods below is its own

	Here *local.Region
	Rows *state.Memory
	View *registry.View

	tb    testing.TB
	index uint64
}

// New returns the store of a new region.
func New(tb testing.TB, id [16]byte, name string) *Store {
	tb.Helper()
	s := &Store{tb: tb, Rows: state.NewMemory(), View: registry.Empty(name)}
	s.Here = &local.Region{
		Identity: local.Identity{RegionID: id, Name: name}, Node: "n1", Store: s, Now: time.Now,
		Log: slog.New(slog.DiscardHandler), Meter: noop.NewMeterProvider().Meter(""),
	}
	s.Here.Tuning.Fill()
	s.Do(record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: id, Name: name}})
	return s
}

// Propose applies an operation. Its error says why it was refused.
func (s *Store) Propose(_ context.Context, op record.Op) (record.Result, error) {
	s.tb.Helper()
	ops := []record.Op{op}
	b, err := record.AppendEntry(nil, &record.Entry{Level: record.LevelNeeded(ops), Time: time.Now().UnixNano(), Ops: ops})
	if err != nil {
		s.tb.Fatal(err)
	}
	e, err := record.DecodeEntry(b)
	if err != nil {
		s.tb.Fatal(err)
	}
	s.index++
	out, err := state.Apply(s.Rows, s.index, e)
	if err != nil {
		s.tb.Fatal(err)
	}
	s.View, _ = s.View.Next(out.Commits)
	return out.Results[0], out.Results[0].Fault(&op)
}

// Do applies an operation that must not be refused.
func (s *Store) Do(op record.Op) record.Result {
	s.tb.Helper()
	r, err := s.Propose(context.Background(), op)
	if err != nil {
		s.tb.Fatal(err)
	}
	return r
}

// Put writes a record of tenant 1, namespace 1.
func (s *Store) Put(kind record.Kind, name string, value []byte) {
	s.tb.Helper()
	s.write(record.TxnOp{Type: record.TxnPut, Key: keyOf(kind, name), Value: value})
}

// Delete deletes a record of tenant 1, namespace 1.
func (s *Store) Delete(kind record.Kind, name string) {
	s.tb.Helper()
	s.write(record.TxnOp{Type: record.TxnDelete, Key: keyOf(kind, name)})
}

func (s *Store) write(op record.TxnOp) {
	s.tb.Helper()
	s.Do(record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{
		Shard: record.ShardData, Then: []record.TxnOp{op}, Writer: record.Writer{Time: time.Now().UnixNano()},
	}})
}

func keyOf(kind record.Kind, name string) record.Key {
	return record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: kind, Scope: kind.Row().Scope, Name: name}
}

// Place makes a region the home of the names in namespace 1, `default`, that begin with a prefix.
func (s *Store) Place(prefix string, home [16]byte) {
	s.tb.Helper()
	op, err := registry.PlacementOp(s.View, &pb.Placement{Prefix: prefix, Home: hex.EncodeToString(home[:])}, false, registry.Write{})
	if err != nil {
		s.tb.Fatal(err)
	}
	s.Do(op)
}

// Pin returns a snapshot of the rows.
func (s *Store) Pin() (rows state.Reader, release func(), err error) {
	return s.Rows.Snapshot(), func() {}, nil
}

// Linearize has nothing to wait for.
func (s *Store) Linearize(context.Context) (record.Positions, error) {
	return state.PositionsOf(s.Rows)
}

// Ready returns a closed channel.
func (s *Store) Ready() <-chan struct{} {
	ready := make(chan struct{})
	close(ready)
	return ready
}

// Changed returns a channel that is never closed: nothing waits for a commit here.
func (s *Store) Changed() <-chan struct{} { return nil }

// Peers makes regions peers, in the order of their names, and returns the registry that knows them.
func (s *Store) Peers(regions map[string][16]byte) *peering.Registry {
	s.tb.Helper()
	var names []string
	for name := range regions {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		id := regions[name]
		value, err := local.Encode(&pb.Region{Id: hex.EncodeToString(id[:]), Name: name})
		if err != nil {
			s.tb.Fatal(err)
		}
		s.Do(record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: id, Value: value}})
	}
	peers := peering.New(peering.Config{Here: s.Here})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := peers.Run(ctx); err != nil {
			s.tb.Error(err)
		}
	})
	<-peers.Known()
	cancel()
	running.Wait()
	return peers
}

// Item is a record as another region exports it: a system record, or one of the namespace `default` of a tenant.
func Item(tenant [16]byte, kind record.Kind, name string, value []byte) record.FeedItem {
	k := record.FeedKey{Kind: kind, Regional: kind.Row().Scope == record.ScopeRegion, Name: name}
	if kind >= record.FirstDataKind {
		k.Tenant, k.Namespace = tenant, "default"
	}
	return record.FeedItem{
		Key:   record.AppendFeedKey(nil, &k),
		Entry: record.AppendFeedEntry(nil, &record.FeedEntry{OwnerEpoch: 1, Revision: 50, Version: 1, Value: value}),
	}
}

// Import takes over a channel of another region that has these records.
func (s *Store) Import(region [16]byte, c record.Channel, items ...record.FeedItem) {
	s.tb.Helper()
	slices.SortFunc(items, func(a, b record.FeedItem) int { return bytes.Compare(a.Key, b.Key) })
	head := record.FeedHead{Region: region, Channel: c.ID, Generation: 1, Position: record.FeedPosition{Incarnation: 1, Sequence: 7}, Revision: 100, Time: 1}
	for _, x := range items {
		head.Digest.Add(record.Element(x.Key, x.Entry))
	}
	s.Do(record.Op{Type: record.OpReplace, Replace: &record.Replace{
		RegionID: region, Channel: c.ID, Target: record.AppendFeedHead(nil, &head), Items: items,
		Document: record.AppendChannelDocument(nil, &record.ChannelDocument{Region: region, Channel: c}),
	}})
}
