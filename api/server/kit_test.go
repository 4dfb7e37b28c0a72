//go:build integration

package server

import (
	"context"
	"encoding/hex"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/federation/progress"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/memregion"
)

func fromGRPC(err error) error { return status.FromGRPC(err) }

// devContext is the context of a handler that is called without the chain.
func devContext(t testing.TB) context.Context {
	return calledBy(t.Context(), "dev", access.RoleDev)
}

// calledBy returns the context of a handler call by a principal.
func calledBy(ctx context.Context, name string, role access.Role) context.Context {
	return core.WithCall(ctx, &core.Call{Caller: &core.Caller{Principal: access.Principal{Name: name, Role: role}, Began: time.Now()}})
}

// joined makes a region a peer, past this region's operations.
func (r *fakeRegion) joined(t testing.TB, name string) {
	t.Helper()
	id := [16]byte{2}
	value, err := proto.Marshal(&pb.Region{Id: registry.RegionRecordKey(id).Name, Name: name})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Propose(t.Context(), record.Op{Type: record.OpPeer, Peer: &record.Peer{RegionID: id, Value: value}}); err != nil {
		t.Fatal(err)
	}
}

// imported writes instances of the region with alias 2, and its record, past this region's operations as the import of
// its records does.
func (r *fakeRegion) imported(t testing.TB, ins ...*pb.Instance) {
	t.Helper()
	id := [16]byte{2}
	op, err := memregion.PutRegionOp(&pb.Region{Id: registry.RegionRecordKey(id).Name, Name: "dc2"}, 2)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Propose(t.Context(), op); err != nil {
		t.Fatal(err)
	}
	put := record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{Shard: record.ShardData}}
	put.Txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: record.Key{
		Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindRoute, Name: "any",
	}}}
	var events []record.Event
	for _, in := range ins {
		rec := ofDC2(t, record.KindInstance, registry.InstanceName(in.GetService(), in.GetId()), in)
		if in.GetDraining() {
			rec.Attributes.Flags = 1 // due long ago
		}
		events = append(events, record.Event{Type: record.EventPut, Record: rec})
	}
	r.Do(put, events...)
}

// summarized writes what dc2 says that it has of a service, as the import of its summaries does.
func (r *fakeRegion) summarized(t testing.TB, service string, zones ...*pb.ZoneCapacity) {
	t.Helper()
	put := record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{Shard: record.ShardData}}
	put.Txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: record.Key{
		Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindRoute, Name: "any",
	}}}
	rec := ofDC2(t, record.KindSummary, service, &pb.CapacitySummary{Service: service, Zones: zones})
	r.Do(put, record.Event{Type: record.EventPut, Record: rec})
}

// ofDC2 makes a record of dc2, written at its revision 640.
func ofDC2(t testing.TB, kind record.Kind, name string, m proto.Message) record.Record {
	t.Helper()
	value, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return record.Record{
		Key:   record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: kind, Scope: 2, Name: name},
		Value: value, Origin: record.Origin{Home: [16]byte{2}, HomeRevision: 640},
	}
}

// gone takes records away past this region's operations, as an import does: dc2 was at revision 700 of its incarnation 3.
func (r *fakeRegion) gone(t testing.TB, keys ...record.Key) {
	t.Helper()
	put := record.Op{Type: record.OpTxn, Tenant: 1, Txn: &record.Txn{Shard: record.ShardData}}
	put.Txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: record.Key{
		Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: 999, Name: "any",
	}}}
	var events []record.Event
	for _, k := range keys {
		k.Shard, k.Tenant, k.Namespace = record.ShardData, 1, 1
		events = append(events, record.Event{Type: record.EventDelete, Record: record.Record{
			Key: k, Deleted: true, Origin: record.Origin{Home: [16]byte{2}, HomeRevision: 700, Incarnation: 3},
		}})
	}
	r.Do(put, events...)
}

// ages is a Sources that knows one region.
type ages map[[16]byte]time.Duration

func (a ages) Ages() func(region [16]byte) (time.Duration, bool) {
	return func(region [16]byte) (time.Duration, bool) {
		age, ok := a[region]
		return age, ok
	}
}

// Standing says that everything up to revision 640 is here.
func (a ages) Progress(federation.Watched) (all []federation.Progress, at record.Positions, err error) {
	for region, age := range a {
		heard := time.Now().Add(-age)
		all = append(all, federation.Progress{Region: region, Incarnation: 3, Revision: 640, Heard: heard, Channels: []progress.Channel{
			{Class: "endpoints", Name: "all", Incarnation: 3, Sequence: 12},
		}})
	}
	return all, record.Positions{}, nil
}

// panicking is a Heartbeats with a bug.
type panicking struct{}

func (panicking) Heartbeat(context.Context, []*pb.HeartbeatTarget) ([]uint32, error) {
	panic("secret")
}

// unknownSecond is a Heartbeats that knows the first target alone.
type unknownSecond struct{}

func (unknownSecond) Heartbeat(context.Context, []*pb.HeartbeatTarget) ([]uint32, error) {
	return []uint32{1}, nil
}

// Limits of package native that the tests rely on.
const (
	backupChunk         = 64 << 10
	consumersPerMessage = 500
	followLeaderless    = 5 * time.Second
	maxExplained        = 1000
)

func idText(id [16]byte) string { return hex.EncodeToString(id[:]) }

// handlers returns the implementation of a registered service, for calls that bypass the chain.
func handlers[T any](s *Server) T {
	for _, svc := range s.services {
		if impl, ok := svc.impl.(T); ok {
			return impl
		}
	}
	panic("the service is not registered")
}
