package region

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
)

// historyRecord is the value of the record at state.HistoryKey.
type historyRecord struct {
	roster.HistoryID
	// Origin is that of the roster, so the record in a backup does not count after a restore.
	Origin uint64 `json:"origin"`
	// Restored is the data revision of the backup that this history began with, if there was one.
	Restored *uint64 `json:"restored,omitempty"`
	// Floor is the time of that restore in microseconds. It is 0 in a group, which raises its revision before it serves.
	Floor uint64 `json:"floor,omitempty"`
}

// storedHistory returns the history id in the state, which is empty if there is none, and the
// revision of its record.
func (p *parts) storedHistory() (roster.HistoryID, uint64, error) {
	var rec historyRecord
	revision, err := p.readJSON(state.HistoryKey(), &rec)
	if err != nil || rec.Origin != p.folder.Roster().Origin {
		return roster.HistoryID{}, revision, err
	}
	return rec.HistoryID, revision, nil
}

// learnHistory stores the region's history id in the data folder, and proposes one if there is none.
// The first proposal wins. With patient unset it gives up while the region refuses growth, so that
// a low disk does not keep an upgraded node from becoming ready. An error ends the node.
func (r *Region) learnHistory(ctx context.Context, p *parts, patient bool) (fatal error) {
	r.again(ctx, "fetching the region's history id", func(ctx context.Context) error {
		for reread := false; ; reread = true {
			id, revision, err := p.storedHistory()
			if err != nil {
				return err
			}
			// This comes before the proposal: a node whose record exists must not count as new.
			fatal = p.folder.History().CaughtUp(id)
			if fault.Is(fatal, fault.Conflict) && id.ID == "" && !reread {
				// A member may have told this node the id before the node applied the entry with it.
				fatal = nil
				if err := p.node.Linearize(ctx); err != nil {
					return err
				}
				continue
			}
			if fatal != nil || id.ID != "" {
				return nil
			}
			if err := r.proposeHistory(ctx, p, revision); fault.Is(err, fault.Exhausted) && !patient {
				return nil
			} else if err != nil {
				return err
			}
		}
	})
	return fatal
}

// proposeHistory writes a new history id, unless the record has changed since a revision. The
// node's own record goes into the same transaction.
func (r *Region) proposeHistory(ctx context.Context, p *parts, revision uint64) error {
	rec := historyRecord{HistoryID: roster.HistoryID{ID: rand.Text()}, Origin: p.folder.Roster().Origin}
	if own := p.folder.History().Describe(); own.Stage == roster.StageUsed && !p.hasOlderNode(r.level) {
		rec.Since = time.Now().UnixNano()
	}
	if p.folder.JustRestored() || p.folder.Restored() > 0 && revision > 0 {
		rec.Restored = new(cmp.Or(p.startRevision, r.Freshness().Positions.Data))
		if !backup.OfGroup(r.cfg.Region, hex.EncodeToString(r.cfg.ID[:])) {
			rec.Floor = uint64(time.Now().UnixMicro())
		}
	}
	txn, err := r.nodeTxn(p)
	if err != nil {
		return err
	}
	txn.Compare = []record.Compare{{Key: state.HistoryKey(), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}}
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: state.HistoryKey(), Value: encode(rec)})
	if _, err := r.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn}); err != nil {
		return err
	}
	return p.node.Linearize(ctx)
}

// hasOlderNode reports whether a member last ran a version below a feature level. The region may
// then be much older than its history id.
func (p *parts) hasOlderNode(level uint32) bool {
	for _, m := range p.folder.Roster().Members {
		if said := p.saidLevel(m.Name, m.Replica); said != 0 && said < level {
			return true
		}
	}
	return false
}

// HistoryID returns the id of the region's history, which changes when the region is restored or
// founded again. It is empty until this node has learned it.
func (r *Region) HistoryID() string {
	p := r.parts.Load()
	if p == nil {
		return ""
	}
	return p.folder.History().Describe().ID
}

// RestoredRevision returns the data revision of the backup that the region was last restored from. It
// fails on a restored node until the region has recorded that revision.
func (r *Region) RestoredRevision() (revision uint64, restored bool, err error) {
	rec, err := r.currentHistory()
	if err != nil || rec.Restored == nil {
		return 0, false, err
	}
	return *rec.Restored, true, nil
}

// RestoreFloor returns a revision above all that were issued before the last restore, or 0 if none is needed. It fails as
// RestoredRevision does.
func (r *Region) RestoreFloor() (uint64, error) {
	rec, err := r.currentHistory()
	return rec.Floor, err
}

// currentHistory returns an empty record if the stored one is from a backup.
func (r *Region) currentHistory() (historyRecord, error) {
	p := r.parts.Load()
	if p == nil {
		return historyRecord{}, fault.New(fault.Unavailable, "this node is not running")
	}
	var rec historyRecord
	if _, err := p.readJSON(state.HistoryKey(), &rec); err != nil || rec.Origin == p.folder.Roster().Origin {
		return rec, err
	}
	if p.folder.Restored() > 0 {
		return historyRecord{}, fault.New(fault.Unavailable, "this node is starting")
	}
	return historyRecord{}, nil
}
