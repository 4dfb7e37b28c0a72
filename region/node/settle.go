package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"supercluster/internal/base/lifecycle"
)

// At a start, Dragonboat reads every entry since the last snapshot, although the state has them. It takes snapshots by the number
// of entries, which large transactions hardly raise. So a replica also takes one when a burst of writes has ended.
const (
	settleEvery = 5 * time.Second
	// burstBytes is the size of the entries that are worth a snapshot. Writes have ended when a period has less than quietBytes.
	burstBytes = 1 << 20
	quietBytes = 64 << 10
)

// bursts finds the ends of bursts of writes.
type bursts struct {
	// recent is the size of the entries that were applied in this period, and earlier of those since the last end.
	recent  atomic.Int64
	earlier int64
}

// ended closes a period, and reports whether a burst has ended.
func (b *bursts) ended() bool {
	recent := b.recent.Swap(0)
	b.earlier += recent
	if b.earlier < burstBytes || recent >= quietBytes {
		return false
	}
	b.earlier = 0
	return true
}

// snapshotAfterBursts runs until ctx ends.
func (n *Node) snapshotAfterBursts(ctx context.Context) {
	for lifecycle.Sleep(ctx, settleEvery); ctx.Err() == nil; lifecycle.Sleep(ctx, settleEvery) {
		if !n.bursts.ended() {
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, time.Minute)
		if _, err := n.host.SyncRequestSnapshot(waiting, shard, dragonboat.SnapshotOption{}); err != nil {
			n.cfg.Log.Debug("no snapshot was taken after a burst of writes", "error", err)
		}
		cancel()
	}
}
