package vaultengines

import (
	"context"

	"supercluster/region/record"
)

// requireSurvival fails unless the region has record.LevelSurvival. It is for changes that take several writes.
func (s *Space) requireSurvival(ctx context.Context, m *Mount) error {
	if s.engines.store.HasLevel(record.LevelSurvival) {
		return nil
	}
	// This changes nothing. The region knows what the level is waiting for, and its error says so.
	return s.change(ctx, m, func(t *txn) error {
		t.Needs = record.LevelSurvival
		return t.put(tableName, s.Mounts)
	})
}
