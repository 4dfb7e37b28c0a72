package node

import (
	"slices"
	"sync"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

// keptReads is enough for two followers that are behind, and for the entries that the replica applies.
const keptReads = 3

// readStart identifies a bounded read of the log, apart from its end.
type readStart struct{ shard, replica, low, maxSize uint64 }

// logRead is a read that has returned at least one entry.
type logRead struct {
	readStart
	entries []pb.Entry
	size    uint64
}

func (r *logRead) last() uint64 { return r.entries[len(r.entries)-1].Index }

// recentReads holds the last reads of the log. Until a follower has accepted its first entries, the leader reads
// them again for each heartbeat that the follower answers, and every linearizable read causes a heartbeat. From
// the disk that takes milliseconds each time, so a busy leader would fall ever further behind its messages.
//
// Bounded reads and writes of the log come from the same goroutine of Dragonboat, so no read overlaps a write.
type recentReads struct {
	mu    sync.Mutex
	reads []logRead // oldest first
}

// find returns an earlier read that ends before high.
func (c *recentReads) find(start readStart, high uint64) (logRead, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.reads {
		if r.readStart == start && r.last() < high {
			return r, true
		}
	}
	return logRead{}, false
}

func (c *recentReads) add(r logRead) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.reads) == keptReads {
		c.reads = slices.Delete(c.reads, 0, 1)
	}
	r.entries = slices.Clone(r.entries)
	c.reads = append(c.reads, r)
}

// replaced drops the reads that include entries from an index on.
func (c *recentReads) replaced(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads = slices.DeleteFunc(c.reads, func(r logRead) bool { return r.last() >= index })
}

// saved drops the reads that an update has made wrong.
func (c *recentReads) saved(u *pb.Update) {
	if !pb.IsEmptySnapshot(u.Snapshot) {
		c.replaced(0)
	} else if len(u.EntriesToSave) > 0 {
		c.replaced(u.EntriesToSave[0].Index)
	}
}
