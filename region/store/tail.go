package store

import (
	"cmp"
	"slices"
	"sync"

	"supercluster/region/record"
)

// tailOverhead estimates the memory in bytes of an entry in the tail, beyond its encoding.
const tailOverhead = 128

// Tail keeps the newest applied log entries in memory for incremental backups. It keeps none until Limit is called. Any goroutine may use it.
type Tail struct {
	mu      sync.Mutex
	limit   int64
	base    record.LogPoint // the entry before the first one; its checksum is 0 after a start or a snapshot
	entries []tailEntry
	// baseRevision is the data revision before the first entry.
	baseRevision uint64
	// added and dropped count bytes since the start.
	added, dropped int64
}

type tailEntry struct {
	record.Applied
	end int64 // Tail.added after this entry
}

// Tail returns the tail of the store.
func (s *Store) Tail() *Tail { return &s.tail }

// Limit sets how many bytes of memory the entries may take.
func (t *Tail) Limit(bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.limit = bytes
	t.trim()
}

// reset empties the tail for a state that did not come from entries.
func (t *Tail) reset(applied uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.base, t.entries, t.dropped = record.LogPoint{Index: applied}, nil, t.added
}

// add appends an entry that was applied at data revision before.
func (t *Tail) add(a record.Applied, before uint64, ops []record.Op, results []record.Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.limit == 0 {
		t.base = a.Point()
		return
	}
	if len(t.entries) == 0 {
		t.baseRevision = before
	}
	for i := 0; len(ops) > 1 && i < len(ops); i++ {
		if txn := ops[i].Txn; (txn != nil && txn.Shard == record.ShardData || ops[i].Revoke != nil) && results[i].Revision == before+1 {
			a.Cuts = append(a.Cuts, uint16(i+1))
			before++
		}
	}
	t.added += int64(cap(a.Entry) + 2*cap(a.Cuts) + tailOverhead)
	t.entries = append(t.entries, tailEntry{a, t.added})
	t.trim()
}

func (t *Tail) trim() {
	for t.added-t.dropped > t.limit {
		t.dropFirst()
	}
}

func (t *Tail) dropFirst() {
	t.base, t.baseRevision, t.dropped = t.entries[0].Point(), t.entries[0].After.Data, t.entries[0].end
	t.entries[0] = tailEntry{}
	t.entries = t.entries[1:]
}

// dropThrough drops the entry that wrote a data revision, and all before it. If a chain of backups lacks that entry, its next
// backup is a full one.
func (t *Tail) dropThrough(revision uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, _ := slices.BinarySearchFunc(t.entries, revision, func(e tailEntry, r uint64) int { return cmp.Compare(e.After.Data, r) })
	if at == len(t.entries) || at == 0 && t.baseRevision >= revision {
		return
	}
	for range at + 1 {
		t.dropFirst()
	}
}

// find returns the point of an index and the position of the entry after it.
func (t *Tail) find(index uint64) (p record.LogPoint, next int, found bool) {
	if index == t.base.Index {
		return t.base, 0, true
	}
	at, found := slices.BinarySearchFunc(t.entries, index, func(e tailEntry, index uint64) int { return cmp.Compare(e.Index, index) })
	if !found {
		return record.LogPoint{Index: index}, 0, false
	}
	return t.entries[at].Point(), at + 1, true
}

// Point identifies the entry at an index. The checksum is 0 if the tail does not have it.
func (t *Tail) Point(index uint64) record.LogPoint {
	t.mu.Lock()
	defer t.mu.Unlock()
	p, _, _ := t.find(index)
	return p
}

// Behind returns the bytes of the entries after a point; false if the point is too old or of another log.
func (t *Tail) Behind(p record.LogPoint) (int64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	have, next, found := t.find(p.Index)
	if next == 0 {
		return t.added - t.dropped, found && have == p
	}
	return t.added - t.entries[next-1].end, have == p
}

// After returns the entries after a point, which must not be changed; false if the point is too old or of another log.
func (t *Tail) After(p record.LogPoint) ([]record.Applied, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	have, next, found := t.find(p.Index)
	if !found || have != p {
		return nil, false
	}
	all := make([]record.Applied, len(t.entries)-next)
	for i := range all {
		all[i] = t.entries[next+i].Applied
	}
	return all, true
}
