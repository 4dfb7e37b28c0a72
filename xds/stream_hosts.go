package xds

import (
	"maps"
	"slices"
	"time"

	"supercluster/xds/resources"
)

// separateHosts is the first version of Envoy, major and minor, that subscribes to virtual hosts on the stream of all other
// resources.
var separateHosts = [2]uint32{1, 37}

// hostForms decides when one client gets its virtual hosts, and in which form. The lock of the session guards it.
type hostForms struct {
	substitutes map[*entry]partialHost // partial virtual hosts that are due, instead of the full ones
	needed      []partialHost          // partial virtual hosts that have to be built before hosts can be sent
	building    bool                   // some are being built
}

// reset forgets the forms that were chosen.
func (h *hostForms) reset() { h.substitutes, h.needed = nil, nil }

// followInside makes a client that gets its virtual hosts inside the route configuration follow their changes.
func (sub *subscription) followInside() {
	if sub.owner.inside && !sub.requested {
		sub.joinWildcard()
		sub.requested, sub.sendAll, sub.mustAnswer = true, false, false
	}
}

// moveInside replaces the marks of virtual hosts by one for the route configuration that contains them. It reports whether
// there were any.
func (sub *subscription) moveInside(enforced *enforcement) bool {
	if !sub.upserts() && sub.gone.empty() {
		return false
	}
	if routes := &sub.owner.subscriptions[resources.Route]; enforced.awaitsInside && (routes.pending || routes.upserts()) {
		return false // fallbacks are chosen by the answer, and the change must be tried in full after them
	}
	sub.dirty.clear()
	sub.forced.clear()
	sub.gone.clear()
	sub.sendAll, sub.mustAnswer = false, false
	maps.DeleteFunc(enforced.fallbacks, func(k resourceKey, _ *fallback) bool { return k.typ == sub.typ }) // the change may be the fix
	routes := &sub.owner.subscriptions[resources.Route]
	routes.eachNamed(routes.force)
	return true
}

// lackingClusters returns the clusters that the client does not have, by name: true if it rejected the cluster, false if that is in
// flight or due. Clusters that the client never subscribed to do not count.
func (sub *subscription) lackingClusters() map[string]bool {
	if !sub.requested {
		return nil
	}
	names := map[string]bool{}
	lacks := func(e *entry) bool { return e.exists && !sub.has(e) }
	for e := range sub.rejected {
		if lacks(e) {
			names[e.name] = true
		}
	}
	due := func(e *entry) {
		if lacks(e) && !sub.rejects(e) {
			names[e.name] = false
		}
	}
	for _, e := range sub.sentEntries {
		due(e.entry)
	}
	lists := [][]*entry{sub.dirty.list, sub.forced.list, nil}
	if sub.sendAll {
		lists[2] = sub.owner.covered(resources.Cluster)
	}
	for _, list := range lists {
		for _, e := range list {
			due(e)
		}
	}
	return names
}

// missingClusters returns the clusters of a virtual host that the client does not have, sorted.
func (sub *subscription) missingClusters(h *hostSource) []string {
	table := &sub.owner.tenant.tables[resources.Cluster]
	var names []string
	for _, name := range h.clusters {
		if c := table.entries[name]; c == nil || !c.exists || !sub.has(c) {
			names = append(names, name)
		}
	}
	return names
}

// due reports whether the virtual hosts of a subscription may be sent now, and sets the partial ones to send instead
// of full ones. They are sent together, since a domain may move from one to another. at is when the wait for clusters or
// endpoints in flight times out.
func (h *hostForms) due(sub *subscription, enforced *enforcement, loader *loading, now time.Time) (due bool, at time.Time) {
	s := sub.owner
	h.reset()
	if end := loader.awaitedUntil(s, now); !end.IsZero() {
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
	lacking := clusters.lackingClusters()
	if len(lacking) == 0 && len(enforced.fallbacks) == 0 {
		return true, time.Time{}
	}
	for _, e := range sub.dueHosts() {
		coming, affected := false, false
		given := e.served()
		for _, name := range given.host.clusters {
			rejected, lacks := lacking[name]
			coming, affected = coming || lacks && !rejected, affected || lacks
		}
		f := enforced.fallbackOf(resources.VirtualHost, e)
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
			p.without = clusters.missingClusters(given.host)
		}
		if f != nil {
			p.fallback, p.accepted = f.step, enforced.acceptedHost(e)
		}
		if made := s.cache.partial.find(p); made == nil {
			h.needed = append(h.needed, p)
		} else {
			if h.substitutes == nil {
				h.substitutes = map[*entry]partialHost{}
			}
			h.substitutes[e] = *made
		}
	}
	return len(h.needed) == 0, time.Time{}
}

// dueHosts returns the virtual hosts that have to be sent.
func (sub *subscription) dueHosts() []*entry {
	s := sub.owner
	hosts := &s.subscriptions[resources.VirtualHost]
	if s.inside {
		return s.wildcards[resources.VirtualHost].members
	}
	all := slices.Clone(hosts.dirty.list)
	all = append(all, hosts.forced.list...)
	if hosts.sendAll {
		all = append(all, s.base(resources.VirtualHost).members...)
	}
	return distinct(slices.DeleteFunc(all, func(e *entry) bool { return !e.exists || e.served().host == nil || !sub.wants(e) }))
}

// form returns the virtual host to send to this client: without the clusters that it lacks, or a fallback.
func (h *hostForms) form(e *entry, a *acceptance) *encoded {
	k := resourceKey{resources.VirtualHost, e.name}
	p, ok := h.substitutes[e]
	if p.fallback == resources.NoFallback {
		delete(a.enforced.fallbacks, k)
	} else if f := a.enforced.fallbacks[k]; f != nil {
		f.step = max(f.step, p.reached)
	}
	if !ok {
		delete(a.omitted, e)
		return e.served()
	}
	if a.omitted == nil {
		a.omitted = map[*entry][]string{}
	}
	a.omitted[e] = p.without
	return p.res
}

// routesInside returns the route configuration that contains its virtual hosts. Clients that lack no cluster share one.
func (h *hostForms) routesInside(of *audience, a *acceptance) *encoded {
	set := of.wildcards[resources.VirtualHost]
	clear(a.omitted)
	whole := len(h.substitutes) == 0
	if shared := set.inside.Load(); whole && shared != nil {
		return shared
	}
	messages, hosts := make([][]byte, len(set.members)), make(map[string]*encoded, len(set.members))
	var marks resources.Marks
	for n, host := range set.members {
		form := h.form(host, a)
		messages[n], hosts[host.name], marks = form.expanded().message, form, addMarks(marks, form)
	}
	routes := of.hosts.RoutesWith(messages)
	if marks != (resources.Marks{}) {
		routes = resources.Rewrap(resources.Route, routes.Name, routes.Version, marks, routes.Message)
	}
	made := encodedOf(routes)
	made.hosts = hosts
	if whole {
		set.inside.Store(made)
	}
	return made
}
