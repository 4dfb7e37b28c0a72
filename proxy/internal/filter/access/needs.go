package access

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/filter"
)

// firstList is how long the requests of a new namespace wait for its consumers.
const firstList = 2 * time.Second

// need is a namespace whose consumers some routes accept.
type need struct {
	routes int // guarded by the lock of needs
	// settled ends when a server has responded, or requests should no longer wait for that.
	settled context.Context
	settle  context.CancelFunc
	// current is set while a server sends the changes.
	current atomic.Bool
}

func (n *need) await(ctx context.Context) {
	if !n.current.Load() && n.settled.Err() == nil {
		lifecycle.Await(ctx, n.settled.Done())
	}
}

// needs counts the routes of each namespace.
type needs struct {
	changed chan struct{}

	mu  sync.Mutex
	all map[string]*need // by TENANT/NAMESPACE
}

// hold adds a namespace until the end of a scope.
func (s *needs) hold(name string, scope *filter.Scope) *need {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.all[name]
	if n == nil {
		n = &need{}
		n.settled, n.settle = context.WithTimeout(context.Background(), firstList)
		s.all[name] = n
		lifecycle.Wake(s.changed)
	}
	n.routes++
	scope.OnRelease(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if n.routes--; n.routes == 0 {
			delete(s.all, name)
			lifecycle.Wake(s.changed)
		}
	})
	return n
}

func (s *needs) snapshot() map[string]*need {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.all)
}

// within reports whether there are needs, and an earlier snapshot has them all.
func (s *needs) within(earlier map[string]*need) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, n := range s.all {
		if earlier[name] != n {
			return false
		}
	}
	return len(s.all) > 0
}

// outdated counts the namespaces whose changes the proxy does not receive.
func (s *needs) outdated() (count float64) {
	for _, n := range s.snapshot() {
		if !n.current.Load() {
			count++
		}
	}
	return count
}
