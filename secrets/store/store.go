package store

import (
	"context"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// Region is the replicated store. Package region implements it.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Linearize(ctx context.Context) (record.Positions, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
}

// Views provides the registry's view. Package registry/live implements it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Keys encrypts data keys with the key of a tenant, which is identified by its UID. Package
// secrets/keyring implements it.
type Keys interface {
	Wrap(ctx context.Context, tenant string, dataKey, binding []byte) (version uint64, wrapped []byte, err error)
	Unwrap(ctx context.Context, tenant string, version uint64, wrapped, binding []byte) ([]byte, error)
}

// Store reads and writes secrets.
type Store struct {
	region Region
	views  Views
	keys   Keys
	turns  turns
	mounts Mounts
}

// New returns a Store.
func New(region Region, views Views, keys Keys) *Store {
	s := &Store{region: region, views: views, keys: keys}
	s.turns.init()
	return s
}

// CatchUp waits until the view shows every write that was acknowledged before the call.
func (s *Store) CatchUp(ctx context.Context) error {
	at, err := s.region.Linearize(ctx)
	if err != nil {
		return err
	}
	return s.views.Wait(ctx, at)
}

// LastRestore describes the restore that the history of the store began with.
func (s *Store) LastRestore() (record.Restore, error) { return record.RestoreOf(s.region) }

// HasLevel reports whether the region has reached a feature level. A Region that does not expose its
// state has no levels, and supports everything.
func (s *Store) HasLevel(level uint32) bool {
	region, ok := s.region.(interface {
		Pin() (state.Reader, func(), error)
	})
	if !ok {
		return true
	}
	rows, release, err := region.Pin()
	if err != nil {
		return false
	}
	defer release()
	reached, err := state.AppliedLevel(rows)
	return err == nil && reached >= level
}
