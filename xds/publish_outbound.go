package xds

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/xds/addressing"
	"supercluster/xds/envoyconf"
	"supercluster/xds/internal/outbound"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// outboundState exists while a tenant has transparent sidecars.
type outboundState struct {
	tenant string
	locals *outbound.Locals
	ports  outbound.Shared
	groups map[string]*outboundGroup // by namespace
}

// outboundGroup is the transparent sidecars of a namespace. They share their clusters and hosts.
type outboundGroup struct {
	group
	in      registry.NamespaceKey
	table   *outbound.Table
	manager *outbound.Manager // nil if it must be built
	callers map[outbound.Caller]*addressGroup
	// shared are the common parts of the callers' listeners, by outbound policy.
	shared map[string]*outbound.Common
	// flushAt is the earliest time for the next update that only adds or removes instances.
	flushAt time.Time
	// status is read without the lock of the publisher.
	status atomic.Pointer[outbound.Status]
}

// attachOutbound returns the audience of a transparent sidecar, without its own sets.
func (p *publisher) attachOutbound(mesh *ir.Mesh, ks *kindState, c *client) (*audience, error) {
	var b batch
	g, err := p.outboundGroupOf(&b, mesh, ks, c.namespace)
	if err != nil {
		return nil, err
	}
	caller := outbound.Caller{Namespace: c.namespace.Namespace, Service: c.claim.service, IPv6: c.claim.ipv6}
	if g.callers[caller] == nil {
		g.callers[caller] = &addressGroup{set: newWildcardSet()}
		p.buildOutboundListener(&b, g, caller)
	}
	g.refs++
	g.callers[caller].refs++
	p.cache.publish(ks.tenant, b)
	a := &audience{tenant: ks.tenant, wildcards: g.wildcards, hosts: g.hosts, outbound: g, release: func() { p.leaveOutbound(ks, g, caller) }}
	a.wildcards[resources.Listener] = g.callers[caller].set
	return a, nil
}

// outboundGroupOf returns the group of a namespace. The first sidecar creates it.
func (p *publisher) outboundGroupOf(b *batch, mesh *ir.Mesh, ks *kindState, in registry.NamespaceKey) (*outboundGroup, error) {
	if ks.outbound == nil {
		ks.outbound = &outboundState{
			tenant: in.Tenant, locals: outbound.NewLocals(p.view, in.Tenant), ports: outbound.Shared{}, groups: map[string]*outboundGroup{},
		}
	}
	if g := ks.outbound.groups[in.Namespace]; g != nil {
		return g, nil
	}
	hosts, err := p.dialect.HostWriter(outbound.Role, in.Namespace)
	if err != nil {
		return nil, err
	}
	g := &outboundGroup{
		group: group{key: groupKey{outbound.Role, in.Namespace}, hosts: hosts}, in: in,
		table:   outbound.NewTable(in.Namespace, ks.outbound.locals, ks.outbound.ports),
		callers: map[outbound.Caller]*addressGroup{}, shared: map[string]*outbound.Common{},
	}
	for t := range g.wildcards {
		g.wildcards[t] = newWildcardSet()
	}
	ks.outbound.groups[in.Namespace] = g
	if p.dialect.Builtin { // it responds by itself at an address without a host
		p.put(b, resources.Route)(g.table.BuiltinRoutes())
	} else {
		p.put(b, resources.Route)(g.table.Routes())
		p.hosts(b, g.table.HasCluster, hosts, g.wildcards[resources.VirtualHost], []string{outbound.OtherHost}, g.table.Host)
	}
	p.put(b, resources.Cluster)(g.table.PassCluster())
	b.members = append(b.members,
		membership{resources.Route, g.wildcards[resources.Route], resources.RouteName(outbound.Role, in.Namespace), true},
		membership{resources.Cluster, g.wildcards[resources.Cluster], g.table.PassName(), true})
	p.stepDestinations(b, mesh, ks, g, outbound.Change{
		All: true, Diffs: []ir.Diff{{Hosts: []ir.HostsChange{mesh.Everything(in.Namespace)}}}, Lookups: outbound.NewLookups(p.view, in.Tenant),
	})
	return g, nil
}

// leaveOutbound drops the resources that no other sidecar uses.
func (p *publisher) leaveOutbound(ks *kindState, g *outboundGroup, caller outbound.Caller) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var b batch
	if g.callers[caller].refs--; g.callers[caller].refs == 0 {
		delete(g.callers, caller)
		b.drops = append(b.drops, drop{resources.Listener, caller.ListenerName()})
	}
	if len(g.callers) == 0 {
		for _, e := range g.wildcards[resources.Cluster].members {
			if g.table.HasCluster(e.name) || e.name == g.table.PassName() {
				b.drops = append(b.drops, drop{resources.Cluster, e.name})
			}
		}
		if delete(ks.outbound.groups, caller.Namespace); len(ks.outbound.groups) == 0 {
			ks.outbound = nil
		}
	}
	p.cache.publish(ks.tenant, b)
	p.leaveGroup(ks, &g.group)
}

// stepOutbound builds what a change means for transparent sidecars. The clusters of the diffs must have been built.
func (p *publisher) stepOutbound(b *batch, mesh *ir.Mesh, ks *kindState, c registry.Changes, diffs []ir.Diff) {
	s := ks.outbound
	if s == nil {
		return
	}
	change := outbound.Change{All: c.All, Diffs: diffs, Locals: s.locals.Step(p.view, c), Lookups: outbound.NewLookups(p.view, s.tenant)}
	_, change.Addresses = c.Addresses[s.tenant]
	for _, g := range s.groups {
		all := p.stepDestinations(b, mesh, ks, g, change)
		if c.All || isObserved(c, g.in, "") {
			g.manager, all = nil, true
		}
		if all || len(g.shared) > len(g.callers) { // the latter has policies that are no longer used
			clear(g.shared)
		}
		if !all && !c.Tenancy && len(c.Targets) == 0 {
			continue
		}
		for caller := range g.callers {
			if all || targeted(c, g.in.Service(caller.Service)) {
				p.buildOutboundListener(b, g, caller)
			}
		}
	}
}

// stepDestinations updates the clusters and hosts of a group, and reports whether its listeners may have changed.
func (p *publisher) stepDestinations(b *batch, mesh *ir.Mesh, ks *kindState, g *outboundGroup, c outbound.Change) bool {
	u := g.table.Step(p.view, mesh, c)
	clusters, reshaped := g.wildcards[resources.Cluster], false
	for _, d := range c.Diffs {
		for _, change := range d.Hosts {
			if change.Namespace != g.in.Namespace {
				continue
			}
			reshaped = true
			for _, name := range change.Clusters {
				b.members = append(b.members, membership{resources.Cluster, clusters, envoyconf.EnvoyName(name), mesh.IsMember(ir.RoleSidecar, g.in.Namespace, name)})
			}
		}
	}
	for _, name := range u.Clusters {
		if !g.table.HasCluster(name) {
			b.drops = append(b.drops, drop{resources.Cluster, name})
		} else if p.put(b, resources.Cluster)(g.table.Cluster(name)) {
			b.members = append(b.members, membership{resources.Cluster, clusters, name, true})
		}
	}
	if len(u.Hosts) > 0 {
		has := func(cluster string) bool { return ks.clusters[cluster] || g.table.HasCluster(cluster) }
		first := len(b.puts)
		p.hosts(b, has, g.hosts, g.wildcards[resources.VirtualHost], u.Hosts, g.table.Host)
		for n := first; n < len(b.puts); n++ {
			if put := &b.puts[n]; slices.ContainsFunc(put.host.host.Routes, func(r ir.Route) bool { return r.Foreign }) {
				put.res = resources.Interned(resources.VirtualHost, put.res) // other namespaces have the same host under another name
			}
		}
	}
	if reshaped || u.Listener {
		g.status.Store(g.table.Status())
	}
	if u.Listener {
		g.flushAt = time.Now().Add(flushInterval(g.table.Size()))
	} else if g.table.Stale() {
		lifecycle.Wake(p.staleOutbound)
	}
	return u.Listener
}

// buildOutboundListener builds the listener of a caller, or closes its port if that fails.
func (p *publisher) buildOutboundListener(b *batch, g *outboundGroup, caller outbound.Caller) {
	policy := addressing.OutboundOf(p.view, g.in.Service(caller.Service))
	key := outboundKey(policy)
	if p.dialect.Builtin && caller.IPv6 {
		key += " ipv6"
	}
	var err error
	if g.manager == nil {
		g.manager, err = outbound.NewManager(p.dialect, g.in.Namespace, observedIn(p.view, g.in, "", ""))
	}
	shared := g.shared[key]
	switch {
	case err != nil || shared != nil:
	case p.dialect.Builtin:
		shared, err = g.table.BuiltinListener(g.manager, policy, caller.IPv6)
	default:
		shared, err = g.table.Listener(g.manager, policy)
	}
	if err != nil {
		p.stats.invalid.Add(1)
		p.log.Error("xds: the outbound listener of a sidecar is invalid; closing the port", "listener", caller.ListenerName(), "error", err)
		b.drops = append(b.drops, drop{resources.Listener, caller.ListenerName()})
		return
	}
	g.shared[key] = shared
	p.put(b, resources.Listener)(caller.Listener(shared), nil)
	b.members = append(b.members, membership{resources.Listener, g.callers[caller].set, caller.ListenerName(), true})
}

// outboundKey is equal for policies that give the same listener.
func outboundKey(policy addressing.Outbound) string {
	if !policy.Deny {
		return ""
	}
	return fmt.Sprint(policy.Networks)
}

// changesOutbound reports whether the records change the outbound policy, logs, traces or error pages of a transparent sidecar.
func (q *preview) changesOutbound(c *client) bool {
	caller := c.namespace.Service(c.claim.service)
	if outboundKey(addressing.OutboundOf(q.before, caller)) != outboundKey(addressing.OutboundOf(q.view, caller)) {
		return true
	}
	if !isObserved(q.changed, c.namespace, "") {
		return false
	}
	before, errBefore := outbound.NewManager(c.dialect, caller.Namespace, observedIn(q.before, c.namespace, "", ""))
	now, errNow := outbound.NewManager(c.dialect, caller.Namespace, observedIn(q.view, c.namespace, "", ""))
	return errBefore != nil || errNow != nil || !before.Equal(now)
}
