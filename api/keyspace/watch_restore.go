package keyspace

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry/access"
)

const (
	// restoreLookahead is how far ahead of a restored region a watch can start.
	restoreLookahead = 10_000
	// restorePause delays an error on which clients retry at once.
	restorePause = 100 * time.Millisecond
)

// Resume is Add for a start revision that a client has chosen. If a restore may have lost writes before
// that revision, the watcher is created and then canceled as compacted.
func (s *Stream) Resume(ctx context.Context, w Watch) error {
	if err := s.space.allow(access.VerbWatch, w.Span); err != nil {
		return err
	}
	lost, err := s.space.keys.mayBeLost(ctx, w.Start)
	if err != nil {
		retry.Sleep(ctx, restorePause)
		return fault.Wrap(fault.Unavailable, err, "the region was restored, and cannot resume watches yet")
	}
	return s.addUnlessLost(w, lost)
}

// mayBeLost reports whether the revision before start may be one that a restore has lost.
func (k *Keys) mayBeLost(ctx context.Context, start uint64) (bool, error) {
	if start == 0 {
		return false, nil
	}
	restore, err := record.RestoreOf(k.cfg.Region)
	if err != nil || restore.Raised == 0 || start <= restore.Backup+1 {
		return false, err
	}
	now := k.Revision()
	if start > now+1 { // this node may be behind
		latest, err := k.cfg.Region.Linearize(ctx)
		if err != nil {
			return false, err
		}
		now = latest.Data
	}
	return start < restore.Raised || start > now+restoreLookahead, nil
}

func errRestored(start, now uint64) error {
	return fault.New(fault.Compacted, "the region was restored from a backup, so changes before revision %d may have been lost", start).
		WithHint("list the keys again, and watch from the revision of that list").WithRevision(now)
}
