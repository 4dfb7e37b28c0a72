package kv

import (
	"context"

	"google.golang.org/grpc/metadata"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Bounds of a response, in bytes.
const (
	// pageBytes ends a page, or a message of a watch at the next revision.
	pageBytes = 2 << 20
	// maxResponse bounds what cannot be split. It stays below the limits of the client libraries, also as JSON.
	maxResponse = 32 << 20
)

// Parts are the dependencies of the services.
type Parts struct {
	Core *core.Core
	Keys *keyspace.Keys
	// History returns the headers that identify the history of the region, which a restore changes.
	History func() metadata.MD
	// HistoryOf is History for the store of a group.
	HistoryOf func(store any) metadata.MD
}

// KeyService serves KVService.
type KeyService struct {
	pb.UnimplementedKVServiceServer
	Parts
}

// LeaseService serves LeaseService.
type LeaseService struct {
	pb.UnimplementedLeaseServiceServer
	Parts
}

// LockService serves LockService.
type LockService struct {
	pb.UnimplementedLockServiceServer
	Parts
}

// scoped is a request that names a namespace.
type scoped interface {
	GetTenant() string
	GetNamespace() string
}

func (p Parts) space(ctx context.Context, req scoped) keyspace.Space {
	call := core.CallFrom(ctx)
	space := p.Keys.Space(call.Caller, req.GetTenant(), req.GetNamespace())
	// The namespace may have left its group since the call was admitted.
	ns := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	if call.Visitor != nil && !p.Core.Reads.Current().HasDataFor(ns, call.Visitor.Region) {
		return space.OnlyInGroup(failover.Refuse(call.Visitor.Region, "this call cannot fail over to another region"))
	}
	return space
}

// coreOf returns the core of a namespace's store, to which its revisions and session tokens belong. If that store is
// unavailable, the call fails anyway.
func (p Parts) coreOf(req scoped) *core.Core {
	if keys, err := p.Keys.Space(nil, req.GetTenant(), req.GetNamespace()).Store(); err == nil {
		return keys.Core()
	}
	return p.Core
}

// writeHeader returns the header of a write. The server completes those of the region's own store.
func (p Parts) writeHeader(req scoped, revision uint64, duplicate bool) *pb.WriteHeader {
	h := &pb.WriteHeader{Revision: revision, Duplicate: duplicate}
	if store := p.coreOf(req); store != p.Core {
		store.Writes.Stamp(h, record.KindKV)
	}
	return h
}

// history returns the headers that identify the history of a namespace's store.
func (p Parts) history(space keyspace.Space) metadata.MD {
	keys, err := space.Store()
	if err != nil || !space.InGroup() {
		return p.History()
	}
	return p.HistoryOf(keys.Region())
}

func tenantOf(req scoped) string {
	return registry.NamespaceOf(req.GetTenant(), req.GetNamespace()).Tenant
}

// header returns the header of a read. The age is 0 if the read was linearizable.
func (p Parts) header(req scoped, revision uint64, ageNanos int64) *pb.ReadHeader {
	return p.coreOf(req).Reads.Begin().Header(record.Freshness{Positions: record.Positions{Data: revision}, AgeNanos: ageNanos})
}

func errResponseSize(hint string) error {
	return fault.New(fault.TooLarge, "the response would exceed %s", fault.Size(maxResponse)).WithHint("%s", hint)
}
