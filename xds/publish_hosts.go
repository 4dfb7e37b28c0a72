package xds

import (
	"slices"
	"sync"
	"time"

	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// hosts builds virtual hosts, and drops those that do not exist. Each is independent of the others. It returns what they are built from.
func (p *publisher) hosts(b *batch, has func(cluster string) bool, w *resources.HostWriter, set *wildcardSet, names []string, hostOf func(name string) (ir.Host, bool)) []*hostSource {
	sources, built, errs := make([]*hostSource, len(names)), make([]*resources.Resource, len(names)), make([]error, len(names))
	for n, name := range names {
		if h, ok := hostOf(name); ok {
			sources[n] = newHostSource(w, h)
		}
	}
	batches := sync.Pool{New: func() any {
		batch := w.Batch(has)
		batch.Expect(len(names))
		return batch
	}}
	parallel(len(names), minParallelBuilds, func(n int) {
		if sources[n] != nil {
			batch := batches.Get().(*resources.HostBatch)
			built[n], errs[n] = batch.VirtualHost(sources[n].host)
			batches.Put(batch)
		}
	})
	for n, name := range names {
		if errs[n] != nil && sources[n].protected() {
			p.stats.invalid.Add(1)
			p.log.Error("xds: a host with an access or waf policy is invalid and returns 503", "host", w.Name(name), "error", errs[n])
			sources[n].invalid = &rejection{text: printable("the server cannot build the host, so it returns 503: "+errs[n].Error(), maxNACKText), at: time.Now()}
			built[n], errs[n] = w.ClosedHost(sources[n].host)
		}
		switch {
		case sources[n] == nil:
			b.drops = append(b.drops, drop{resources.VirtualHost, w.Name(name)})
		case p.put(b, resources.VirtualHost)(built[n], errs[n]):
			b.puts[len(b.puts)-1].host = sources[n]
			b.members = append(b.members, membership{resources.VirtualHost, set, w.Name(name), true})
		}
	}
	return sources
}

// hostsOf returns the source of a group's hosts for one batch.
func (p *publisher) hostsOf(m *ir.Mesh, k groupKey) func(name string) (ir.Host, bool) {
	whole := func(name string) (ir.Host, bool) { return m.Host(k.role, k.namespace, name) }
	if !p.dialect.LinksHosts || k.role != ir.RoleEdge { // a sidecar may not have loaded the other host
		return whole
	}
	return (&resources.Linker{Whole: whole, Own: func(name string) (ir.Host, bool) { return m.OwnHost(k.namespace, name) }}).Host
}

// shares reports whether a gateway has a host in the same form as other edges of its namespace.
func (g *gateway) shares(name string) bool {
	in, _ := g.owners.Of(name)
	return g.plain != nil && in == g.key.NamespaceKey && !g.names(name)
}

// hostsOf returns the source of the gateway's hosts for one batch.
func (s *gatewayStep) hostsOf() func(name string) (ir.Host, bool) {
	whole := func(name string) (ir.Host, bool) { return s.host(name, (*ir.Mesh).HostBy) }
	if !s.p.dialect.LinksHosts {
		return whole
	}
	return (&resources.Linker{
		Whole: whole, Own: func(name string) (ir.Host, bool) { return s.host(name, (*ir.Mesh).OwnHostBy) },
		SameOwner: func(a, b string) bool {
			first, scripts := s.g.owners.Of(a)
			second, also := s.g.owners.Of(b)
			return first == second && scripts == also
		},
	}).Host
}

type hostBy func(m *ir.Mesh, v *registry.View, gateway registry.TargetKey, namespace, name string, given, scripts bool) (ir.Host, bool)

// host returns a host as the gateway has it. One that belongs to nobody has no routes.
func (s *gatewayStep) host(name string, by hostBy) (ir.Host, bool) {
	in, scripts := s.g.owners.Of(name)
	if in.Tenant == "" {
		unmatched := ir.Unmatched(s.p.view, s.g.key.NamespaceKey, s.g.target())
		return ir.Host{Name: name, Domains: []string{name}, Unmatched: unmatched}, s.g.owners.Gives(name)
	}
	h, ok := by(s.p.tenantOf(in.Tenant).mesh, s.p.view, s.g.target(), in.Namespace, name, s.g.names(name), scripts)
	h.Challenges = s.g.challenges[name]
	return h, ok
}

// protected reports whether a route of the host has an access or waf policy.
func (h *hostSource) protected() bool {
	guards := func(p ir.Policies) bool { return p.Access != nil || p.WAF != nil }
	return slices.ContainsFunc(h.host.Whole().Routes, func(r ir.Route) bool {
		return guards(r.Policies) || slices.ContainsFunc(r.Backends, func(b ir.Backend) bool { return guards(b.Policies) })
	})
}
