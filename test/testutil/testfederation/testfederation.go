// Package testfederation adds peers, placements and imports to an in-memory region, for tests of single parts of the federation.
// Only tests import it. It is for one goroutine.
package testfederation

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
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
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

// Store is a region of one node. It implements local.Store.
type Store struct {
	*memregion.Region
	Here *local.Region

	tb testing.TB
}

// New returns the store of a new region.
func New(tb testing.TB, id [16]byte, name string) *Store {
	tb.Helper()
	s := &Store{tb: tb, Region: memregion.NewWith(tb, memregion.Config{ID: id, Name: name})}
	s.Here = &local.Region{
		Identity: local.Identity{RegionID: id, Name: name}, Node: memregion.Node, Store: s, Now: time.Now,
		Log: slog.New(slog.DiscardHandler), Meter: noop.NewMeterProvider().Meter(""),
	}
	s.Here.Tuning.Fill()
	return s
}

// Alive lists the only node.
func (*Store) Alive() []string { return []string{memregion.Node} }

// Call fails, because there is no other node.
func (*Store) Call(context.Context, string, uint8, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// Place makes a region the home of the names in namespace 1, `default`, that begin with a prefix.
func (s *Store) Place(prefix string, home [16]byte) {
	s.tb.Helper()
	s.Must(registry.PlacementOp(s.View(), &pb.Placement{Prefix: prefix, Home: hex.EncodeToString(home[:])}, false, registry.Write{}))
}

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
	head := record.FeedHead{
		Region: region, Channel: c.ID, Generation: 1, Position: record.FeedPosition{Incarnation: 1, Sequence: 7}, Revision: 100, Time: 1,
	}
	for _, x := range items {
		head.Digest.Add(record.Element(x.Key, x.Entry))
	}
	s.Do(record.Op{Type: record.OpReplace, Replace: &record.Replace{
		RegionID: region, Channel: c.ID, Target: record.AppendFeedHead(nil, &head), Items: items,
		Document: record.AppendChannelDocument(nil, &record.ChannelDocument{Region: region, Channel: c}),
	}})
}
