package store

import (
	"supercluster/region/record"
	"supercluster/region/state"
)

// Commits reads at most limit commits of a shard after a revision from the transaction log. Below the compacted
// revision it fails with Compacted.
func (s *Store) Commits(shard uint32, from uint64, limit int) (commits []record.Commit, at record.Positions, err error) {
	at, err = s.readView(func(r *reader) error {
		commits, err = state.Commits(r, shard, from, limit)
		return err
	})
	return commits, at, err
}
