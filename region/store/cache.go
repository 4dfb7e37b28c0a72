package store

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"supercluster/region/record"
)

// cacheShards is the number of shards, each with its own lock. It must be a power of two.
const cacheShards = 16

// latestRowOverhead estimates the memory of a cached row beyond its bytes: map cells, structs and the garbage collector's headroom.
const latestRowOverhead = 450

// latestRow is the newest version row of a record. It is immutable; a newer version is another latestRow.
type latestRow struct {
	key, value []byte // key and value of the row
	revision   uint64
}

// newLatestRow copies a version row.
func newLatestRow(key, value []byte) *latestRow {
	b := make([]byte, 0, len(key)+len(value))
	b = append(append(b, key...), value...)
	h := &latestRow{key: b[:len(key):len(key)], value: b[len(key):]}
	h.revision = ^binary.BigEndian.Uint64(key[len(key)-8:])
	return h
}

// prefix returns the row's key without the revision.
func (h *latestRow) prefix() []byte { return h.key[:len(h.key)-8] }

func (h *latestRow) size() int64 { return int64(2*len(h.key)+len(h.value)) + latestRowOverhead }

// versionCache caches the newest versions of records, bounded in bytes. It evicts rows that were not read while half
// of the cache filled up: each shard has two generations, and a row that is found in the old one moves to the young
// one.
//
// Coherence (I3): sequence is that of the view about to be published. Update raises it before it writes its rows to
// the cache. So a reader of an older view cannot fill in an older row, and a reader that finds a row newer than its
// view ignores it.
type versionCache struct {
	seed     maphash.Seed
	limit    int64 // bytes of one generation of one shard
	sequence atomic.Uint64
	shards   [cacheShards]cacheShard

	hits, misses atomic.Uint64
}

type cacheShard struct {
	mu         sync.Mutex
	young, old map[uint64]*latestRow // by hash of the prefix; if two records have the same hash, the later one replaces the other
	bytes      int64                 // bytes in young
	_          [24]byte
}

func newVersionCache(limit int64) *versionCache {
	c := &versionCache{seed: maphash.MakeSeed(), limit: limit / (2 * cacheShards)}
	c.reset(0)
	return c
}

func (c *versionCache) locate(prefix []byte) (*cacheShard, uint64) {
	hash := maphash.Bytes(c.seed, prefix)
	return &c.shards[hash%cacheShards], hash
}

// get returns the newest version of the record with a prefix; nil if it is not cached.
func (c *versionCache) get(prefix []byte) *latestRow {
	s, hash := c.locate(prefix)
	s.mu.Lock()
	h := s.young[hash]
	if h == nil {
		if h = s.old[hash]; h != nil {
			s.put(hash, h, c.limit)
		}
	}
	s.mu.Unlock()
	if h != nil && !bytes.Equal(h.prefix(), prefix) {
		return nil
	}
	return h
}

// put stores a row that was just written.
func (c *versionCache) put(h *latestRow) {
	s, hash := c.locate(h.prefix())
	s.mu.Lock()
	s.put(hash, h, c.limit)
	s.mu.Unlock()
}

// write stores a version row that was just written. Instances and intentions are read from the view, and many are never
// written again, so they enter the cache only when they are looked up.
func (c *versionCache) write(key, value []byte) {
	const kindAt = 1 + 3*4 // after the space, the shard, the tenant and the namespace
	if kind := record.Kind(binary.BigEndian.Uint16(key[kindAt:])); kind == record.KindInstance || kind == record.KindIntention {
		if c.get(key[:len(key)-8]) == nil {
			return
		}
	}
	c.put(newLatestRow(key, value))
}

// fill stores a row that was read from the view with this sequence, unless a newer view is about to be published.
func (c *versionCache) fill(h *latestRow, sequence uint64) {
	s, hash := c.locate(h.prefix())
	s.mu.Lock()
	if c.sequence.Load() == sequence {
		s.put(hash, h, c.limit)
	}
	s.mu.Unlock()
}

// remove removes a row.
func (c *versionCache) remove(prefix []byte) {
	s, hash := c.locate(prefix)
	s.mu.Lock()
	s.remove(hash)
	s.mu.Unlock()
}

// reset empties the cache before another state is published.
func (c *versionCache) reset(sequence uint64) {
	c.sequence.Store(sequence)
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.young, s.old, s.bytes = map[uint64]*latestRow{}, nil, 0
		s.mu.Unlock()
	}
}

func (s *cacheShard) put(hash uint64, h *latestRow, limit int64) {
	size := h.size()
	if before := s.young[hash]; before != nil && s.bytes-before.size()+size <= limit {
		s.young[hash] = h // the usual case: a new version replaces the last one
		s.bytes += size - before.size()
		return
	}
	s.remove(hash)
	if size > limit {
		return // a very large row would evict all others
	}
	if s.bytes+size > limit {
		s.young, s.old, s.bytes = map[uint64]*latestRow{}, s.young, 0
	}
	s.young[hash] = h
	s.bytes += size
}

func (s *cacheShard) remove(hash uint64) {
	if h := s.young[hash]; h != nil {
		s.bytes -= h.size()
		delete(s.young, hash)
	}
	delete(s.old, hash)
}
