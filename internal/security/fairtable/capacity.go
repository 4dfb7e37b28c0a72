// Package fairtable keeps one tenant from filling a table that all share. It is safe for concurrent use.
package fairtable

import (
	"math"
	"sync"
)

// Shares divides the entries of a process's tables among tenants. There is room for twice PerTenant, and a tenant
// may grow while it has fewer entries than remain free, so it always leaves some for others.
type Shares struct {
	PerTenant int

	mu       sync.Mutex
	byTenant map[string]int
	used     int // without the entries of a tenant beyond PerTenant
}

// Add changes the number of a tenant's entries, even if it is full.
func (c *Shares) Add(tenant string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byTenant == nil {
		c.byTenant = map[string]int{}
	}
	had := c.byTenant[tenant]
	c.used += min(had+n, c.PerTenant) - min(had, c.PerTenant)
	if c.byTenant[tenant] = had + n; had+n == 0 {
		delete(c.byTenant, tenant)
	}
}

// Full reports whether a tenant has used up its share.
func (c *Shares) Full(tenant string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byTenant[tenant] >= 2*c.PerTenant-c.used
}

// Load returns the number of entries of all tenants.
func (c *Shares) Load() (sum int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.byTenant {
		sum += int64(n)
	}
	return sum
}

// evictAmong is the number of keys of which the least used one makes room.
const evictAmong = 8

// Fullest chooses the key to evict from a table of token buckets: among a few random keys, the one with the highest
// level. Keys that were used once go first, so a flood of new keys does not free a client that is at its limit.
// The caller holds the lock of the table.
func Fullest[K comparable, V any](table map[K]V, level func(V) float64) (fullest K) {
	most, seen := math.Inf(-1), 0
	for k, v := range table { // from a random place
		if tokens := level(v); tokens > most {
			fullest, most = k, tokens
		}
		if seen++; seen == evictAmong {
			break
		}
	}
	return fullest
}
