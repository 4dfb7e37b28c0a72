package catalog

import (
	"container/list"
	"strings"
	"sync"
	"sync/atomic"

	"supercluster/internal/base/fault"
)

const (
	// cacheBytes bounds the cached responses.
	cacheBytes = 32 << 20
	// entryOverhead is the size of an entry without its strings and body.
	entryOverhead = 512
)

var errEncoding = fault.New(fault.Internal, "cannot encode the response")

// cacheKey has everything that a response depends on, except for the view.
type cacheKey struct {
	place
	endpoint string
	name     string
	// options is the canonical form of the query parameters that select and order the results.
	options string
	sight   sight
}

// encoded is a response. It is never changed.
type encoded struct {
	body []byte
	// filtered is set if the caller's permissions removed results.
	filtered bool
}

// cache holds the newest response for each key, and evicts those that were least recently used.
type cache struct {
	limit  int
	misses atomic.Int64

	mu      sync.Mutex
	entries map[cacheKey]*cacheEntry
	recent  list.List // of *cacheEntry, the most recently used first
	bytes   int
}

type cacheEntry struct {
	key     cacheKey
	version uint64
	element *list.Element
	bytes   int

	once     sync.Once
	response encoded
	err      error
}

func newCache(limit int) *cache { return &cache{limit: limit, entries: map[cacheKey]*cacheEntry{}} }

// get returns the response for a key at a version. Concurrent callers share one call of encode.
func (c *cache) get(key cacheKey, version uint64, encode func() (encoded, error)) (encoded, error) {
	e := c.entry(key, version)
	e.once.Do(func() {
		c.misses.Add(1)
		defer c.charge(e)
		e.err = errEncoding // for the other callers, if encode panics
		e.response, e.err = encode()
	})
	return e.response, e.err
}

// entry returns the entry for exactly this version. A caller with an outdated version gets one that is
// not cached.
func (c *cache) entry(key cacheKey, version uint64) *cacheEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	switch {
	case e == nil:
	case e.version == version:
		c.recent.MoveToFront(e.element)
		return e
	case e.version > version:
		return &cacheEntry{key: key}
	default:
		c.remove(e)
	}
	// The strings are parts of a request, which can be much larger.
	key.name, key.ns.Tenant, key.ns.Namespace = strings.Clone(key.name), strings.Clone(key.ns.Tenant), strings.Clone(key.ns.Namespace)
	e = &cacheEntry{key: key, version: version}
	e.element = c.recent.PushFront(e)
	c.entries[key] = e
	return e
}

func (c *cache) charge(e *cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[e.key] != e {
		return
	}
	bytes := entryOverhead + len(e.key.name) + len(e.key.options) + cap(e.response.body)
	if e.err != nil || bytes > c.limit {
		c.remove(e)
		return
	}
	e.bytes = bytes
	for c.bytes += bytes; c.bytes > c.limit; {
		c.remove(c.recent.Back().Value.(*cacheEntry))
	}
}

func (c *cache) remove(e *cacheEntry) {
	delete(c.entries, e.key)
	c.recent.Remove(e.element)
	c.bytes -= e.bytes
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.bytes)
}
