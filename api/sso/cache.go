package sso

import (
	"crypto/sha256"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const (
	// maxCacheBytes limits the total size of the JWTs in a cache. The memory of an entry grows with
	// the size of its JWT.
	maxCacheBytes = 16 << 20
	entryOverhead = 512
)

type jwtHash = [sha256.Size]byte

// cache holds verified JWTs by their hash. The zero value is empty.
type cache struct {
	mu      sync.Mutex
	entries map[jwtHash]cached
	bytes   int
	// generation changes with the roles and bindings of policy.
	policy     *rbac.Policy
	generation uint64
}

type cached struct {
	identity *pb.Identity
	// expires is the expiry of the JWT, and until the time at which it must be verified again.
	expires, until time.Time
	bytes          int
	rights         *access.Rights
	generation     uint64 // of rights
}

// get returns the entry of a JWT, unless it is due for verification. Its rights are nil if they
// were compiled from other roles and bindings than those of policy. Even a missing entry has the
// generation that put expects for rights from that policy.
func (c *cache) get(hash jwtHash, policy *rbac.Policy, now time.Time) (entry cached, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !policy.SameRules(c.policy) {
		c.policy = policy
		c.generation++
	}
	entry, found = c.entries[hash]
	if entry.generation != c.generation {
		entry.rights, entry.generation = nil, c.generation
	}
	return entry, found && now.Before(entry.until)
}

// put adds or replaces an entry, and evicts arbitrary others if the cache is full.
func (c *cache) put(hash jwtHash, entry cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[jwtHash]cached{}
	}
	c.remove(hash)
	for other := range c.entries {
		if c.bytes+entry.bytes <= maxCacheBytes {
			break
		}
		c.remove(other)
	}
	c.entries[hash] = entry
	c.bytes += entry.bytes
}

// sweep removes the entries that are due for verification.
func (c *cache) sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for hash, entry := range c.entries {
		if !now.Before(entry.until) {
			c.remove(hash)
		}
	}
}

// remove removes an entry, if it exists. The caller holds mu.
func (c *cache) remove(hash jwtHash) {
	c.bytes -= c.entries[hash].bytes
	delete(c.entries, hash)
}
