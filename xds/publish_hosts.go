package xds

import (
	"slices"
	"time"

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
	parallel(len(names), minParallelBuilds, func(n int) {
		if sources[n] != nil {
			built[n], errs[n] = w.VirtualHost(sources[n].host, has)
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

// protected reports whether a route of the host has an access or waf policy.
func (h *hostSource) protected() bool {
	guards := func(p ir.Policies) bool { return p.Access != nil || p.WAF != nil }
	return slices.ContainsFunc(h.host.Routes, func(r ir.Route) bool {
		return guards(r.Policies) || slices.ContainsFunc(r.Backends, func(b ir.Backend) bool { return guards(b.Policies) })
	})
}
