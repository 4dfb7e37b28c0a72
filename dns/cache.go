package dns

import (
	"hash/maphash"
	"sync"

	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	cacheShards = 16
	// perShard is the maximum number of sets in a shard. A full shard is cleared. Only names of existing services are
	// cached, so queries for random names cannot displace them.
	perShard = 4096
	// consulShardBytes limits the records in a shard of the cache for Consul's names. A template of a prepared query makes
	// any number of names exist.
	consulShardBytes = 2 << 20
)

// cache holds the record sets of names. A set is valid while the service, the order of regions and the region in the name
// are the same objects as those that it was made from. A cached response costs two map lookups, regardless of the size of
// the service or the registry.
type cache struct {
	seed   maphash.Seed
	shards [cacheShards]shard
	// shardBytes limits the size of the records in a shard, unless it is 0.
	shardBytes int
}

type shard struct {
	mu    sync.RWMutex
	sets  map[string]*rrset
	bytes int
}

func newCache() *cache {
	c := &cache{seed: maphash.MakeSeed()}
	for i := range c.shards {
		c.shards[i].sets = map[string]*rrset{}
	}
	return c
}

func (c *cache) shard(key []byte) *shard {
	return &c.shards[maphash.Bytes(c.seed, key)%cacheShards]
}

// get returns the set for a name and type, if there is a valid one.
func (c *cache) get(v *registry.View, reach *plan.Reach, key []byte) (*rrset, bool) {
	s := c.shard(key)
	s.mu.RLock()
	set, ok := s.sets[string(key)]
	s.mu.RUnlock()
	if !ok || !reach.SameFor(set.reach, set.key) {
		return nil, false
	}
	if set.region != nil {
		if r, ok := v.RegionNamed(set.label); !ok || r != set.region {
			return nil, false
		}
	}
	if set.current != nil {
		return set, set.current(v)
	}
	now, ok := v.Service(set.key)
	return set, ok && now == set.service.Value() && set.failover == registry.FailoverVersionOf(v)
}

func (c *cache) put(key []byte, set *rrset) {
	s := c.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if old, ok := s.sets[string(key)]; ok {
		s.bytes -= old.size()
	}
	if len(s.sets) >= perShard || c.shardBytes > 0 && s.bytes >= c.shardBytes {
		clear(s.sets)
		s.bytes = 0
	}
	s.bytes += set.size()
	s.sets[string(key)] = set
}
