package xds

import (
	"slices"

	"supercluster/federation/outdated"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// A returning client may be ahead of a region that has started from an old directory, and one that switches regions
// may be ahead of a copy. A delta client lists a hash of the protection in each resource. Other clients have only one version for
// each type, to which a region with an identity appends its data revision.

const versionBytes = 16

func (s *session) appendVersion(b []byte, sub *subscription) []byte {
	b = resources.AppendVersion(b, sub.sentHash)
	if s.addsRevision {
		b = resources.AppendVersion(append(b, '-'), s.latest.Load().At().Data)
	}
	return b
}

// revisionIn returns the revision in a result of appendVersion, or 0.
func revisionIn(version []byte) uint64 {
	if len(version) != 2*versionBytes+1 || version[versionBytes] != '-' {
		return 0
	}
	revision, _ := resources.ParseVersion(string(version[versionBytes+1:]))
	return revision
}

// noteRevision is called before a state-of-the-world client resumes a type.
func (st *stream) noteRevision(s *session, revision uint64) error {
	if err := st.noteReturning(s); err != nil {
		return err
	}
	if st.phase == outdated.Unconfirmed && s.client.guest == nil && revision > s.latest.Load().At().Data {
		return st.contradict(s)
	}
	return nil
}

// hasOtherPolicies reports whether a delta client has protection that this region lacks. It reads the client's first
// requests before any is handled, so the result does not depend on how long they wait for their turn.
func (st *stream) hasOtherPolicies(s *session) bool {
	st.endTurn()
	g := s.client.guest
	exact := s.client.role == ir.RoleEdge && (g == nil && st.phase == outdated.Unconfirmed || g != nil && g.missedRoutes)
	return s.lacksVersion(resources.Listener, st.heldVersions(resources.Listener), false) ||
		s.lacksRoutes(st.heldVersions(resources.Route)) ||
		!s.inside && s.lacksVersion(resources.VirtualHost, st.heldVersions(resources.VirtualHost), exact)
}

// otherEndpoints returns the clusters whose endpoints would change if a delta client were served. Unlike routes, they cannot
// be withheld, because a changed cluster waits for them.
func (st *stream) otherEndpoints(s *session) (clusters []string) {
	st.endTurn()
	versions := st.heldVersions(resources.Endpoint)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for name, text := range versions {
		if !s.servesEndpoints(name, text) {
			clusters = append(clusters, name)
		}
	}
	return clusters
}

// servesEndpoints reports whether a version of a cluster's endpoints is current. It requires both locks.
func (s *session) servesEndpoints(name, text string) bool {
	version, _ := resources.ParseMarks(text)
	e := s.tenant.tables[resources.Endpoint].entries[name]
	return e != nil && e.exists && e.served().in(s.client.zone).version == version
}

// lacksVersion reports whether a client has protection that the region lacks or, if exact is set, any other
// version. That suits only the virtual hosts of an edge, because other resources also change with instances.
func (s *session) lacksVersion(t resources.Type, versions map[string]string, exact bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	served := map[string]*encoded{}
	for _, e := range s.covered(t) {
		served[e.name] = e.served()
	}
	for name, text := range versions {
		version, marks := resources.ParseMarks(text)
		if t == resources.Listener {
			marks.Holds = 0 // its socket protects nothing
		}
		switch own := served[name]; {
		case own == nil && s.working != nil: // it has not asked for the host again yet
		case own == nil && (exact || lacksMarks(resources.Marks{}, marks)):
			return true
		case own != nil && (exact && own.version != version || lacksMarks(own.marks, marks)):
			return true
		}
	}
	return false
}

// lacksRoutes is lacksVersion for route configurations, which have a sidecar's HTTP intentions and an older Envoy's hosts.
func (s *session) lacksRoutes(versions map[string]string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	var ofHosts resources.Marks
	if s.inside {
		for _, host := range s.wildcards[resources.VirtualHost].members {
			ofHosts = addMarks(ofHosts, host.served())
		}
	}
	for name, text := range versions {
		own := ofHosts
		if e := s.tenant.tables[resources.Route].entries[name]; e != nil && e.exists && sidecar.IsInbound(name) {
			own = e.served().marks
		}
		if _, marks := resources.ParseMarks(text); lacksMarks(own, marks) {
			return true
		}
	}
	return false
}

// lacksMarks reports whether a client's resource has protection, limits or transforms that differ from those of the region.
func lacksMarks(own, held resources.Marks) bool {
	return held.Security != 0 && held.Security != own.Security || held.Holds != 0 && held.Holds != own.Holds
}

// addMarks adds a virtual host to the marks of a route configuration. The order of the hosts does not matter.
func addMarks(sum resources.Marks, host *encoded) resources.Marks {
	return resources.Marks{Security: sum.Security + host.marks.Security, Holds: sum.Holds + host.marks.Holds}
}

// mayBeAhead reports whether another region may have sent a client writes that this one has not received from their home.
func (st *stream) mayBeAhead(c *client) bool {
	cfg := &st.server.cfg
	needs := []registry.NamespaceKey{c.namespace, registry.NamespaceOf(c.namespace.Tenant, registry.DefaultNamespace)}
	if c.relayed { // a region that lacks only other writes must not have its own withheld
		needs = needs[:1]
		for _, namespace := range slices.Compact(slices.Sorted(slices.Values(st.calledNamespaces(c)))) {
			needs = append(needs, registry.NamespaceOf(c.namespace.Tenant, namespace))
		}
	} else if c.guest != nil {
		needs = c.guest.needs
	} else if g, ok := cfg.Views.View().Gateway(registry.GatewayKey{NamespaceKey: c.namespace, Name: c.gateway}); ok {
		needs = append(needs, registry.ServedNamespaces(c.namespace, g.Message)...)
	}
	return cfg.Copies != nil && slices.ContainsFunc(needs, func(in registry.NamespaceKey) bool {
		has, err := cfg.Copies.HasWrites(cfg.Views.View(), in, st.connected)
		return !has || err != nil
	})
}

// withholds reports whether a proxy keeps its resources of a type. Requests wait for the hosts that a sidecar loads on demand.
func (s *session) withholds(t resources.Type) bool {
	return s.keepsPolicies.Load() &&
		(t == resources.Listener || t == resources.Route || t == resources.Filter || t == resources.VirtualHost && s.working == nil)
}

// releasePolicies sends a proxy what was withheld, once this region has caught up with the homes or has replaced them.
func (st *stream) releasePolicies() {
	if s := st.session.Load(); s != nil && (s.keepsPolicies.Load() || s.provisional.Load()) && !st.mayBeAhead(s.client) {
		st.server.running.Go(func() {
			st.server.catchUp(st.grpc.Context())
			s.keepsPolicies.Store(false)
			s.confirm()
			s.wake()
		})
	}
}
