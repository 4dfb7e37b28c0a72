package rekey

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

const sweepEvery = 10 * time.Second

// Run removes the keys of deleted tenants until ctx ends.
func (r *Rotator) Run(ctx context.Context, log *slog.Logger) error {
	for lifecycle.Sleep(ctx, sweepEvery) {
		limited, cancel := context.WithTimeout(ctx, sweepEvery)
		err := r.sweep(limited)
		if err != nil && limited.Err() == nil && !fault.KindOf(err).Retryable() {
			log.Warn("cannot remove the keys of deleted tenants", "error", err)
		}
		cancel()
	}
	return nil
}

func (r *Rotator) sweep(ctx context.Context) error {
	uids, err := r.ring.Tenants(ctx)
	if err != nil || len(uids) == 0 {
		return err
	}
	if uids, err = r.orphans(ctx, r.views.View(), uids); err != nil || len(uids) == 0 {
		return err
	}
	// A tenant is created before its key, so a current view that lacks it proves its deletion,
	// provided that the view shows every tenant of the store.
	v, err := r.currentView(ctx)
	if err != nil {
		return err
	}
	all := record.Range{Shard: record.ShardSystem, Kind: record.KindTenant, Scope: record.KindTenant.Row().Scope, CountOnly: true}
	stored, _, err := r.region.Range(ctx, all, v.At().System, record.LevelLocal)
	if err != nil || stored.Count != uint64(len(slices.Collect(v.Tenants()))) {
		return err
	}
	if uids, err = r.orphans(ctx, v, uids); err != nil {
		return err
	}
	return r.ring.RemoveTenants(ctx, uids)
}

// orphans returns the UIDs of the keys whose tenant a view has neither by UID nor by numeric ID. Values
// are stored under the ID, which exists as long as they do and is never reused.
func (r *Rotator) orphans(ctx context.Context, v *registry.View, uids []string) (orphans []string, err error) {
	byUID, byID := map[string]bool{}, map[uint32]bool{}
	for tenant := range v.Tenants() {
		byUID[tenant.GetUid()], byID[tenant.GetId()] = true, true
	}
	for _, uid := range uids {
		if byUID[uid] {
			continue
		}
		id, err := r.ring.TenantID(ctx, uid)
		if err != nil {
			return nil, err
		}
		if !byID[id] {
			orphans = append(orphans, uid)
		}
	}
	return orphans, nil
}
