package keyspace

import (
	"context"
	"hash/crc32"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// A restored region issues the revisions after its backup a second time, so a client that resumes a
// watch from one of them may have seen writes that are lost. No watch can start at these revisions. The
// first attempt raises the revision of the region past them, so that clients can list the keys again
// and watch from there. The restore itself does not raise it, because the restored state must equal the
// backup.
//
// The history that is lost may have raised its revision too, for example after an earlier restore of
// the same backup. Each history therefore raises it by a different amount, so that the revisions just
// ahead of the region are unlikely to have been issued before, and a watch can wait for them.

const (
	// restoreGap is the number of revisions that a restore is assumed to have lost at most.
	restoreGap = 1_000_000_000
	// restoreLookahead is how far ahead of a restored region a watch can start.
	restoreLookahead = 10_000
	// restoreActor is the author of the change that raises the revision.
	restoreActor = "restore"
	// restorePause delays an error on which clients retry at once.
	restorePause = 100 * time.Millisecond
)

// restorable is a Region that can have been restored from a backup.
type restorable interface {
	RestoredRevision() (revision uint64, restored bool, err error)
	HistoryID() string
}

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
	region, ok := k.cfg.Region.(restorable)
	if !ok || start == 0 {
		return false, nil
	}
	backup, restored, err := region.RestoredRevision()
	if err != nil || !restored || start <= backup+1 {
		return false, err
	}
	history := region.HistoryID()
	if history == "" {
		return false, fault.New(fault.Unavailable, "this node is starting")
	}
	safe := min(backup+restoreGap, record.MaxRevision)
	target := min(safe+uint64(crc32.ChecksumIEEE([]byte(history)))%restoreGap, record.MaxRevision)
	now := k.Revision()
	if now < safe || start > now+1 { // this node may be behind
		latest, err := k.cfg.Region.Linearize(ctx)
		if err != nil {
			return false, err
		}
		now = latest.Data
	}
	if now < safe {
		return true, k.skipTo(ctx, target)
	}
	if now >= target { // otherwise an operator has raised the revision above those that are lost
		safe = target
	}
	return start < safe || start > now+restoreLookahead, nil
}

// skipTo raises the revision of the region.
func (k *Keys) skipTo(ctx context.Context, revision uint64) error {
	if err := k.CheckRecoveryBegun(); err != nil {
		return err
	}
	writer := record.Writer{Time: time.Now().UnixNano(), Actor: restoreActor, Message: "a client resumed a watch after a restore"}
	_, err := k.cfg.Core.Writes.Apply(ctx, record.Op{Type: record.OpAdvance, Advance: &record.Advance{Revision: revision, Writer: writer}})
	return err
}

// CheckRecoveryBegun fails until a federated region has stored the revision from which it heals. It
// tells its peers that no write up to that revision was lost, so that must not be a raised one.
func (k *Keys) CheckRecoveryBegun() error {
	rows, release, err := k.cfg.Region.Pin()
	if err != nil {
		return err
	}
	defer release()
	row, _, err := state.ReadFederation(rows)
	if err != nil || row.Fence != record.FenceHealing {
		return err
	}
	rec, _, err := state.Get(rows, record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "recovery"}, 0)
	if err != nil {
		return err
	}
	if progress := new(pb.StoredRecovery); proto.Unmarshal(rec.Value, progress) != nil || progress.GetFencedAt() != row.FencedAt {
		return fault.New(fault.Unavailable, "the region has not begun to heal")
	}
	return nil
}

func errRestored(start, now uint64) error {
	return fault.New(fault.Compacted, "the region was restored from a backup, so changes before revision %d may have been lost", start).
		WithHint("list the keys again, and watch from the revision of that list").WithRevision(now)
}
