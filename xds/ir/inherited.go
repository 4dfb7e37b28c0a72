package ir

import (
	"slices"

	"supercluster/registry"
)

// Inherited refers to the routes that a host takes from less specific hosts, for proxies that keep one copy of them.
type Inherited struct {
	// From is the next less specific host that has routes.
	From string
	// Routes are all routes of that host, including those that it inherits. Hosts share them.
	Routes []Route
	// Relevant are those of Routes that affect the host as a whole, for example which requests it rejects.
	Relevant []Route
}

// Whole returns the host with a copy of the routes that it inherits.
func (h Host) Whole() Host {
	if h.Inherited == nil {
		return h
	}
	return h.with(h.Inherited.Routes)
}

// WithRelevant is like Whole, but copies only the routes that affect the host as a whole.
func (h Host) WithRelevant() Host {
	if h.Inherited == nil {
		return h
	}
	return h.with(h.Inherited.Relevant)
}

func (h Host) with(wide []Route) Host {
	h.Routes, h.Inherited = slices.Clip(h.Routes), nil
	h.inherit(wide)
	return h
}

// InheritsFrom returns Inherited.From, or "" if the host has all of its routes itself.
func (h *Host) InheritsFrom() string {
	if h.Inherited == nil {
		return ""
	}
	return h.Inherited.From
}

// Hides reports whether a route of the host takes all requests of a route of a less specific host.
func (h *Host) Hides(r *Route) bool {
	for n := range h.Routes {
		if h.Routes[n].covers(*r) {
			return true
		}
	}
	return false
}

// MayInherit reports whether less specific hosts can add routes.
func (h *Host) MayInherit() bool { return h.Name != "*" && !h.coversAll() }

// HasOwnGuard reports whether an access, waf or limit policy names the route. Only hosts with such a route have Spellings.
func (r Route) HasOwnGuard() bool { return r.hasOwnAccess() || r.hasOwnFirewall() || r.hasOwnLimit() }

// OwnHost is Host for an edge, without the routes of less specific hosts.
func (m *Mesh) OwnHost(namespace, name string) (Host, bool) {
	ns := m.namespaces[namespace]
	if ns == nil || ns.hosts[name] == nil {
		return m.Host(RoleEdge, namespace, name)
	}
	return Host{Name: name, Domains: []string{name}, Routes: slices.Clip(ns.hosts[name].routes), Unmatched: ns.unmatched}, true
}

// OwnHostBy is HostBy without the routes of less specific hosts.
func (m *Mesh) OwnHostBy(v *registry.View, gateway registry.TargetKey, namespace, name string, given, scripts bool) (Host, bool) {
	own, ok := m.OwnHost(namespace, name)
	h := Host{Name: name, Domains: []string{name}, Routes: own.Routes}
	if explicit, ns := ExplicitListeners(v, gateway), m.namespaces[namespace]; explicit != nil && ns != nil {
		h.Routes = ns.routesOn(explicit, name)
		ok = len(h.Routes) > 0
	}
	return m.treatHost(v, gateway, namespace, h, ok || given, scripts)
}
