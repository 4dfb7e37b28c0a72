package subscribe

import (
	"context"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// plans keeps the endpoints of the subscribed services current, once for all subscriptions.
type plans struct {
	cfg Config

	mu       sync.Mutex
	services map[registry.ServiceKey]map[variant]*planned
	// stop ends the goroutines, which run while there are services.
	stop context.CancelFunc
}

// variant holds the options of a service target.
type variant struct{ port, tag, zone string }

// planned is the result for one variant of a service, and what it was computed from.
type planned struct {
	key     registry.ServiceKey
	variant variant
	service *registry.ServiceView
	reach   *plan.Reach
	result  *result
	members map[*target]*inbox
}

// result is the entry of a service in the view with a revision. It is immutable.
type result struct {
	entry    *pb.TargetEntry
	revision uint64
}

func newPlans(cfg Config) *plans {
	return &plans{cfg: cfg, services: map[registry.ServiceKey]map[variant]*planned{}}
}

// join returns the result for a target in the current view. Later results go to the inbox.
func (p *plans) join(ctx context.Context, s *subscription, t *target) *result {
	key := registry.ServiceOf(s.namespace.Tenant, s.namespace.Namespace, t.names[0].stored)
	options := variant{t.GetPort(), t.GetTag(), t.GetZone()}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.services) == 0 {
		ctx, p.stop = context.WithCancel(context.WithoutCancel(ctx))
		go p.followView(ctx)
		go p.followReach(ctx)
	}
	if p.services[key] == nil {
		p.services[key] = map[variant]*planned{}
	}
	x := p.services[key][options]
	if x == nil {
		x = &planned{key: key, variant: options, members: map[*target]*inbox{}}
		p.services[key][options] = x
	}
	p.refresh(x, false)
	x.members[t] = s.inbox
	if s.planned == nil {
		s.planned = map[*target]*planned{}
	}
	s.planned[t] = x
	return x.result
}

// leave removes all targets of a subscription.
func (p *plans) leave(s *subscription) {
	if len(s.planned) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for t, x := range s.planned {
		if delete(x.members, t); len(x.members) == 0 {
			delete(p.services[x.key], x.variant)
		}
		if len(p.services[x.key]) == 0 {
			delete(p.services, x.key)
		}
	}
	if len(p.services) == 0 {
		p.stop()
	}
}

func (p *plans) followView(ctx context.Context) {
	_ = p.cfg.Views.Follow(ctx, func(_ *registry.View, c registry.Changes) error { // fails only if this function does
		if c.All || c.Regions || c.Tenancy {
			p.refreshAll(c.All || c.Regions)
			return nil
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		for key := range c.Services {
			for _, x := range p.services[key] {
				p.refresh(x, false)
			}
		}
		return nil
	})
}

func (p *plans) followReach(ctx context.Context) {
	for {
		changed := p.cfg.ReachChanged()
		p.refreshAll(false) // after getting the channel, so that no change is missed
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (p *plans) refreshAll(force bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, variants := range p.services {
		for _, x := range variants {
			p.refresh(x, force)
		}
	}
}

// refresh plans a service again if its inputs have changed, and publishes a result that differs. The
// caller holds the mutex, so results follow the order of the views.
func (p *plans) refresh(x *planned, force bool) {
	v, reach := p.cfg.Views.View(), p.cfg.Reach()
	service, _ := v.Service(x.key)
	// The state of other regions matters only to a service that has instances there.
	remote := service != nil && len(service.Instances) > len(service.Local())
	if x.result != nil && !force && service == x.service && (reach == x.reach || !remote) {
		return
	}
	x.service, x.reach = service, reach
	// A service or a port that does not exist has an empty plan.
	computed, _ := plan.For(v, reach, plan.Client{Region: p.cfg.RegionName, Zone: x.variant.zone},
		plan.Query{Service: x.key, Port: x.variant.port, Tag: x.variant.tag})
	entry := serviceEntry(x.key.Name, &computed)
	if x.result != nil && entry.GetValue() == x.result.entry.GetValue() {
		return
	}
	x.result = &result{entry: entry, revision: v.At().Data}
	for t, to := range x.members {
		to.setService(t, x.result)
	}
}
