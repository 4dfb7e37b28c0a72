package subscribe

import (
	"context"
	"maps"
	"slices"
	"sync"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

// plans keeps the endpoints of the subscribed services current, once for all subscriptions.
type plans struct {
	cfg Config

	// mu guards the fields below and the members of each service. It is never held while planning.
	mu       sync.Mutex
	services map[registry.ServiceKey]*planned
	// stop ends the goroutines, which run while there are services.
	stop context.CancelFunc
}

func newPlans(cfg Config) *plans {
	if cfg.Observed == nil {
		cfg.Observed = cfg.Views
	}
	return &plans{cfg: cfg, services: map[registry.ServiceKey]*planned{}}
}

// join returns the result for a target in the current view. Later results go to the inbox.
func (p *plans) join(ctx context.Context, s *subscription, t *target) *result {
	key := registry.ServiceOf(s.namespace.Tenant, s.namespace.Namespace, t.names[0].stored)
	m := &planMember{target: t, inbox: s.inbox}
	p.mu.Lock()
	if len(p.services) == 0 {
		ctx, p.stop = context.WithCancel(context.WithoutCancel(ctx))
		go p.followView(ctx)
		go p.followReach(ctx)
	}
	x := p.services[key]
	if x == nil {
		x = &planned{key: key, region: p.cfg.RegionName, members: map[*target]*planMember{}}
		p.services[key] = x
	}
	x.members[t] = m
	members := len(x.members)
	p.mu.Unlock()
	if s.planned == nil {
		s.planned = map[*target]*planned{}
	}
	s.planned[t] = x

	x.planning.Lock()
	defer x.planning.Unlock()
	// Planning again discards the results of members that have left.
	v := p.update(x, len(x.results) > 2*members)
	m.last = x.resultFor(v, t.variant(), nil)
	return m.last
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
			delete(p.services, x.key)
		}
	}
	if len(p.services) == 0 {
		p.stop()
	}
}

func (p *plans) followView(ctx context.Context) {
	var failover registry.FailoverVersion
	_ = p.cfg.Observed.Follow(ctx, func(v *registry.View, c registry.Changes) error { // fails only if this function does
		if now := registry.FailoverVersionOf(v); c.All || c.Regions || c.Tenancy || now != failover {
			failover = now
			p.refreshAll(c.All || c.Regions)
			return nil
		}
		lists := map[*planned]bool{}
		for key := range c.Services {
			p.mu.Lock()
			x := p.services[key]
			if list := p.services[key.In().Service("")]; list != nil {
				lists[list] = true
			}
			p.mu.Unlock()
			if x != nil {
				p.refresh(x, false)
			}
		}
		for list := range lists {
			p.refresh(list, false)
		}
		return nil
	})
}

func (p *plans) followReach(ctx context.Context) {
	for {
		changed := p.cfg.ReachChanged()
		p.refreshAll(false) // after getting the channel, so that no change is missed
		if !lifecycle.Await(ctx, changed) {
			return
		}
	}
}

func (p *plans) refreshAll(force bool) {
	p.mu.Lock()
	services := slices.Collect(maps.Values(p.services))
	p.mu.Unlock()
	for _, x := range services {
		p.refresh(x, force)
	}
}

func (p *plans) refresh(x *planned, force bool) {
	x.planning.Lock()
	defer x.planning.Unlock()
	p.update(x, force)
}

// update plans a service again if its inputs have changed, publishes the results that differ, and
// returns the view that it used. The caller holds x.planning, so results follow the order of the views.
func (p *plans) update(x *planned, force bool) *registry.View {
	v, reach := p.cfg.Observed.View(), p.cfg.Reach()
	service, _ := v.Service(x.key)
	// The state of other regions matters only to a service that has instances there.
	remote := service != nil && len(service.Instances) > len(service.Local())
	sameReach := !remote || reach.SameFor(x.reach, x.key)
	failover := registry.FailoverVersionOf(v)
	if x.results != nil && !force && !x.isList() && service == x.service && sameReach && failover == x.failover {
		return v
	}
	x.failover = failover
	previous := x.reset(service, reach)
	p.mu.Lock()
	members := slices.Collect(maps.Values(x.members))
	p.mu.Unlock()
	for _, m := range members {
		if m.last == nil { // it is joining
			continue
		}
		r := x.resultFor(v, m.target.variant(), previous)
		if r != m.last && r.entry.GetValue() != m.last.entry.GetValue() {
			m.inbox.setService(m.target, r)
		}
		m.last = r
	}
	return v
}
