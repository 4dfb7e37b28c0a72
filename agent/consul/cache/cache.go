// Package cache keeps the last responses of the servers, for use while they are down.
//
// Invariant: the entries never take more than the size limit; the least recently used go first.
//
// A Cache is safe for concurrent use.
package cache

import (
	"container/list"
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"sync"
	"time"
)

const (
	// MaxAge is how long an entry can be used. It also bounds how long a revoked token can read it.
	MaxAge = 72 * time.Hour
	// overhead approximates the memory of an entry besides its body, including the headers.
	overhead = 1024
)

// Key identifies a request and its credential, without revealing the credential.
type Key [sha256.Size]byte

// KeyOf returns the key of a list of strings.
func KeyOf(parts ...string) Key {
	var text []byte
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	return sha256.Sum256(text)
}

// Entry is a response. It must not be changed once it is in a cache.
type Entry struct {
	Status int
	Header http.Header
	Body   []byte
	// Index is the Consul index, or 0.
	Index uint64
	// Received is when the response was last known to be current.
	Received time.Time
}

// Cache holds responses up to a total size.
type Cache struct {
	limit int

	mu      sync.Mutex
	size    int
	byKey   map[Key]*list.Element
	recency list.List // of *item, the most recent first
}

type item struct {
	key Key
	Entry
}

// New returns a cache of at most limit bytes.
func New(limit int) *Cache { return &Cache{limit: limit, byKey: map[Key]*list.Element{}} }

// Put replaces the entry of a key. An entry of more than a quarter of the limit only removes the old one.
func (c *Cache) Put(key Key, e Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
	if cap(e.Body)+overhead > c.limit/4 {
		return
	}
	c.byKey[key] = c.recency.PushFront(&item{key, e})
	for c.size += cap(e.Body) + overhead; c.size > c.limit; {
		c.remove(c.recency.Back().Value.(*item).key)
	}
}

// Get returns the entry of a key, unless it is older than MaxAge.
func (c *Cache) Get(key Key) (Entry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.byKey[key]
	if element == nil || time.Since(element.Value.(*item).Received) > MaxAge {
		return Entry{}, false
	}
	c.recency.MoveToFront(element)
	return element.Value.(*item).Entry, true
}

// All returns a copy of the entries.
func (c *Cache) All() map[Key]Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make(map[Key]Entry, len(c.byKey))
	for key, element := range c.byKey {
		all[key] = element.Value.(*item).Entry
	}
	return all
}

// Delete removes the entry of a key.
func (c *Cache) Delete(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
}

// Size returns the number of bytes in use.
func (c *Cache) Size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.size
}

func (c *Cache) remove(key Key) {
	if element := c.byKey[key]; element != nil {
		c.size -= cap(c.recency.Remove(element).(*item).Body) + overhead
		delete(c.byKey, key)
	}
}
