package xds

import (
	"fmt"
	"slices"

	"supercluster/internal/global/outdated"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// While a restored region heals, a built-in proxy keeps the protected virtual hosts that it has from an earlier stream.
// Envoy does not: its hosts depend on filters in its listeners, which it receives before it lists its hosts.

// followHealing notes the outdated namespaces of a built-in proxy. If there are any, the stream ends with the healing,
// and the next one delivers what was withheld.
func (st *stream) followHealing(c *client) (err error) {
	s := st.server
	if s.cfg.Store == nil || !c.dialect.Builtin {
		return nil
	}
	if c.outdated, err = outdated.Read(s.cfg.Store, s.cfg.Views.View()); len(c.outdated) > 0 {
		s.running.Go(func() { st.end(outdated.AwaitHealed(st.grpc.Context(), s.cfg.Store)) })
	}
	return err
}

// keepsHost reports whether a client keeps its version of a virtual host, because that may have newer protection.
func (f *enforcement) keepsHost(c *client, e *entry) bool {
	had, given := f.has[resourceKey{resources.VirtualHost, e.name}], e.served()
	if had == nil || had.message != nil || had.marks.Security == 0 || had.marks.Security == given.marks.Security || given.host == nil {
		return false
	}
	return !slices.ContainsFunc(given.host.host.Routes, func(r ir.Route) bool {
		if r.Rule == nil {
			return !c.outdated[c.namespace]
		}
		return !c.outdated[registry.NamespaceOf(r.Rule.GetTenant(), r.Rule.GetNamespace())]
	})
}

// withholdHosts takes the hosts that the client keeps out of a response, and reports whether there were any.
func (f *enforcement) withholdHosts(sub *subscription, c *content) bool {
	client, before := sub.owner.client, len(c.entries)
	if sub.typ == resources.VirtualHost && len(client.outdated) > 0 {
		c.entries = slices.DeleteFunc(c.entries, func(e *entry) bool { return f.keepsHost(client, e) })
	}
	return len(c.entries) < before
}

// healingWarnings reports the hosts that a proxy keeps.
func healingWarnings(s *session) []string {
	if len(s.client.outdated) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	kept := 0
	for _, e := range s.base(resources.VirtualHost).members {
		if s.acceptance.enforced.keepsHost(s.client, e) {
			kept++
		}
	}
	if kept == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the proxy keeps its version of %d of its protected hosts while the region is fenced: see `supercluster federation status`", kept)}
}

// Recovering reports whether the region may have older data than its proxies, which should then use another region.
func (s *Server) Recovering() bool {
	phase, _ := outdated.GateOf(s.cfg.Store).Phase()
	return phase.Recovering()
}
