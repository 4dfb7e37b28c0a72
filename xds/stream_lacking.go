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
func (tr *tenantResources) pieceOf(t resources.Type, e *entry, why *rejection) piece {
	p := piece{typ: t, entry: e, host: e.res.host, missing: e.res.missing, why: why}
	if t == resources.Secret {
		p.users = slices.Clone(tr.secretUsers[e.name])
	}
	return p
}

// inventory lists what a client gets and lacks. It only reads, under the locks of the session and the cache.
type inventory struct {
	*subscriber
	acceptance *acceptance
	slots      *slotStream
	filters    *filterStream
}

func (s *session) inventory() inventory {
	return inventory{&s.subscriber, &s.acceptance, &s.slots, &s.filters}
}

// list calls inventory.lacks or inventory.gets with the locks held.
func (s *session) list(what func(inventory, []piece) []piece, to []piece) []piece {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	return what(s.inventory(), to)
}

// lacks appends what the client wants and has not acknowledged in its newest version.
func (v inventory) lacks(to []piece) []piece {
	for t := range v.subscriptions {
		switch sub := &v.subscriptions[t]; {
		case sub.typ == resources.Filter:
			to = v.filters.lacks(v.tenant, to)
		case sub.typ != resources.VirtualHost:
			to = v.lacksOf(sub, to)
		case v.client.role != ir.RoleGRPC && v.needsHosts():
			to = v.lacksHosts(to)
		}
	}
	return to
}

func (v inventory) lacksOf(sub *subscription, to []piece) []piece {
	add := func(e *entry, why *rejection) {
		if e.exists && sub.wants(e) {
			to = append(to, v.tenant.pieceOf(sub.typ, e, why))
		}
	}
	sub.eachHeld(func(h *heldBack) {
		p := v.tenant.pieceOf(sub.typ, h.entry, h.rejection)
		p.held = h
		to = append(to, p)
	})
	v.acceptance.enforced.eachFallback(v.tenant, sub.typ, func(e *entry, f *fallback) { add(e, f.why) })
	for e, r := range sub.rejected {
		if sub.rejects(e) {
			add(e, r.rejection)
		}
	}
	switch {
	case sub.typ == resources.Endpoint:
		return to // they change all the time, and records shape only their form
	case sub.typ == resources.Secret && !v.client.dialect.NamedSecrets:
		to = v.slots.lacks(to)
	case sub.typ == resources.Secret:
		v.eachServed(func(e *entry) {
			if !sub.names(e) { // its listener is new
				to = append(to, v.tenant.pieceOf(sub.typ, e, nil))
			}
		})
	case v.client.role != ir.RoleGRPC && (!sub.requested || sub.sendAll):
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
func (v inventory) lacksHosts(to []piece) []piece {
	routes := &v.subscriptions[resources.Route]
	if v.inside && (routes.pending || routes.upserts() || len(routes.rejected) > 0) {
		return append(to, piece{typ: resources.VirtualHost, why: v.acceptance.openRejection(routes)})
	}
	for _, e := range v.base(resources.VirtualHost).invalid() {
		to = append(to, v.tenant.pieceOf(resources.VirtualHost, e, e.res.host.invalid))
	}
	for e, without := range v.acceptance.omitted {
		p := piece{typ: resources.VirtualHost, entry: e, host: e.res.host}
		for c, r := range v.subscriptions[resources.Cluster].rejected {
			if slices.Contains(without, c.name) {
				p.why = r.rejection
			}
		}
		to = append(to, p)
	}
	return v.lacksOf(&v.subscriptions[resources.VirtualHost], to)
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
func (v inventory) gets(to []piece) []piece {
	for t := range v.subscriptions {
		sub := &v.subscriptions[t]
		add := func(e *entry) {
			if e.exists {
				to = append(to, v.tenant.pieceOf(sub.typ, e, nil))
			}
		}
		switch {
		case v.client.role == ir.RoleGRPC:
			sub.eachNamed(add)
		case sub.typ == resources.Secret:
			v.eachServed(add)
		case sub.typ == resources.Cluster, sub.typ == resources.Listener, sub.typ == resources.VirtualHost && v.needsHosts():
			for _, e := range v.covered(sub.typ) {
				add(e)
			}
		}
	}
	return to
}

// eachServed visits the secrets that the client's listeners name.
func (v inventory) eachServed(visit func(e *entry)) {
	for _, l := range v.wildcards[resources.Listener].members {
		for _, name := range l.secrets {
			if e := v.tenant.tables[resources.Secret].entries[name]; e != nil && e.exists {
				visit(e)
			}
		}
	}
}

// eachShaper visits the records that shape a resource of the client, some several times.
func (p piece) eachShaper(s *subscriber, shapers *ir.Shapers, visit func(registry.Ref)) {
	if p.eachSidecarShaper(s, shapers, visit) {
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
		} else if grpc && p.host != nil { // of a callTarget
			shapers.Routes(p.host.host.Routes, visit)
			shapers.Caller(s.client.namespace, p.host.host.Routes, visit)
		} else if grpc {
			shapers.Calls(name, visit)
		}
	case resources.VirtualHost:
		if p.host != nil {
			var by []registry.TargetKey
			if s.gateway != nil {
				by = append(by, s.gateway.target())
			}
			if g := s.gateway; g != nil && len(p.host.host.Challenges) > 0 {
				visit(registry.RefTo(record.KindGateway, g.key.Tenant, g.key.Namespace, g.key.Name))
			}
			shapers.Routes(p.host.host.Routes, visit, by...)
			shapers.Caller(s.client.namespace, p.host.host.Routes, visit)
		}
	case resources.Listener:
		if s.gateway != nil {
			in := s.gateway.key
			visit(registry.RefTo(record.KindGateway, in.Tenant, in.Namespace, in.Name))
			shapers.Listener(in.NamespaceKey, in.Name, resources.ListenerOf(in.Namespace, in.Name, name), visit)
		} else if !grpc {
			shapers.Listener(s.client.namespace, "", "", visit)
		}
		if s.outbound != nil {
			s.eachOutboundShaper(shapers, visit)
		}
	case resources.Secret:
		if namespace, certificate, ok := resources.ParseCertificateName(name); ok {
			visit(registry.CertificateRef(registry.NamespaceOf(s.client.namespace.Tenant, namespace), certificate))
		}
		for _, u := range p.users {
			if u.typ == resources.Cluster {
				piece{typ: u.typ, entry: u.entry}.eachShaper(s, shapers, visit)
			} else if s.gateway != nil {
				visit(registry.RefTo(record.KindGateway, s.gateway.key.Tenant, s.gateway.key.Namespace, s.gateway.key.Name))
			}
		}
	}
}
