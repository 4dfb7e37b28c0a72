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

// The revisions after a backup may have been issued before the restore, as fencing tokens and to watches. No watch can
// start at them, and no key gets one. The first such watch or write raises the revision of the region past them. The restore
// itself does not raise it, because the restored state must equal the backup.
//
// The history that is lost may have raised its revision too, for example after an earlier restore of the same backup. The
// new revision is therefore at least the time of the restore in microseconds. Earlier releases did not record that time. In a
// history that one of them began, only watches raise the revision, by an amount that differs between histories.

const (
	// restoreGap is the number of revisions that a restore is assumed to have lost at most.
	restoreGap = 1_000_000_000
	// restoreLookahead is how far ahead of a restored region a watch can start.
	restoreLookahead = 10_000
	// restoreActor is the author of the change that raises the revision.
	restoreActor = "restore"
	// restorePause delays an error on which clients retry at once.
	restorePause = 100 * time.Millisecond
	// restoreWait bounds the delay of a write that has to raise the revision first.
	restoreWait = 3 * time.Second
)

// restorable is a Region that can have been restored from a backup.
type restorable interface {
	RestoredRevision() (revision uint64, restored bool, err error)
	RestoreFloor() (uint64, error)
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
	safe, target, err := revisionsAfter(region, backup)
	if err != nil {
		return false, err
	}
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

// revisionsAfter returns the first revision that counts as new after a restore, and the one to which the region raises its own.
func revisionsAfter(region restorable, backup uint64) (safe, target uint64, err error) {
	history := region.HistoryID()
	if history == "" {
		return 0, 0, fault.New(fault.Unavailable, "this node is starting")
	}
	floor, err := region.RestoreFloor()
	safe = min(backup+restoreGap, record.MaxRevision)
	return safe, min(max(safe+uint64(crc32.ChecksumIEEE([]byte(history)))%restoreGap, floor), record.MaxRevision), err
}

// awaitNewRevisions is called before a write of keys or leases. It waits while a restored region is not ready to raise its revision.
func (k *Keys) awaitNewRevisions(ctx context.Context) error {
	if k.newRevisions.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, restoreWait)
	defer cancel()
	err := k.passLostRevisions(ctx)
	for fault.Is(err, fault.Unavailable) && k.Leaderless() == 0 && retry.Sleep(ctx, restorePause) {
		err = k.passLostRevisions(ctx)
	}
	if err != nil { // whatever became of the raise, the caller's write was not proposed
		return fault.Wrap(fault.Unavailable, err, "the region was restored, and has not raised its revision yet; nothing was changed")
	}
	k.newRevisions.Store(true)
	return nil
}

func (k *Keys) passLostRevisions(ctx context.Context) error {
	region, ok := k.cfg.Region.(restorable)
	if !ok {
		return nil
	}
	if floor, err := region.RestoreFloor(); err != nil || floor == 0 {
		return err
	}
	backup, _, err := region.RestoredRevision()
	if err != nil {
		return err
	}
	_, target, err := revisionsAfter(region, backup)
	if err != nil || k.Revision() >= target {
		return err
	}
	return k.skipTo(ctx, target)
}

// skipTo raises the revision of the region.
func (k *Keys) skipTo(ctx context.Context, revision uint64) error {
	if err := k.CheckRecoveryBegun(); err != nil {
		return err
	}
	writer := record.Writer{Time: time.Now().UnixNano(), Actor: restoreActor, Message: "a client used keys after a restore"}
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
