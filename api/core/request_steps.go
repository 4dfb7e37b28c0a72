package core

import (
	"cmp"
	"context"
	"fmt"
	"math"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// This file serves the calls whose request ID is not stored by their own operation: those that take several steps, and those that
// write region-wide records for a tenant. Such a call begins with Recall, once it is authorized, and ends with Remember.

// Recall fails if a tenant, or the region for `*`, knows the request ID of a call from a different request. If the same request
// has succeeded before, it returns the header of a duplicate.
func (w *Writes) Recall(ctx context.Context, tenant string, o *pb.WriteOptions) (*pb.WriteHeader, error) {
	if o.GetRequestId() == "" {
		return nil, nil
	}
	if err := w.reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	op, ok := w.requestOp(ctx, tenant, o)
	if !ok {
		return nil, nil
	}
	first, err := w.firstRequest(&op)
	if err != nil || !first.Hash.Known() {
		return nil, err
	}
	if first.Hash.Content == op.RequestHash.Content && first.Hash.Key != op.RequestHash.Key {
		key, err := w.keyOf(first.Hash)
		if err != nil {
			return nil, err
		}
		op.RequestHash = CallFrom(ctx).digest.Hash(key)
	}
	if first.Hash != op.RequestHash {
		return nil, fault.New(fault.Conflict, "the request ID was already used for a different request, at revision %d", first.Revision).
			WithReason(fault.RequestIDReused, fault.Details{"revision": fmt.Sprint(first.Revision)}).
			WithHint("nothing was changed; use a new request ID for each write")
	}
	return &pb.WriteHeader{Revision: w.cfg.Views.View().At().Of(record.ShardSystem), Duplicate: true}, nil
}

// Remember stores the request ID of a call that has succeeded. The call does not fail if the region cannot store it, as when it is
// full. A repetition then runs again.
func (w *Writes) Remember(ctx context.Context, tenant string, o *pb.WriteOptions) {
	op, ok := w.requestOp(ctx, tenant, o)
	if !ok || w.cfg.Region.Status().FeatureLevel < record.LevelSafeDefaults { // without its hash, the ID would suppress any other write
		return
	}
	if _, err := w.cfg.Region.Propose(ctx, op); err != nil {
		w.cfg.Log.Debug("cannot store the request ID of a write", "error", err)
	}
}

// requestOp returns an operation that only stores the request ID of a call. It reports false if there is no such ID or tenant.
func (w *Writes) requestOp(ctx context.Context, tenant string, o *pb.WriteOptions) (record.Op, bool) {
	if o.GetRequestId() == "" {
		return record.Op{}, false
	}
	id, exists := w.cfg.Views.View().Policy().TenantID(cmp.Or(tenant, registry.DefaultTenant))
	op := record.Op{Type: record.OpTxn, Tenant: id, RequestID: o.GetRequestId(), Seen: math.MaxUint64}
	op.Txn = &record.Txn{Shard: record.ShardData}
	if id == 0 {
		op.Txn.Shard = record.ShardSystem
	}
	w.bind(ctx, &op)
	return op, exists && op.RequestHash.Known()
}
