package region

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"

	"supercluster/region/node"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/region/store"
)

// LastCommit identifies the last commit of one shard of a state.
type LastCommit struct {
	Shard    uint32 `json:"shard"`
	Revision uint64 `json:"revision"`
	// Digest is empty if the commit has been compacted.
	Digest []byte `json:"digest,omitempty"`
}

// LastCommits reads the data directory of a node that is not running, even if that was removed.
func LastCommits(ctx context.Context, dataDir string) (all []LastCommit, err error) {
	folder, err := node.OpenFormer(dataDir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	err = readStopped(ctx, folder, func(s *store.Store) (err error) {
		all, err = lastCommitsOf(s)
		return err
	})
	return all, err
}

func lastCommitsOf(s *store.Store) (all []LastCommit, _ error) {
	rows, release, err := s.Pin()
	if err != nil {
		return nil, err
	}
	defer release()
	at, err := state.PositionsOf(rows)
	if err != nil {
		return nil, err
	}
	for _, shard := range []uint32{record.ShardSystem, record.ShardData} {
		digest, err := commitDigest(rows, shard, at.Of(shard))
		if err != nil {
			return nil, err
		}
		all = append(all, LastCommit{Shard: shard, Revision: at.Of(shard), Digest: digest})
	}
	return all, nil
}

// Lacks reports whether the region has lost one of the commits of a former member. A commit that either side has compacted cannot be
// compared. It counts as lost if the region has been restored since that member last ran, and otherwise as present.
func (r *Region) Lacks(ctx context.Context, commits []LastCommit, restored bool) (bool, error) {
	if _, err := r.Linearize(ctx); err != nil {
		return false, err
	}
	rows, release, err := r.Pin()
	if err != nil {
		return false, err
	}
	defer release()
	sum, err := state.Summarize(rows)
	if err != nil {
		return false, err
	}
	for _, c := range commits {
		own, err := commitDigest(rows, c.Shard, c.Revision)
		if err != nil {
			return false, err
		}
		bothKnown := c.Digest != nil && (own != nil || c.Revision >= sum.Compacted.Of(c.Shard))
		unproved := restored && !bothKnown && c.Revision > 0
		if c.Revision > sum.Positions.Of(c.Shard) || bothKnown && !bytes.Equal(own, c.Digest) || unproved {
			return true, nil
		}
	}
	return false, nil
}

func commitDigest(rows state.Reader, shard uint32, revision uint64) ([]byte, error) {
	row, found, err := rows.Get(record.AppendTransactionKey(nil, shard, revision))
	if err != nil || !found {
		return nil, err
	}
	sum := sha256.Sum256(row)
	return sum[:], nil
}
