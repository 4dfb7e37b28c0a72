package region

import "time"

// stalledAfter is how long a node may go without a confirmed read index before it assumes that writes fail.
const stalledAfter = 4 * time.Second

// CanCommit reports whether a write on this node can be expected to commit. It becomes false a few seconds after the
// node loses contact with a majority, or a write blocks on the disk, but stays true during an election. It does not block.
//
// It needs no log entries: every node confirms a read index each second, and that waits for the pending writes to the
// log and the store.
func (r *Region) CanCommit() bool {
	p := r.parts.Load()
	return p != nil && p.age() < r.timeout().Extend(stalledAfter, 2)
}
