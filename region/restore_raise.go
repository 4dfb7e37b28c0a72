package region

import (
	"context"
	"hash/crc32"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// The revisions after a backup may have been issued before the restore: to conditional writes, to watches, as Consul indexes and as
// fencing tokens. A restored region therefore raises its revisions before any node is ready. The lost history may have done so too,
// after an earlier restore of the same backup, so the new revision is at least the time of the first start in microseconds. The members
// restore their directories independently, and can agree on that time only through the log.

// LastRestore describes the restore that the region's history began with. On a restored node, it fails until the revision is raised.
func (r *Region) LastRestore() (record.Restore, error) {
	p := r.parts.Load()
	if p == nil {
		return record.Restore{}, errStarting
	}
	if restore := p.restore.Load(); restore != nil {
		return *restore, nil
	}
	if p.folder.Restored() > 0 {
		return record.Restore{}, fault.New(fault.Unavailable, "the region was restored, and has not raised its revision yet")
	}
	return record.Restore{}, nil
}

// checkNotLost fails for a read at a data revision that a restore has lost.
func (p *parts) checkNotLost(shard uint32, revision uint64) error {
	if restore := p.restore.Load(); restore != nil && shard == record.ShardData {
		return restore.Check(shard, revision)
	}
	return nil
}

// passLostRevisions raises the revisions of a restored region. With patient unset, it does only what the feature level allows now.
func (r *Region) passLostRevisions(ctx context.Context, p *parts, patient bool) {
	r.again(ctx, "raising the revisions after a restore", func(ctx context.Context) error {
		var rec historyRecord
		if _, err := p.readJSON(state.HistoryKey(), &rec); err != nil || rec.Origin != p.folder.Roster().Origin || rec.ID == "" {
			return err
		}
		if rec.Restored == nil {
			p.restore.Store(&record.Restore{})
			return nil
		}
		sum, err := p.store.Summary()
		if err != nil {
			return err
		}
		restore := rec.restore(sum.Positions.Data)
		op := record.Op{Type: record.OpAdvance, Advance: &record.Advance{
			Revision: restore.Raised, Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "restore", Message: "restored from a backup"},
		}}
		if restore.System = rec.Raises && levelOf(&sum) >= record.LevelSafeDefaults; restore.System {
			op.Type = record.OpRestored
		}
		if sum.Positions.Data < restore.Raised || restore.System && sum.Positions.System < restore.Raised {
			if _, err := r.Propose(ctx, op); err != nil {
				return err
			}
		}
		p.restore.Store(&restore)
		if patient && rec.Raises && !restore.System {
			return fault.New(fault.Unsupported, "the system revision is raised once the region has feature level %d", record.LevelSafeDefaults)
		}
		return nil
	})
}

// restore returns the restore that a history began with. now is the data revision.
func (h *historyRecord) restore(now uint64) record.Restore {
	least := min(*h.Restored+record.RestoreGap, record.MaxRevision)
	target := min(max(least+uint64(crc32.ChecksumIEEE([]byte(h.ID)))%record.RestoreGap, h.Floor), record.MaxRevision)
	restore := record.Restore{Backup: *h.Restored, Raised: target}
	if h.Raises {
		restore.Time = time.UnixMicro(int64(h.Floor)).Unix()
	} else if least <= now && now < target { // an operator has raised the revision above those that are lost
		restore.Raised = least
	}
	return restore
}
