// Package stats counts the traffic of the built-in proxy by listener, route and service. It exports
// the counts to Prometheus, and as the reports that servers also receive from Envoy.
//
// Everything is safe for concurrent use. The counting methods take no lock, do not allocate, and do
// nothing on a nil pointer, which stands for something that the statistics level omits.
package stats

import (
	"maps"
	"slices"
	"sync"

	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

type kind uint8

const (
	listenerKind kind = iota
	serviceKind
	routeKind
	kinds
)

type key struct {
	kind kind
	name string
}

// Registry holds the counters of one proxy. A nil Registry hands out nil counters.
type Registry struct {
	level resources.StatsLevel

	mu    sync.Mutex
	all   map[key]*series
	calls map[sidecar.Count]*Calls

	// reporting guards series.reported.
	reporting sync.Mutex
}

// New returns an empty Registry.
func New(level resources.StatsLevel) *Registry {
	return &Registry{level: level, all: map[key]*series{}, calls: map[sidecar.Count]*Calls{}}
}

// Route returns the counters of a route, which all of its hosts share. The caller must release them.
func (r *Registry) Route(_, statPrefix string) *Requests {
	if r == nil || r.level != resources.StatsRoutes || statPrefix == "" {
		return nil
	}
	return (*Requests)(r.acquire(key{routeKind, statPrefix}))
}

// Service returns the counters of a cluster. The caller must release them.
func (r *Registry) Service(statName string) *Service {
	if r == nil || r.level == resources.StatsListeners {
		return nil
	}
	return (*Service)(r.acquire(key{serviceKind, statName}))
}

// Listener returns the counters of a listener. The caller must release them.
func (r *Registry) Listener(name string) *Listener {
	if r == nil {
		return nil
	}
	return (*Listener)(r.acquire(key{listenerKind, name}))
}

func (r *Registry) acquire(k key) *series {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.all[k]
	if s == nil {
		s = &series{key: k}
		r.all[k] = s
	}
	s.users.Add(1)
	return s
}

func (r *Registry) list() []*series {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.all))
}

// sweep forgets the released series.
func (r *Registry) sweep() {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.all, func(_ key, s *series) bool { return s.users.Load() <= 0 })
}

// Responses returns the number of responses that all listeners have sent.
func (r *Registry) Responses() (n uint64) {
	for _, s := range r.list() {
		if s.kind != listenerKind {
			continue
		}
		for i := range s.classes {
			n += s.classes[i].Load()
		}
	}
	return n
}
