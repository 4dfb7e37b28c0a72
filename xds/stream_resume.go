package xds

import (
	"slices"
	"time"

	"supercluster/xds/resources"
)

// A delta client lists the versions that it has in its first request of each type, and is not sent those again. But Envoy also
// lists versions that it waits for:
//
//   - A changed cluster warms until its endpoints are sent, whatever version Envoy has. Envoy asks for no clusters while one
//     warms, so endpoints are skipped only after a request for clusters. A warming cluster that gets no answer takes the
//     endpoints that Envoy has cached, after 15 s.
//   - Envoy drops the virtual hosts of a route configuration with its last listener, but keeps their versions. So a route
//     configuration that it loads again has version 0 until it has acknowledged the hosts, and hosts are skipped only
//     together with their route configuration.
//   - The loader of a sidecar warms until it gets a first response (loading.warm), which precedes the catch-all host. So a sidecar
//     that has the route configuration of its loader, but not that host, is sent the response again.
//
// Listeners and clusters share the routes and secrets that Envoy has, so they never wait for those.

// resumption is what a session knows about the resources that its client has from earlier streams.
type resumption struct {
	// warming are the clusters that were sent before the first request for endpoints.
	warming idSet
	// keepsRoutes is set if the client has the route configuration of its virtual hosts.
	keepsRoutes bool
	// keepsLoader is set if it has that of its loader.
	keepsLoader bool
	// unconfirmed is set while the client may list virtual hosts that it does not have.
	unconfirmed bool
}

// resumes reports whether the client is a proxy that is known to follow the rules above.
func (c *client) resumes() bool { return c.dialect.Builtin || c.version != "" && c.dialect.Supported() }

// resume skips the resources of a wildcard that a reconnecting client has already, and removes those that are gone.
func (r *resumption) resume(sub *subscription, a *acceptance, filters *filterStream, versions map[string]string, now time.Time) {
	s := sub.owner
	if len(versions) == 0 {
		return
	}
	skips := sub.typ != resources.VirtualHost || r.keepsRoutes
	sub.sendAll = !skips
	sub.dirtySeq, sub.goneSeq = s.cache.seq, s.cache.seq
	have := make(map[string]bool, len(versions))
	kept := make([]*entry, 0, len(versions))
	for _, e := range s.covered(sub.typ) {
		have[e.name] = true
		text, had := versions[e.name]
		if had {
			sub.have.add(e.id)
		}
		version, marks := resources.ParseMarks(text)
		var form *encoded
		switch given := e.served(); {
		case skips && s.working != nil && s.working.narrowed[e] != nil: // its version depends on its domains
			if version == s.working.narrow(e, given).version {
				form, kept = given, append(kept, e)
				a.took(sub, sentEntry{e, given})
			} else {
				sub.dirty.add(e)
			}
		case version == e.res.version:
			form, kept = e.res, append(kept, e)
			a.took(sub, sentEntry{e, e.res})
		case version == given.version:
			form, kept = given, append(kept, e)
		case skips:
			sub.dirty.add(e)
		}
		if form == nil {
			form = &encoded{version: version, marks: marks}
		}
		if sub.typ == resources.Listener {
			filters.resume(e.name, marks, form)
		}
		if form.marks != (resources.Marks{}) {
			a.enforced.has[resourceKey{sub.typ, e.name}] = form
		}
	}
	sub.eachNamed(func(e *entry) { have[e.name] = true })
	var lost []string
	for name := range versions {
		if !have[name] && !s.working.isAnswer(sub.typ, name) {
			lost = append(lost, name)
		}
	}
	slices.Sort(lost)
	for _, name := range lost {
		sub.gone.add(&entry{name: name})
	}
	if skips {
		// Clusters and listeners are answered even if nothing has changed: any response resets Envoy's back-off.
		sub.mustAnswer = sub.typ != resources.VirtualHost
		sub.noteClusters(kept)
		sub.noteKept(len(kept), now)
	}
}

// loaderWarms reports whether the first request of a type shows that the client's loader still waits for its first response.
func (r *resumption) loaderWarms(sub *subscription, versions map[string]string) bool {
	return sub.typ == resources.VirtualHost && r.keepsLoader && versions[sub.owner.working.dir.names.CatchAll] == ""
}

// resumeNamed skips the endpoints, routes and secrets that an Envoy has already, after it has subscribed to names.
func (r *resumption) resumeNamed(sub *subscription, a *acceptance, first bool, names []string, versions map[string]string, now time.Time) {
	s := sub.owner
	if !s.client.resumes() || sub.typ != resources.Endpoint && sub.typ != resources.Route && sub.typ != resources.Secret {
		return
	}
	if sub.typ == resources.Route {
		r.noteRoutes(s, names, versions)
	}
	if !first || len(versions) == 0 {
		return
	}
	// An Envoy that lacks some endpoints may still be starting, and then it asks for clusters although they are warming.
	if sub.typ == resources.Endpoint && (!s.subscriptions[resources.Cluster].requested || len(versions) < len(names)) {
		return
	}
	kept := make([]sentEntry, 0, min(len(versions), len(sub.forced.list)))
	sub.forced.list = slices.DeleteFunc(sub.forced.list, func(e *entry) bool {
		text, had := versions[e.name]
		if !had || !r.keeps(sub, e, text) {
			return false
		}
		kept = append(kept, sentEntry{e, e.served()})
		return true
	})
	for _, e := range kept {
		a.took(sub, e)
		r.keepsRoutes = r.keepsRoutes || sub.typ == resources.Route && s.covers(sub.typ, e.entry)
		if sub.typ == resources.Route && s.working != nil && e.name == s.working.dir.names.Routes {
			r.keepsLoader = true
		}
	}
	if sub.forced.empty() {
		sub.forced.clear()
	}
	a.markAccepted(sub, kept)
	sub.noteKept(len(kept), now)
}

// keeps reports whether a client that has a version of a named resource needs no other.
func (r *resumption) keeps(sub *subscription, e *entry, text string) bool {
	s := sub.owner
	if !sub.wants(e) || sub.typ != resources.Endpoint && !sub.available(e) {
		return false
	}
	version, _ := resources.ParseMarks(text)
	switch {
	case sub.typ == resources.Endpoint:
		if c := s.tenant.tables[resources.Cluster].entries[e.name]; c != nil && r.warming.has(c.id) {
			return false
		}
	case sub.typ == resources.Secret && resources.IsMeshSecret(e.name):
		return s.client.identity.secret(e.name).keep(version)
	case sub.typ == resources.Secret && resources.HasFiles(e.name):
		return false // the files may have changed
	}
	return version == e.served().in(s.client.zone).version
}

// noteKept records that a client has some resources, as if it had acknowledged them.
func (sub *subscription) noteKept(count int, now time.Time) {
	sub.owner.stats.resumed.Add(uint64(count))
	if !sub.upserts() {
		sub.sentHash = sub.owner.tenant.tables[sub.typ].hash
		sub.ackedHash, sub.ackedAt = sub.sentHash, now
	}
}

// noteWarming records the clusters of a response, if their endpoints could still be skipped.
func (r *resumption) noteWarming(s *subscriber, clusters []*entry) {
	if s.client.returning && !s.subscriptions[resources.Endpoint].requested {
		for _, c := range clusters {
			r.warming.add(c.id)
		}
	}
}

// noteRoutes notices that an Envoy which may have had virtual hosts subscribes to their route configuration without having it.
func (r *resumption) noteRoutes(s *subscriber, names []string, versions map[string]string) {
	if !s.client.returning && !s.subscriptions[resources.VirtualHost].requested {
		return
	}
	for _, name := range names {
		version, _ := resources.ParseMarks(versions[name])
		if e := s.tenant.tables[resources.Route].entries[name]; version == 0 && e != nil && s.covers(resources.Route, e) {
			r.unconfirmed, r.keepsRoutes = true, false
		}
	}
}

func unconfirmedRoutes(name string, routes *encoded) *encoded {
	return encodedOf(resources.Rewrap(resources.Route, name, 0, resources.Marks{}, routes.message))
}

// confirmRoutes sends the route configuration with its real version once the client has acknowledged it and all virtual hosts.
func (r *resumption) confirmRoutes(s *subscriber, a *acceptance) {
	if !r.unconfirmed {
		return
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	routes, hosts := &s.subscriptions[resources.Route], &s.subscriptions[resources.VirtualHost]
	if routes.pending || routes.upserts() || hosts.ackedAt.IsZero() || hosts.pending || hosts.upserts() || a.openRejection(hosts) != nil {
		return
	}
	r.unconfirmed = false
	routes.eachNamed(func(e *entry) {
		if s.covers(routes.typ, e) {
			routes.force(e)
		}
	})
}
