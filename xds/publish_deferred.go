package xds

import (
	"context"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// maxDeferral bounds how long a change in an unreachable region is deferred.
const maxDeferral = 5 * time.Second

// deferredServices are services with deferred changes. They changed only in unreachable regions while another region
// serves them, so no client would use the changes. A region that returns catches up in many steps, of which clients
// need only the last. The lock of the publisher guards it.
type deferredServices struct {
	services map[registry.ServiceKey]struct{}
	added    chan struct{} // signalled when the set becomes non-empty
}

func newDeferredServices() deferredServices {
	return deferredServices{services: map[registry.ServiceKey]struct{}{}, added: make(chan struct{}, 1)}
}

// add defers the changes of a service.
func (h *deferredServices) add(k registry.ServiceKey) {
	if len(h.services) == 0 {
		lifecycle.Wake(h.added)
	}
	h.services[k] = struct{}{}
}

// take returns the deferred services and clears the set.
func (h *deferredServices) take() []registry.ServiceKey {
	keys := slices.Collect(maps.Keys(h.services))
	h.services = map[registry.ServiceKey]struct{}{}
	return keys
}

// deferChanges returns the changes without those that can be deferred, which it adds to the deferred ones.
func (p *publisher) deferChanges(before, after *registry.View, c registry.Changes) registry.Changes {
	away := awayRegions(after, p.reach)
	if c.All || len(away) == 0 {
		if c.All {
			p.deferred.take()
		}
		return c
	}
	due := make(map[registry.ServiceKey]struct{}, len(c.Services))
	for k := range c.Services {
		if canDefer(before, after, k, away) {
			p.deferred.add(k)
			continue
		}
		delete(p.deferred.services, k)
		due[k] = struct{}{}
	}
	c.Services = due
	return c
}

// awayRegions returns the aliases of unreachable regions. If this region is cut off from all others (an island) it
// returns none.
func awayRegions(v *registry.View, reach *plan.Reach) map[uint32]bool {
	if reach == nil || reach.Island {
		return nil
	}
	var away map[uint32]bool
	for r := range v.Regions() {
		if !r.IsLocal() && reach.Of(r.ID).State == plan.StateAway {
			if away == nil {
				away = map[uint32]bool{}
			}
			away[r.Alias] = true
		}
	}
	return away
}

// canDefer reports whether a service changed only in unreachable regions and has a healthy instance in another one.
func canDefer(before, after *registry.View, k registry.ServiceKey, away map[uint32]bool) bool {
	old, had := before.Service(k)
	now, has := after.Service(k)
	if !had || !has || old.Definition != now.Definition {
		return false
	}
	rest, served := old.Instances, false
	for _, i := range now.Instances {
		if away[i.Key.Scope] {
			continue
		}
		for len(rest) > 0 && away[rest[0].Key.Scope] {
			rest = rest[1:]
		}
		if len(rest) == 0 || rest[0] != i {
			return false
		}
		rest = rest[1:]
		healthy := i.Health == pb.Health_HEALTH_PASSING || i.Health == pb.Health_HEALTH_WARNING
		served = served || healthy && !i.Instance.GetDraining()
	}
	for _, i := range rest {
		if !away[i.Key.Scope] {
			return false
		}
	}
	return served
}

// regionReturned reports whether a region that was unreachable is not any more.
func regionReturned(v *registry.View, before, after *plan.Reach) bool {
	now := awayRegions(v, after)
	for alias := range awayRegions(v, before) {
		if !now[alias] {
			return true
		}
	}
	return false
}

// publishDeferred publishes all deferred changes.
func (p *publisher) publishDeferred() {
	p.mu.Lock()
	p.queue(p.deferred.take())
	p.mu.Unlock()
	p.publishQueued()
}

// runDeferred publishes deferred changes after maxDeferral, until ctx ends.
func (p *publisher) runDeferred(ctx context.Context) {
	timer := time.NewTimer(maxDeferral)
	defer timer.Stop()
	for lifecycle.Await(ctx, p.deferred.added) {
		timer.Reset(maxDeferral)
		if !lifecycle.Await(ctx, timer.C) {
			return
		}
		p.publishDeferred()
	}
}
