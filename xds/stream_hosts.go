package xds

import (
	"maps"
	"slices"
	"time"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// separateHosts is the first version of Envoy, major and minor, that subscribes to virtual hosts on the stream of all other
// resources.
var separateHosts = [2]uint32{1, 37}

// carrier returns the type of resources that contain the routes of hosts: the virtual hosts themselves, or the route
// configuration for an Envoy that cannot subscribe to them.
func (s *session) carrier() resources.Type {
	if s.inside {
		return resources.Route
	}
	return resources.VirtualHost
}

// followHosts makes a client that gets its virtual hosts inside the route configuration follow their changes.
func (s *session) followHosts() {
	if hosts := &s.subscriptions[resources.VirtualHost]; s.inside && !hosts.requested {
		s.joinWildcard(hosts)
		hosts.requested, hosts.sendAll, hosts.mustAnswer = true, false, false
	}
}

// moveHosts replaces the marks of virtual hosts by one for the route configuration that contains them. It reports whether
// there were any.
func (s *session) moveHosts(hosts *subscription) bool {
	if !hosts.upserts() && hosts.gone.empty() {
		return false
	}
	if routes := &s.subscriptions[resources.Route]; s.enforced.awaitsInside && (routes.pending || routes.upserts()) {
		return false // fallbacks are chosen by the answer, and the change must be tried in full after them
	}
	hosts.dirty.clear()
	hosts.forced.clear()
	hosts.gone.clear()
	hosts.sendAll, hosts.mustAnswer = false, false
	maps.DeleteFunc(s.enforced.fallbacks, func(k resourceKey, _ *fallback) bool { return k.typ == hosts.typ }) // the change may be the fix
	routes := &s.subscriptions[resources.Route]
	routes.eachNamed(func(e *entry) { s.force(routes, e) })
	return true
}

// lacking returns the clusters that the client does not have, by name: true if it rejected the cluster, false if that is in
// flight or due. Clusters that the client never subscribed to do not count.
func (s *session) lacking() map[string]bool {
	clusters := &s.subscriptions[resources.Cluster]
	if !clusters.requested {
		return nil
	}
	names := map[string]bool{}
	lacks := func(e *entry) bool { return e.exists && !clusters.has(e) }
	for e := range clusters.rejected {
		if lacks(e) {
			names[e.name] = true
		}
	}
	due := func(e *entry) {
		if lacks(e) && !clusters.rejects(e) {
			names[e.name] = false
		}
	}
	for _, e := range clusters.sentEntries {
		due(e.entry)
	}
	lists := [][]*entry{clusters.dirty.list, clusters.forced.list, nil}
	if clusters.sendAll {
		lists[2] = s.covered(resources.Cluster)
	}
	for _, list := range lists {
		for _, e := range list {
			due(e)
		}
	}
	return names
}

// missing returns the clusters of a virtual host that the client does not have, sorted.
func (s *session) missing(h *hostSource) []string {
	clusters, table := &s.subscriptions[resources.Cluster], &s.tenant.tables[resources.Cluster]
	var names []string
	for _, name := range h.clusters {
		if c := table.entries[name]; c == nil || !c.exists || !clusters.has(c) {
			names = append(names, name)
		}
	}
	return names
}

// hostsDue reports whether the virtual hosts of a subscription may be sent now, and sets the partial ones to send instead
// of full ones. They are sent together, since a domain may move from one to another. at is when the wait for clusters or
// endpoints in flight times out.
func (s *session) hostsDue(sub *subscription, now time.Time) (due bool, at time.Time) {
	s.substitutes, s.needed = nil, nil
	if end := s.awaitsLoader(now); !end.IsZero() {
		return false, end
	}
	endpoints, clusters := &s.subscriptions[resources.Endpoint], &s.subscriptions[resources.Cluster]
	if endpoints.pending && endpoints.upserts() && endpoints.sentSeq < sub.dirtySeq {
		if end := endpoints.sentAt.Add(s.limits.Gate); now.Before(end) {
			return false, end
		}
	}
	if end := s.started.Add(s.limits.Gate); s.client.returning && !clusters.requested && now.Before(end) {
		return false, end // Envoy asks for clusters only when none is warming
	}
	lacking := s.lacking()
	if len(lacking) == 0 && len(s.enforced.fallbacks) == 0 {
		return true, time.Time{}
	}
	for _, e := range s.dueHosts(sub) {
		coming, affected := false, false
		given := s.versionOf(e)
		for _, name := range given.host.clusters {
			rejected, lacks := lacking[name]
			coming, affected = coming || lacks && !rejected, affected || lacks
		}
		f := s.fallbackOf(resources.VirtualHost, e)
		if !affected && f == nil {
			continue
		}
		if affected && clusters.resumed {
			return false, time.Time{}
		}
		if end := clusters.sentAt.Add(s.limits.Gate); coming && now.Before(end) {
			return false, end
		}
		p := partialHost{base: given, host: given.host}
		if affected {
			p.without = s.missing(given.host)
		}
		if f != nil {
			p.fallback, p.accepted = f.step, s.acceptedHost(e)
		}
		if made := s.cache.partial.find(p); made == nil {
			s.needed = append(s.needed, p)
		} else {
			if s.substitutes == nil {
				s.substitutes = map[*entry]partialHost{}
			}
			s.substitutes[e] = *made
		}
	}
	return len(s.needed) == 0, time.Time{}
}

// dueHosts returns the virtual hosts that have to be sent.
func (s *session) dueHosts(sub *subscription) []*entry {
	hosts := &s.subscriptions[resources.VirtualHost]
	if s.inside {
		return s.wildcards[resources.VirtualHost].members
	}
	all := slices.Clone(hosts.dirty.list)
	all = append(all, hosts.forced.list...)
	if hosts.sendAll {
		all = append(all, s.base(resources.VirtualHost).members...)
	}
	return distinct(slices.DeleteFunc(all, func(e *entry) bool { return !e.exists || s.versionOf(e).host == nil || !sub.wants(e) }))
}

// formOf returns the resource to send to this client for an entry.
func (s *session) formOf(t resources.Type, e *entry) *encoded {
	switch {
	case t == resources.VirtualHost:
		return s.narrow(e, s.enforced.send(resourceKey{t, e.name}, s.hostFor(e)))
	case t == resources.Listener && s.client.role != ir.RoleGRPC:
		return s.listenerFor(e)
	case t == resources.Route && sidecar.IsInbound(e.name):
		return s.inboundRoutesFor(e)
	case t == resources.Route && s.inside && s.wildcards[t].has(e):
		routes := s.routesInside()
		s.enforced.sendingInside, s.enforced.awaitsInside = routes.hosts, routes.marks.Security != 0
		return routes
	case t == resources.Route && s.resumption.unconfirmed:
		return unconfirmedRoutes(e.name, s.versionOf(e))
	case t == resources.Secret:
		return s.secretFor(e)
	default:
		return s.versionOf(e).in(s.client.zone)
	}
}

// hostFor returns the virtual host to send to this client: without the clusters that it lacks, or a fallback.
func (s *session) hostFor(e *entry) *encoded {
	k := resourceKey{resources.VirtualHost, e.name}
	p, ok := s.substitutes[e]
	if p.fallback == resources.NoFallback {
		delete(s.enforced.fallbacks, k)
	} else if f := s.enforced.fallbacks[k]; f != nil {
		f.step = max(f.step, p.reached)
	}
	if !ok {
		delete(s.omitted, e)
		return s.versionOf(e)
	}
	if s.omitted == nil {
		s.omitted = map[*entry][]string{}
	}
	s.omitted[e] = p.without
	return p.res
}

// routesInside returns the route configuration that contains its virtual hosts. Clients that lack no cluster share one.
func (s *session) routesInside() *encoded {
	set := s.wildcards[resources.VirtualHost]
	clear(s.omitted)
	whole := len(s.substitutes) == 0
	if shared := set.inside.Load(); whole && shared != nil {
		return shared
	}
	messages, hosts := make([][]byte, len(set.members)), make(map[string]*encoded, len(set.members))
	security := uint64(0)
	for n, host := range set.members {
		form := s.hostFor(host)
		messages[n], hosts[host.name], security = form.message, form, security|form.marks.Security
	}
	made := encodedOf(s.hosts.RoutesWith(messages))
	made.hosts, made.marks.Security = hosts, security
	if whole {
		set.inside.Store(made)
	}
	return made
}

// resendCompleted sends virtual hosts again that were sent without a cluster that the client has by now.
func (s *session) resendCompleted(clusters []*entry) {
	if len(clusters) == 0 {
		return
	}
	hosts := &s.subscriptions[resources.VirtualHost]
	for e, without := range s.omitted {
		if slices.ContainsFunc(clusters, func(c *entry) bool { return slices.Contains(without, c.name) }) {
			s.force(hosts, e)
		}
	}
}
