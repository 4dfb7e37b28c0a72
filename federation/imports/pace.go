package imports

import (
	"time"

	"supercluster/federation/feed"
)

// Imports of a backlog share the log, the disk and the processors with local writes, and give way
// in proportion to them (ADR 0018).
const (
	// An operation larger than bulkBytes is part of a backlog.
	bulkBytes = feed.MaxBatchBytes / 2
	// quietEntryBytes bounds a log entry unless the region is crowded. Each entry costs a sync and a round of Raft.
	quietEntryBytes = 6 * feed.MaxBatchBytes
	// crowded is the number of other writes per second at which imports give way fully. It is measured
	// over at least minWindow, so that a single write does not count as a crowd.
	crowded   = 500
	minWindow = 16 * time.Millisecond
	// busyYield multiplies the pause while the store writes tables.
	busyYield = 3
	maxYield  = 50 * time.Millisecond
	// minBusyYield applies while the store writes tables and there is any other write. A client that
	// waits for each write completes only one per import, so its rate understates its demand.
	minBusyYield = 6 * time.Millisecond
)

// pace measures the other writes between the imports of a backlog.
type pace struct {
	revision uint64 // of the data shard, after the previous import
	at       time.Time
	load     float64 // from 0 to 1, which is crowded
}

// imported notes the revision after an import, and how many revisions the import has taken itself.
func (p *pace) imported(revision, own uint64, now time.Time) {
	others := revision - min(revision, p.revision+own)
	rate := float64(others) / max(now.Sub(p.at), minWindow).Seconds()
	*p = pace{revision: revision, at: now, load: min(rate/crowded, 1)}
}

// entryBytes returns the size up to which batches are merged.
func (p *pace) entryBytes() int {
	if p.load == 1 {
		return feed.MaxBatchBytes
	}
	return quietEntryBytes
}

// pause returns the pause after an import. It grows with the square of the load, so that a few
// local writes cost almost nothing.
func (p *pace) pause(took time.Duration, busy bool) time.Duration {
	pause := 2 * float64(took) * p.load * p.load
	if busy && p.load > 0 {
		pause = max(pause*busyYield, float64(minBusyYield))
	}
	return min(time.Duration(pause), maxYield)
}
