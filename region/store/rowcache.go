package store

import (
	"sync"

	"supercluster/region/record"
)

// rowCache caches rows that Apply reads repeatedly by their exact key. Only Update uses it, except for shared.
type rowCache struct {
	// shared are rows that exports, imports and watches also read after each change: the head row, regions and the
	// state of channels.
	shared sharedRows
	// counters are rows of counters, alarms and the heads of the tables of request IDs. They are few and small in any
	// real region.
	counters boundedRows
	// windows are the dedupe windows of proposers.
	windows windows
	// requests are the rows of request IDs.
	requests requestCache
	// channels are small rows of exported and imported records. Records that changed once, such as the health of an
	// instance, change again, and each change reads them. There may be many, so they have a limit of their own.
	channels boundedRows
}

func newRowCache() *rowCache {
	return &rowCache{
		shared:   sharedRows{rows: map[string]sharedRow{}},
		counters: boundedRows{rows: map[string][]byte{}, maxRows: maxCachedRows, maxBytes: maxCachedRowBytes},
		windows:  windows{rows: map[string]map[string][]byte{}},
		channels: boundedRows{rows: map[string][]byte{}, maxRows: 4096, maxBytes: 1 << 10},
	}
}

const (
	maxCachedRows     = 8192
	maxCachedRowBytes = 16 << 10
)

func (c *rowCache) clear() {
	c.shared.clear()
	clear(c.counters.rows)
	clear(c.windows.rows)
	clear(c.channels.rows)
	c.requests = requestCache{}
}

// isShared reports whether a row belongs to shared.
func isShared(key []byte) bool {
	if len(key) == 0 {
		return false
	}
	switch key[0] {
	case record.SpaceMeta, record.SpaceCursors, record.SpaceResync, record.SpaceRegions, record.SpaceFederated:
		return true
	default:
		return false
	}
}

// boundedFor returns the cache of a row that is not shared; nil if it is not cached.
func (c *rowCache) boundedFor(key []byte) *boundedRows {
	if len(key) == 0 {
		return nil
	}
	switch key[0] {
	case record.SpaceCounters, record.SpaceAlarms:
		return &c.counters
	case record.SpaceExported, record.SpaceOrigins:
		return &c.channels
	case record.SpaceRequests:
		if len(key) == requestIDAt {
			return &c.counters
		}
	}
	return nil
}

// get returns a cached row. A nil value means that the row does not exist.
func (c *rowCache) get(key []byte) ([]byte, bool) {
	if isShared(key) {
		return c.shared.newest(key)
	}
	if window := windowOf(key); window != nil {
		return c.windows.get(window, key)
	}
	kept := c.boundedFor(key)
	if kept == nil {
		return nil, false
	}
	value, ok := kept.rows[string(key)]
	return value, ok
}

// put caches a row that was read from the publication with this sequence.
func (c *rowCache) put(key, value []byte, sequence uint64) {
	if isShared(key) {
		c.shared.put(key, append([]byte{}, value...), sequence) // not nil, even if empty
		return
	}
	if kept := c.boundedFor(key); kept != nil {
		kept.put(key, value)
	}
}

// putMissing caches that a row does not exist in the publication with this sequence, if it is a shared one. Each
// entry asks for several rows that most regions do not have: the federation row, import selectors and resyncs.
func (c *rowCache) putMissing(key []byte, sequence uint64) {
	if isShared(key) {
		c.shared.put(key, nil, sequence)
	}
}

// update applies a write to a cached row. sequence is that of the next publication.
func (c *rowCache) update(w *write, sequence uint64) {
	if isShared(w.key) {
		c.shared.update(w, sequence)
		return
	}
	if isRequest(w.key) {
		c.requests.update(w)
		return
	}
	if window := windowOf(w.key); window != nil {
		c.windows.update(window, w)
		return
	}
	if kept := c.boundedFor(w.key); kept != nil {
		kept.update(w)
	}
}

// sharedRows are rows that Update caches and that readers of a publication use instead of Pebble. Only Update changes
// them, so it reads them without the lock.
//
// Coherence is like that of versionCache: a row is valid from the publication in which it was written. It changes
// before the next publication is visible, and readers of an older one use Pebble.
type sharedRows struct {
	mu   sync.RWMutex
	rows map[string]sharedRow // at most maxCachedRows; when full, all are dropped
}

// sharedRow is immutable. value is nil if the row does not exist.
type sharedRow struct {
	value []byte
	since uint64
}

// newest returns a row as last published; a nil value means that it does not exist. Only Update may call it.
func (s *sharedRows) newest(key []byte) ([]byte, bool) {
	row, ok := s.rows[string(key)]
	return row.value, ok
}

// in returns a row as of a publication; a nil value means that it does not exist.
func (s *sharedRows) in(sequence uint64, key []byte) ([]byte, bool) {
	s.mu.RLock()
	row, ok := s.rows[string(key)]
	s.mu.RUnlock()
	return row.value, ok && row.since <= sequence
}

func (s *sharedRows) put(key, value []byte, since uint64) {
	if len(value) > maxCachedRowBytes {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.rows) >= maxCachedRows {
		clear(s.rows)
	}
	s.rows[string(key)] = sharedRow{value, since}
}

func (s *sharedRows) update(w *write, since uint64) {
	if _, kept := s.rows[string(w.key)]; !kept {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.deleted || len(w.value) > maxCachedRowBytes {
		delete(s.rows, string(w.key))
		return
	}
	s.rows[string(w.key)] = sharedRow{append([]byte{}, w.value...), since}
}

func (s *sharedRows) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.rows)
}

// boundedRows are at most maxRows rows of at most maxBytes each. When full, all are dropped.
type boundedRows struct {
	rows              map[string][]byte
	maxRows, maxBytes int
}

func (b *boundedRows) put(key, value []byte) {
	if len(value) > b.maxBytes {
		return
	}
	if len(b.rows) >= b.maxRows {
		clear(b.rows)
	}
	b.rows[string(key)] = append([]byte{}, value...) // not nil, even if empty
}

func (b *boundedRows) update(w *write) {
	before, kept := b.rows[string(w.key)]
	switch {
	case !kept:
	case w.deleted || len(w.value) > b.maxBytes:
		delete(b.rows, string(w.key))
	case before != nil && len(w.value) <= cap(before):
		b.rows[string(w.key)] = append(before[:0], w.value...)
	default:
		b.rows[string(w.key)] = append([]byte{}, w.value...)
	}
}
