package store

import (
	"sort"
	"sync"
	"time"

	"supercluster/region/record"
)

// maxReadCommits and maxReadBytes bound what one read returns, plus or minus one batch.
const (
	maxReadCommits = 1024
	maxReadBytes   = 4 << 20
)

// Followers are rarely more than a moment behind, and the transaction log serves those that are. So beyond its newest
// ringMinEvents, the ring keeps only the commits of the last ringAge.
const (
	ringMinEvents = 2048
	ringAge       = time.Second
)

// ring holds the commits of the last Updates. Followers are cursors into it. It does not know them, so their number
// and slowness cost nothing.
type ring struct {
	maxEvents int
	maxBytes  int64

	mu      sync.RWMutex
	batches []batch // valid from index head on
	head    int
	first   uint64 // number of batches[head]
	floor   record.Positions
	events  int
	bytes   int64

	// changed wakes followers after each batch, and notable wakes the lazy ones. unnoticed is the size of the batches
	// since then.
	changed, notable broadcast
	unnoticed        int64
}

func newRing(maxEvents int, maxBytes int64) *ring {
	return &ring{maxEvents: maxEvents, maxBytes: maxBytes, first: 1}
}

// batch is the commits of one Update. It is immutable.
type batch struct {
	commits []record.Commit
	end     record.Positions // position after the batch
	applied time.Time
	events  int
	bytes   int64
	// onlyValues is set if the commits change nothing but config entries and keys.
	onlyValues bool
}

// reset empties the ring. Followers before floor must use the transaction log.
func (r *ring) reset(floor record.Positions) {
	r.mu.Lock()
	r.first += uint64(len(r.batches)-r.head) + 1 // plus one, so that a follower at the end checks the floor again
	r.batches, r.head, r.events, r.bytes, r.floor = nil, 0, 0, 0, floor
	r.mu.Unlock()
	r.wakeAll()
}

func (r *ring) wakeAll() {
	r.changed.signal()
	r.notable.signal()
}

// add appends a batch and drops the oldest ones while the ring exceeds its limits.
func (r *ring) add(b batch) {
	b.onlyValues = onlyValues(b.commits)
	r.mu.Lock()
	r.batches = append(r.batches, b)
	r.events += b.events
	r.bytes += b.bytes
	for r.events > r.maxEvents || r.bytes > r.maxBytes || r.oldestExpired(b.applied) {
		r.drop()
	}
	if r.unnoticed += b.bytes; r.unnoticed >= r.lazyBytes() || !b.onlyValues {
		r.unnoticed = 0
		r.notable.signal()
	}
	r.mu.Unlock()
	r.changed.signal()
}

// lazyBytes is how far a lazy follower falls behind. It is well within what the ring always keeps.
func (r *ring) lazyBytes() int64 {
	return min(int64(min(r.maxEvents, ringMinEvents))*eventOverhead, r.maxBytes) / 4
}

func onlyValues(commits []record.Commit) bool {
	for i := range commits {
		for j := range commits[i].Events {
			if kind := commits[i].Events[j].Record.Key.Kind; kind != record.KindConfig && kind != record.KindKV {
				return false
			}
		}
	}
	return true
}

func (r *ring) oldestExpired(now time.Time) bool {
	if r.events <= ringMinEvents {
		return false
	}
	oldest := &r.batches[r.head]
	return r.events-oldest.events >= ringMinEvents && now.Sub(oldest.applied) > ringAge
}

func (r *ring) drop() {
	oldest := &r.batches[r.head]
	r.events -= oldest.events
	r.bytes -= oldest.bytes
	r.floor = oldest.end
	*oldest = batch{}
	r.head++
	r.first++
	if r.head > len(r.batches)/2 && r.head > 64 {
		kept := copy(r.batches, r.batches[r.head:])
		clear(r.batches[kept:])
		r.batches, r.head = r.batches[:kept], 0
	}
}

// read returns the commits after a position and the new position. next is the number of the batch to read, or 0 to
// search for it. covered is false if the ring does not have everything after the position. A lazy read omits
// the batches that change only values.
func (r *ring) read(at record.Positions, next uint64, lazy bool) (commits []record.Commit, after record.Positions, following uint64, covered bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	live := r.batches[r.head:]
	if next < r.first || next > r.first+uint64(len(live)) {
		if !at.Covers(r.floor) {
			return nil, at, 0, false
		}
		next = r.first + uint64(sort.Search(len(live), func(i int) bool { return !at.Covers(live[i].end) }))
	}
	var taken int64
	own := false // commits is a copy and not the slice of a batch
	for i := next - r.first; i < uint64(len(live)) && len(commits) < maxReadCommits && taken < maxReadBytes; i++ {
		b := &live[i]
		switch fresh := commitsAfter(b.commits, at); {
		case lazy && b.onlyValues:
		case len(commits) == 0:
			commits = fresh
		case own:
			commits = append(commits, fresh...)
		default:
			commits, own = append(commits[:len(commits):len(commits)], fresh...), true
		}
		taken += b.bytes
		at = laterOf(at, b.end)
		next++
	}
	return commits, at, next, true
}

// commitsAfter returns the commits after a position. Usually those are all, and it returns the same slice.
func commitsAfter(commits []record.Commit, at record.Positions) []record.Commit {
	stale := func(c *record.Commit) bool { return c.Position.Revision <= at.Of(c.Position.Shard) }
	for i := range commits {
		if !stale(&commits[i]) {
			continue
		}
		fresh := append([]record.Commit(nil), commits[:i]...)
		for j := i + 1; j < len(commits); j++ {
			if !stale(&commits[j]) {
				fresh = append(fresh, commits[j])
			}
		}
		return fresh
	}
	return commits
}

// laterOf returns the later revision of each shard.
func laterOf(a, b record.Positions) record.Positions {
	return record.Positions{System: max(a.System, b.System), Data: max(a.Data, b.Data)}
}
