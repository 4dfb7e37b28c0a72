package audit

import (
	"context"
	"encoding/json"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// Region is what a log needs from the region of its node.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Leaderless() time.Duration
	// Membership identifies the node's data directory within the region. It changes when the node is
	// replaced or the region is restored, and is empty while it is not known.
	Membership() string
}

const (
	anchorEvery = time.Minute
	// anchorTimeout and finalAnchorTimeout limit the write of a head while running and at shutdown.
	anchorTimeout      = 10 * time.Second
	finalAnchorTimeout = 500 * time.Millisecond
)

// anchor is the value of a node's record of kind audit-head.
type anchor struct {
	Membership string `json:"membership"`
	Head       head   `json:"head"`
}

func (l *Log) anchorKey() record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindAuditHead, Scope: record.ScopeRegion, Name: l.cfg.Node}
}

// openAnchored opens the log and checks it against the head in the store, before that head is
// replaced. The head of a replaced node or from a backup describes another log and is ignored.
func (l *Log) openAnchored(ctx context.Context) error {
	if l.cfg.Region == nil {
		return l.open(nil)
	}
	rec, found, _, err := l.cfg.Region.Get(ctx, l.anchorKey(), 0, record.LevelLocal)
	if err != nil {
		return err
	}
	var a anchor
	if !found || json.Unmarshal(rec.Value, &a) != nil || !a.Head.valid() || a.Membership != l.cfg.Region.Membership() {
		return l.open(nil)
	}
	if err := l.open(&a.Head); err != nil {
		return err
	}
	if h, _ := l.signer.current(); h.Signer == a.Head.Signer {
		l.counts.anchored.Store(a.Head.Last)
	}
	return nil
}

func (l *Log) anchorPeriodically(ctx context.Context) {
	tick := time.NewTicker(anchorEvery)
	defer tick.Stop()
	for lifecycle.Await(ctx, tick.C) {
		l.anchor(ctx, anchorTimeout)
	}
}

func (l *Log) anchorAtShutdown(ctx context.Context) {
	if l.cfg.Region != nil && l.cfg.Region.Leaderless() == 0 {
		l.anchor(context.WithoutCancel(ctx), finalAnchorTimeout)
	}
}

// anchor copies the head to the store if it covers new entries.
func (l *Log) anchor(ctx context.Context, timeout time.Duration) {
	h, saved := l.signer.current()
	if l.cfg.Region == nil || !saved || h.Last == l.counts.anchored.Load() {
		return
	}
	a := anchor{l.cfg.Region.Membership(), h}
	value, err := json.Marshal(a)
	if err != nil || a.Membership == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	put := record.TxnOp{Type: record.TxnPut, Key: l.anchorKey(), Value: value}
	_, err = l.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardSystem, Then: []record.TxnOp{put}}})
	switch {
	case err == nil:
		l.counts.anchored.Store(h.Last)
	case h.Closed: // the region is stopping
		l.cfg.Log.Debug("cannot store the head of the audit log in the region", "error", err)
	default:
		l.cfg.Log.Warn("cannot store the head of the audit log in the region", "error", err)
	}
}
