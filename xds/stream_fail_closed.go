package xds

import (
	"slices"

	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// A proxy that rejects a virtual host or a listener goes on with the version that it has. That is
// harmless while both versions enforce the same protection (Marks.Security). Otherwise the proxy is
// sent fallbacks until it accepts one: for a host those of resources.Fallback, for a listener the
// form without logs and then its removal. A sidecar that rejects the route configuration with its
// intentions is sent one that denies everything.

// enforcement tracks the protection that one proxy enforces. The lock of the session guards it.
type enforcement struct {
	// has are the acknowledged forms of resources with marks. Those from an earlier stream have no
	// bytes.
	has       map[resourceKey]*encoded
	sending   map[resourceKey]*encoded
	fallbacks map[resourceKey]*fallback
	// For a proxy that gets its hosts inside the route configuration: those that it acknowledged, those
	// in flight, and the fallbacks among the former. Proxies with the same hosts share the first two.
	inside, sendingInside map[string]*encoded
	settled               map[resourceKey]fallback
	// awaitsInside is set from sending protected hosts that way until they or a fallback are accepted.
	awaitsInside bool
}

type resourceKey struct {
	typ  resources.Type
	name string
}

// fallback says which form a proxy gets instead of one version of a resource.
type fallback struct {
	version uint64
	step    resources.Fallback
	why     *rejection
}

// The fallbacks of listeners.
const (
	withoutLogs = resources.CloseChanged
	withdrawn   = resources.CloseHost
)

func newEnforcement() enforcement {
	return enforcement{has: map[resourceKey]*encoded{}, sending: map[resourceKey]*encoded{}, fallbacks: map[resourceKey]*fallback{}}
}

// form returns the acknowledged form of a resource; nil if it is not tracked.
func (f *enforcement) form(k resourceKey) *encoded {
	if k.typ == resources.VirtualHost && f.inside != nil {
		return f.inside[k.name]
	}
	return f.has[k]
}

func (f *enforcement) marks(k resourceKey) resources.Marks {
	if had := f.form(k); had != nil {
		return had.marks
	}
	return resources.Marks{}
}

// send notes the form in which a resource is in flight.
func (f *enforcement) send(k resourceKey, form *encoded) *encoded {
	if form.marks != (resources.Marks{}) {
		f.sending[k] = form
	} else {
		delete(f.sending, k)
	}
	return form
}

// sendInside does so for all hosts of a route configuration.
func (f *enforcement) sendInside(routes *encoded) *encoded {
	f.sendingInside, f.awaitsInside = routes.hosts, routes.marks.Security != 0
	return routes
}

// accept notes that the proxy acknowledged the form in flight.
func (f *enforcement) accept(k resourceKey) {
	if form := f.sending[k]; form != nil {
		f.has[k] = form
	} else {
		delete(f.has, k)
	}
	delete(f.sending, k)
}

// acceptInside does so for all hosts of a route configuration.
func (f *enforcement) acceptInside() {
	f.inside, f.settled, f.awaitsInside = f.sendingInside, map[resourceKey]fallback{}, false
	for k, x := range f.fallbacks {
		if k.typ == resources.VirtualHost {
			f.settled[k] = *x
		}
	}
}

func (f *enforcement) forget(k resourceKey) {
	delete(f.has, k)
	delete(f.sending, k)
	delete(f.fallbacks, k)
}

// fallbackOf returns the fallback for the version of an entry that the proxy is due; nil if it
// gets that version itself.
func (f *enforcement) fallbackOf(t resources.Type, e *entry) *fallback {
	if x := f.fallbacks[resourceKey{t, e.name}]; x != nil && e.exists && x.version == e.served().version {
		return x
	}
	return nil
}

// exposes reports whether a proxy that lacks a version of a resource does not enforce its protection.
func (f *enforcement) exposes(t resources.Type, e sentEntry) bool {
	return e.version.marks.Security != 0 && e.version.marks.Security != f.marks(resourceKey{t, e.name}).Security
}

// stepBack moves on to the next fallback, at least to first. It returns false if none is left.
func (f *enforcement) stepBack(t resources.Type, e sentEntry, first resources.Fallback, why *rejection) bool {
	k := resourceKey{t, e.name}
	next := f.fallbacks[k]
	if next == nil || next.version != e.version.version {
		kept := *why // the subscription drops the texts of old rejections
		next = &fallback{version: e.version.version, why: &kept}
		f.fallbacks[k] = next
	}
	if next.step == resources.CloseHost {
		return false
	}
	next.step = max(next.step+1, first)
	return true
}

// failClosed makes the next fallback due after a proxy rejected a resource, if it needs one.
func (f *enforcement) failClosed(sub *subscription, e sentEntry, why *rejection) {
	again := false
	switch {
	case sub.typ == resources.Route && sidecar.IsInbound(e.name):
		again = f.stepBack(sub.typ, e, resources.CloseHost, why)
	case sub.typ == resources.Route && sub.owner.inside:
		again = f.failClosedInside(sub.owner.wildcards[resources.VirtualHost].members, why)
		f.awaitsInside = again
	case !f.exposes(sub.typ, e):
	case sub.typ == resources.VirtualHost:
		again = f.stepBack(sub.typ, e, resources.SkipExpressions, why)
	case !sub.has(e.entry): // a listener that was never opened
	case e.version.plain != nil && f.fallbackOf(sub.typ, e.entry) == nil:
		again = f.stepBack(sub.typ, e, withoutLogs, why)
	default:
		again = f.stepBack(sub.typ, e, withdrawn, why)
	}
	if again {
		sub.force(e.entry)
		sub.retries = 0
	}
}

// failClosedInside does so for a route configuration that contains its hosts. Any of them may be the
// cause, so the other hosts go back to what the proxy accepted, too.
func (f *enforcement) failClosedInside(hosts []*entry, why *rejection) (again bool) {
	const t = resources.VirtualHost
	var others []sentEntry
	for _, host := range hosts {
		e, k := sentEntry{host, host.served()}, resourceKey{t, host.name}
		now, had := f.fallbackOf(t, host), f.form(k)
		switch settled, ok := f.settled[k]; {
		case ok && settled.version == e.version.version: // it needs no further step
			f.fallbacks[k], again = &settled, again || now == nil && f.exposes(t, e)
		case f.exposes(t, e):
			again = f.stepBack(t, e, resources.SkipExpressions, why) || again
		case now == nil && (had == nil || had.version != e.version.version):
			others = append(others, e)
		}
	}
	for _, e := range others {
		if again {
			f.stepBack(t, e, resources.KeepAccepted, why)
		}
	}
	return again
}

// acceptedHost returns an earlier version of a host that this or another proxy accepted, or nil.
func (f *enforcement) acceptedHost(e *entry) *encoded {
	if had := f.form(resourceKey{resources.VirtualHost, e.name}); had != nil && had.host != nil {
		return had
	}
	return e.earlier
}

// listenerFor returns the form of a listener to send to this proxy.
func (s *session) listenerFor(e *entry) *encoded {
	k, form := resourceKey{resources.Listener, e.name}, e.served()
	if f := s.acceptance.enforced.fallbackOf(k.typ, e); f == nil {
		delete(s.acceptance.enforced.fallbacks, k)
	} else if form.plain != nil {
		form = form.plain
	}
	return s.filters.split(e.name, s.acceptance.enforced.send(k, form))
}

// inboundRoutesFor returns the form of a sidecar's inbound route configuration to send.
func (s *session) inboundRoutesFor(e *entry) *encoded {
	if s.acceptance.enforced.fallbackOf(resources.Route, e) == nil {
		delete(s.acceptance.enforced.fallbacks, resourceKey{resources.Route, e.name})
	} else if closed, err := sidecar.ClosedRoutes(e.name); err == nil {
		return encodedOf(closed)
	}
	return e.served()
}

// withdrawListeners turns listeners of a response into removals: those whose fallback that is, and
// those whose socket another one takes. Envoy rejects a listener with the address of another, even
// of one that moves in the same response. The latter are sent again with the next response.
func (s *session) withdrawListeners(sub *subscription, c *content) {
	takers := map[uint64]*entry{}
	for _, e := range c.entries {
		if socket := e.served().marks.Holds; socket != 0 {
			takers[socket] = e
		}
	}
	c.entries = slices.DeleteFunc(c.entries, func(e *entry) bool {
		k := resourceKey{sub.typ, e.name}
		f, taker := s.acceptance.enforced.fallbackOf(k.typ, e), takers[s.acceptance.enforced.marks(k).Holds]
		switch {
		case f != nil && f.step == withdrawn:
		case taker != nil && taker != e:
			sub.force(e)
		default:
			return false
		}
		sub.have.remove(e.id)
		delete(s.acceptance.enforced.has, k)
		c.withdrawn = append(c.withdrawn, e.name)
		return true
	})
	if s.delta { // otherwise what is absent is removed
		c.removed = append(c.removed, c.withdrawn...)
	}
	for _, name := range c.removed {
		delete(s.filters.listeners, name)
	}
}

// eachFallback visits the resources of a type of which the proxy gets a fallback, by name.
func (f *enforcement) eachFallback(tenant *tenantResources, t resources.Type, visit func(*entry, *fallback)) {
	var all []*entry
	for k := range f.fallbacks {
		if e := tenant.tables[t].entries[k.name]; k.typ == t && e != nil && f.fallbackOf(t, e) != nil {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, compareEntries)
	for _, e := range all {
		visit(e, f.fallbackOf(t, e))
	}
}
