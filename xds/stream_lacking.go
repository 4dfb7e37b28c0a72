package xds

import (
	"cmp"
	"slices"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/proxyless"
	"supercluster/xds/resources"
)

// piece is a resource of a client, as it was at one moment. Without an entry it is all of its type.
type piece struct {
	typ   resources.Type
	entry *entry
	host  *hostSource
	// missing are the features that it lacks, users the listeners and clusters that name a secret.
	missing resources.Features
	users   []secretUser
	// why is set if the client rejects it, held if it has an earlier version because others do.
	why  *rejection
	held *heldBack
}

// pieceOf returns the piece of an entry. The caller holds the lock of the cache.
func (s *session) pieceOf(t resources.Type, e *entry, why *rejection) piece {
	p := piece{typ: t, entry: e, host: e.res.host, missing: e.res.missing, why: why}
	if t == resources.Secret {
		p.users = slices.Clone(s.tenant.secretUsers[e.name])
	}
	return p
}

// needsHosts reports whether an Envoy has listeners that want routes, or may have them soon. A gateway may only forward connections.
func (s *session) needsHosts() bool {
	listeners := &s.subscriptions[resources.Listener]
	return s.subscriptions[resources.Route].requested || !listeners.requested || listeners.pending || listeners.upserts()
}

// lacks appends what the client wants and has not acknowledged in its newest version.
func (s *session) lacks(to []piece) []piece {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for t := range s.subscriptions {
		switch sub := &s.subscriptions[t]; {
		case sub.typ == resources.Filter:
			to = s.filters.lacks(s, to)
		case sub.typ != resources.VirtualHost:
			to = sub.lacks(to)
		case s.client.role != ir.RoleGRPC && s.needsHosts():
			to = s.lacksHosts(to)
		}
	}
	return to
}

func (sub *subscription) lacks(to []piece) []piece {
	add := func(e *entry, why *rejection) {
		if e.exists && sub.wants(e) {
			to = append(to, sub.session.pieceOf(sub.typ, e, why))
		}
	}
	sub.eachHeld(func(h *heldBack) {
		p := sub.session.pieceOf(sub.typ, h.entry, h.rejection)
		p.held = h
		to = append(to, p)
	})
	sub.session.eachFallback(sub.typ, func(e *entry, f *fallback) { add(e, f.why) })
	for e, r := range sub.rejected {
		if sub.rejects(e) {
			add(e, r.rejection)
		}
	}
	switch {
	case sub.typ == resources.Endpoint:
		return to // they change all the time, and records shape only their form
	case sub.typ == resources.Secret && !sub.session.client.dialect.NamedSecrets:
		to = sub.session.slots.lacks(to)
	case sub.typ == resources.Secret:
		sub.session.eachServed(func(e *entry) {
			if !sub.names(e) { // its listener is new
				to = append(to, sub.session.pieceOf(sub.typ, e, nil))
			}
		})
	case sub.session.client.role != ir.RoleGRPC && (!sub.requested || sub.sendAll):
		return append(to, piece{typ: sub.typ})
	}
	for _, e := range sub.sentEntries {
		add(e.entry, nil)
	}
	for _, list := range [][]*entry{sub.dirty.list, sub.forced.list} {
		for _, e := range list {
			add(e, nil)
		}
	}
	return to
}

// lacksHosts is lacks for the virtual hosts of an Envoy. One that has them inside its route configuration rejects all or none. One that
// rejected a cluster has them without the routes to it.
func (s *session) lacksHosts(to []piece) []piece {
	routes := &s.subscriptions[resources.Route]
	if s.inside && (routes.pending || routes.upserts() || len(routes.rejected) > 0) {
		return append(to, piece{typ: resources.VirtualHost, why: routes.openRejection()})
	}
	for _, e := range s.base(resources.VirtualHost).invalid() {
		to = append(to, s.pieceOf(resources.VirtualHost, e, e.res.host.invalid))
	}
	for e, without := range s.omitted {
		p := piece{typ: resources.VirtualHost, entry: e, host: e.res.host}
		for c, r := range s.subscriptions[resources.Cluster].rejected {
			if slices.Contains(without, c.name) {
				p.why = r.rejection
			}
		}
		to = append(to, p)
	}
	return s.subscriptions[resources.VirtualHost].lacks(to)
}

// invalid returns the virtual hosts that could not be built.
func (s *wildcardSet) invalid() []*entry {
	if found := s.closed.Load(); found != nil {
		return *found
	}
	var all []*entry
	for _, e := range s.members {
		if e.res.host != nil && e.res.host.invalid != nil {
			all = append(all, e)
		}
	}
	s.closed.Store(&all)
	return all
}

// gets appends what the client gets, whether it has it already or not.
func (s *session) gets(to []piece) []piece {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for t := range s.subscriptions {
		sub := &s.subscriptions[t]
		add := func(e *entry) {
			if e.exists {
				to = append(to, s.pieceOf(sub.typ, e, nil))
			}
		}
		switch {
		case s.client.role == ir.RoleGRPC:
			sub.eachNamed(add)
		case sub.typ == resources.Secret:
			s.eachServed(add)
		case sub.typ == resources.Cluster, sub.typ == resources.Listener, sub.typ == resources.VirtualHost && s.needsHosts():
			for _, e := range s.covered(sub.typ) {
				add(e)
			}
		}
	}
	return to
}

// eachServed visits the secrets that the client's listeners name.
func (s *session) eachServed(visit func(e *entry)) {
	for _, l := range s.wildcards[resources.Listener].members {
		for _, name := range l.secrets {
			if e := s.tenant.tables[resources.Secret].entries[name]; e != nil && e.exists {
				visit(e)
			}
		}
	}
}

// eachShaper visits the records that shape a resource of the client, some several times.
func (s *session) eachShaper(shapers *ir.Shapers, p piece, visit func(registry.Ref)) {
	if s.eachSidecarShaper(shapers, p, visit) {
		return
	}
	name := p.entry.name
	grpc := s.client.role == ir.RoleGRPC
	switch p.typ {
	case resources.Cluster, resources.Endpoint:
		if !grpc {
			name = envoyconf.ClusterName(name)
		}
		if of, cluster := naming.CutTenant(name); shapers.Of(cmp.Or(of, s.client.namespace.Tenant)) {
			shapers.Cluster(cluster, visit)
		}
	case resources.Route:
		if grpc && proxyless.IsServerName(name) {
			shapers.Inbound(s.client.namespace.Service(s.client.claim.service), visit)
		} else if grpc {
			shapers.Calls(name, visit)
		}
	case resources.VirtualHost:
		if p.host != nil {
			var by []registry.TargetKey
			if s.gateway != nil {
				by = append(by, s.gateway.target())
			}
			shapers.Routes(p.host.host.Routes, visit, by...)
		}
	case resources.Listener:
		if s.gateway != nil {
			in := s.gateway.key
			visit(registry.RefTo(record.KindGateway, in.Tenant, in.Namespace, in.Name))
			shapers.Listener(in.NamespaceKey, in.Name, resources.ListenerOf(in.Namespace, in.Name, name), visit)
		} else if !grpc {
			shapers.Listener(s.client.namespace, "", "", visit)
		}
	case resources.Secret:
		if namespace, certificate, ok := resources.ParseCertificateName(name); ok {
			visit(registry.RefTo(record.KindCertificate, s.client.namespace.Tenant, namespace, certificate))
		}
		for _, u := range p.users {
			if u.typ == resources.Cluster {
				s.eachShaper(shapers, piece{typ: u.typ, entry: u.entry}, visit)
			} else if s.gateway != nil {
				visit(registry.RefTo(record.KindGateway, s.gateway.key.Tenant, s.gateway.key.Namespace, s.gateway.key.Name))
			}
		}
	}
}
