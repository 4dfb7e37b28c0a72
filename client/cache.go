package client

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// The cache file is written at most once per minWriteInterval, and at least once per
	// maxWriteInterval to record that its values are still current.
	minWriteInterval, maxWriteInterval = time.Second, time.Minute
	// retention is how long the file keeps a target that no handle uses.
	retention = 30 * 24 * time.Hour
)

// cache keeps the cache file current. The methods that handles use accept a nil cache.
type cache struct {
	hub     *hub
	file    cacheFile
	changed chan struct{}
	reading sync.Once

	mu sync.Mutex
	// saved holds the targets of the file and of closed handles, by key.
	saved map[string]*savedTarget
	// foreign is set by reading if the file belongs to another tenant or namespace. It is then never written.
	foreign bool
}

func newCache(h *hub) *cache {
	config := &h.client.config
	return &cache{
		hub: h, changed: make(chan struct{}, 1), saved: map[string]*savedTarget{},
		file: cacheFile{path: config.CacheFile, tenant: cmp.Or(config.Tenant, "default"), namespace: cmp.Or(config.Namespace, "default")},
	}
}

// find returns the saved state of a target, or nil. The first call reads the file.
func (c *cache) find(key string) *savedTarget {
	if c == nil {
		return nil
	}
	c.read()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.saved[key]
}

// read loads the file, once.
func (c *cache) read() {
	c.reading.Do(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		targets, err := c.file.read()
		c.foreign = errors.Is(err, errForeign)
		if err != nil {
			c.hub.report(err)
		}
		for _, t := range targets {
			if t.Target.cacheable() {
				c.saved[t.Target.key()] = &t
			}
		}
	})
}

// touch schedules a write.
func (c *cache) touch() {
	if c != nil {
		signal(c.changed)
	}
}

// keep saves a target whose last handle was closed. It requires t.mu.
func (c *cache) keep(t *target, at position) {
	if c != nil && !t.withheld && t.selector.cacheable() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.saved[t.key] = save(t, at)
	}
}

// forget removes a target that no handle uses.
func (c *cache) forget(key string) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.saved, key)
	}
}

func (c *cache) run() {
	ctx := c.hub.ctx
	var last error
	for {
		if sleep(ctx, maxWriteInterval, c.changed); ctx.Err() != nil {
			return
		}
		err := c.write()
		if err != nil && !sameError(err, last) {
			c.hub.report(err)
		}
		last = err
		sleep(ctx, minWriteInterval, nil)
	}
}

func (c *cache) write() error {
	if c.read(); c.foreign {
		return nil
	}
	h, targets := c.hub, map[string]*savedTarget{}
	h.mu.Lock()
	live := slices.Collect(maps.Values(h.targets))
	h.mu.Unlock()
	for _, t := range live {
		t.mu.Lock()
		h.mu.Lock()
		at := t.position()
		h.mu.Unlock()
		if len(t.handles) > 0 && !t.withheld && t.selector.cacheable() {
			targets[t.key] = save(t, at)
		}
		t.mu.Unlock()
	}
	c.addUnused(targets)
	list := make([]savedTarget, 0, len(targets))
	for _, key := range slices.Sorted(maps.Keys(targets)) {
		list = append(list, *targets[key])
	}
	return c.file.write(list)
}

// addUnused adds the saved targets that are not in targets. It drops those that have expired, and
// the oldest if there are more than maxTargets.
func (c *cache) addUnused(targets map[string]*savedTarget) {
	c.mu.Lock()
	defer c.mu.Unlock()
	newestFirst := func(a, b string) int { return cmp.Compare(c.saved[b].Confirmed, c.saved[a].Confirmed) }
	for i, key := range slices.SortedFunc(maps.Keys(c.saved), newestFirst) {
		if t := c.saved[key]; i >= maxTargets || time.Since(time.UnixMilli(t.Confirmed)) > retention {
			delete(c.saved, key)
		} else if targets[key] == nil {
			targets[key] = t
		}
	}
}

// save requires t.mu.
func save(t *target, at position) *savedTarget {
	if t.contents.fromCache {
		at.epoch = t.saved.epoch
	}
	s := &savedTarget{
		Target: t.selector, Epoch: at.epoch, Revision: t.contents.revision, Confirmed: at.confirmed.UnixMilli(),
		Entries: make([]savedEntry, 0, len(t.decodable)),
	}
	for _, e := range t.decodable {
		s.Entries = append(s.Entries, savedEntry{Name: e.GetName(), Revision: e.GetRevision(), Format: e.GetFormat(), Value: e.GetValue(), Error: e.GetError(), Override: e.Override})
	}
	return s
}

// entries returns a new map, which is empty if s is nil.
func (s *savedTarget) entries() entries {
	all := entries{}
	if s != nil {
		for _, e := range s.Entries {
			all[e.Name] = &pb.TargetEntry{Name: e.Name, Revision: e.Revision, Format: e.Format, Value: e.Value, Error: e.Error, Override: e.Override}
		}
	}
	return all
}
