package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"supercluster/internal/base/fault"
)

// maxLookups limits the cached lookups, because a service name can come from input.
const maxLookups = 1024

// lookups caches the handles behind Lookup and Transport.
type lookups struct {
	// cached is replaced for each change.
	cached atomic.Pointer[map[string]*lookup]

	mu      sync.Mutex
	loading map[string]*lookup
	// order lists the cached keys. The first is the next candidate for eviction.
	order []string
}

type lookup struct {
	// done is closed when handle or err is set.
	done   chan struct{}
	handle *ServiceHandle
	err    error
	// used is set by a cache hit, and protects the lookup from one eviction.
	used atomic.Bool
}

// Lookup returns the current endpoints of a service. The first call for a name subscribes to the
// service and waits as [Watch] does. Later calls read memory. The client keeps 1,024 services, and
// prefers those in use. For options, callbacks or the status, use [Client.WatchService].
func (c *Client) Lookup(ctx context.Context, name string) (Service, error) {
	return c.lookup(ctx, name, name, &ServiceOptions{})
}

// lookup requires a key that identifies the name and the options.
func (c *Client) lookup(ctx context.Context, key, name string, options *ServiceOptions) (Service, error) {
	if l := c.lookups.find(key); l != nil {
		if !l.used.Load() { // a store for each hit would make the cores compete for the cache line
			l.used.Store(true)
		}
		return l.handle.Get(), nil
	}
	l := c.startLookup(key, name, *options)
	select {
	case <-l.done:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return Service{}, fault.Wrap(fault.Deadline, ctx.Err(), "%s has not returned service %q", strings.Join(c.config.Servers, ", "), name)
		}
		return Service{}, fault.Wrap(fault.Canceled, ctx.Err(), "cannot look up service %q", name)
	}
	if l.err != nil {
		return Service{}, l.err
	}
	return l.handle.Get(), nil
}

func (s *lookups) find(key string) *lookup {
	if cached := s.cached.Load(); cached != nil {
		return (*cached)[key]
	}
	return nil
}

// startLookup returns the lookup of a key. Concurrent callers share one load, which does not depend
// on the context of any of them.
func (c *Client) startLookup(key, name string, options ServiceOptions) *lookup {
	s := &c.lookups
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.find(key); l != nil {
		return l
	}
	if l := s.loading[key]; l != nil {
		return l
	}
	l := &lookup{done: make(chan struct{})}
	if len(s.loading) >= maxLookups {
		l.err = fault.New(fault.Busy, "%d services are already being looked up", maxLookups)
	} else if !c.hub.spawn(func() {
		defer close(l.done)
		l.handle, l.err = c.WatchService(context.Background(), name, options)
		if evicted := s.finish(key, l); evicted != nil {
			evicted.Close()
			c.hub.cache.forget(evicted.target.key)
		}
	}) {
		l.err = errClosed
	} else {
		if s.loading == nil {
			s.loading = map[string]*lookup{}
		}
		s.loading[key] = l
		return l
	}
	close(l.done)
	return l
}

// finish caches a lookup that succeeded, and returns the handle that it evicts, if any.
func (s *lookups) finish(key string, l *lookup) (evicted *ServiceHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if delete(s.loading, key); l.err != nil {
		return nil
	}
	next := map[string]*lookup{}
	if cached := s.cached.Load(); cached != nil {
		next = maps.Clone(*cached)
	}
	for spared := 0; len(next) >= maxLookups; spared++ {
		oldest := s.order[0]
		s.order = slices.Delete(s.order, 0, 1)
		if spared < maxLookups && next[oldest].used.Swap(false) {
			s.order = append(s.order, oldest)
		} else {
			evicted = next[oldest].handle
			delete(next, oldest)
		}
	}
	next[key], s.order = l, append(s.order, key)
	s.cached.Store(&next)
	return evicted
}

func (s *lookups) clear() { s.cached.Store(nil) }
