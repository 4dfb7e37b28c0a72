package region

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"supercluster/internal/base/fault"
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
	// Floor is the time of that restore in microseconds. Older releases did not always record it.
	Floor uint64 `json:"floor,omitempty"`
	// Raises is set if the revisions were raised before any node became ready, which release 0.5.0 did not do.
	Raises bool `json:"raises,omitempty"`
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
		rec.Floor, rec.Raises = uint64(time.Now().UnixMicro()), true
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
