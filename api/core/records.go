package core

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/overrides"
	"supercluster/region/record"
	"supercluster/registry"
)

// Records reads records one by one, by their names. They are read from the store, which shows a write before it is answered, and not from
// the view.
type Records struct {
	reads *Reads
	store overrides.Store
	// overridden is the variant whose store shows overrides.
	overridden *Records
}

// Get reads one record; one that does not exist is an error that says so.
func (e *Records) Get(ctx context.Context, key registry.Ref, revision uint64, level record.Level) (record.Record, record.Freshness, error) {
	storeKey, err := e.key(ctx, key)
	if err != nil {
		return record.Record{}, record.Freshness{}, err
	}
	if level == record.LevelLinearizable {
		var cancel context.CancelFunc
		if ctx, cancel = WithDefaultDeadline(ctx, e.reads.cfg.Limits.ReadTimeout); cancel != nil {
			defer cancel()
		}
	}
	rec, found, fresh, err := e.store.Get(ctx, storeKey, revision, level)
	if err != nil {
		return rec, fresh, err
	}
	if !found {
		return rec, fresh, key.Missing(revision)
	}
	return rec, fresh, nil
}

// key gives the store's key of a record.
func (e *Records) key(ctx context.Context, k registry.Ref) (record.Key, error) {
	return Find(ctx, e.reads, func(v *registry.View) (record.Key, error) { return registry.ResourceKey(v, k) })
}

// History reads the kept versions of a record, newest first, as new as every write acknowledged before the call.
// Those of a traffic policy include the candidates of its rollouts.
func (e *Records) History(ctx context.Context, key registry.Ref, limit int) ([]registry.Version, record.Freshness, error) {
	storeKey, err := e.key(ctx, key)
	if err != nil {
		return nil, record.Freshness{}, err
	}
	ctx, cancel := WithDefaultDeadline(ctx, e.reads.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	if _, err := e.reads.cfg.Region.Linearize(ctx); err != nil {
		return nil, record.Freshness{}, err
	}
	// The rollout is read first, so that a promotion between the two reads cannot hide a version.
	var rollout []record.Record
	if k, ok := registry.RolloutKeyOf(storeKey); ok {
		if rollout, _, err = e.reads.cfg.Region.History(ctx, k, 0); err != nil {
			return nil, record.Freshness{}, err
		}
	}
	stored, fresh, err := e.reads.cfg.Region.History(ctx, storeKey, limit)
	if err != nil {
		return nil, fresh, err
	}
	all, err := registry.Versions(storeKey, stored, rollout)
	if limit > 0 {
		all = all[:min(limit, len(all))]
	}
	return all, fresh, err
}

// Config shows a record, and where it was written.
func (r *Reading) Config(key registry.ConfigKey, rec *record.Record) *pb.Config {
	answer := registry.ConfigAnswer(key, r.RegionOf(rec), *rec)
	answer.Source = r.SourceOf(rec)
	MaskOverride(answer)
	return answer
}

// Version fills in when a record was created and how often it changed, as of a write. The newest version of a record that was just written
// is in the store's memory. What another write has superseded and compaction has removed since stays 0.
func (e *Records) Version(ctx context.Context, meta *pb.Meta, k record.Key, revision uint64) {
	rec, found, _, err := e.reads.cfg.Region.Get(ctx, k, 0, record.LevelLocal)
	if err == nil && rec.ModifyRevision != revision {
		rec, found, _, err = e.reads.cfg.Region.Get(ctx, k, revision, record.LevelLocal)
	}
	if err == nil && found && rec.ModifyRevision == revision {
		meta.CreateRevision, meta.Version = rec.CreateRevision, rec.Version
	}
}
