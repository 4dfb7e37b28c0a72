package ir

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"supercluster/registry"
	"supercluster/xds/addressing"
	"supercluster/xds/internal/callmatch"
	"supercluster/xds/naming"
)

// Resolution is what the target of a gRPC client leads to. Without Routes and Foreign, it leads nowhere.
type Resolution struct {
	// Routes are those that the sidecars of the client's namespace have for the name. It may be empty, but not nil.
	Routes []Route
	// Foreign is a cluster outside that namespace, whose own routes apply instead; see Calls.
	Foreign string
	// Inline replaces the routes of Foreign, if the name has others.
	Inline []Route
	// Service is the name of the service whose port numbers the result may depend on, in any namespace.
	Service string
}

// Same reports whether two resolutions lead to the same.
func (r Resolution) Same(o Resolution) bool {
	return r.Foreign == o.Foreign && (r.Routes == nil) == (o.Routes == nil) && slices.EqualFunc(r.Routes, o.Routes, Route.Same) &&
		slices.EqualFunc(r.Inline, o.Inline, Route.Same)
}

// MatchesAll reports whether a route matches every request, so that later routes get none.
func (r Route) MatchesAll() bool { return r.everything() }

// Resolve looks up the target of a gRPC client: among the services and route hosts of its namespace, then among the
// services of other namespaces, and last among its wildcard hosts.
func (m *Mesh) Resolve(v *registry.View, namespace, target string) (r Resolution) {
	host, number := PlainHost(target), uint64(0)
	if at := strings.LastIndexByte(target, ':'); at > strings.LastIndexByte(target, ']') {
		var err error
		if number, err = strconv.ParseUint(target[at+1:], 10, 16); err != nil {
			return r
		}
		r.Service, _, _ = strings.Cut(host, ".")
	}
	if own, isOwn := m.clusterNamed(v, namespace, host, uint16(number)); isOwn {
		r.Routes = m.callsTo(host, own)
		return r
	}
	var routes []Route
	if ns := m.namespaces[namespace]; ns != nil && ns.hosts[host] != nil {
		h, _ := m.Host(RoleSidecar, namespace, host)
		routes = append([]Route{}, h.Routes...)
	}
	// A sidecar ends the routes of such a host with one that leads nowhere, so that those for `*` do not take its calls.
	first := slices.DeleteFunc(slices.Clone(routes), func(r Route) bool { return r.Rule == nil && r.Cluster == "" })
	if routes == nil || strings.Contains(host, ".") && !coverAll(first) {
		r.Foreign = m.foreignCluster(v, host, uint16(number))
	}
	switch c := m.clusters[r.Foreign]; {
	case r.Foreign != "":
		theirs := m.Calls(c)
		if c.Region == "" && (m.hasHost(c.Service.Namespace, host) || !m.hasHost(c.Service.Namespace, c.Name)) {
			theirs = m.callsTo(host, c)
		}
		readsHost := func(r Route) bool {
			return callmatch.MatchesTarget(r.Rule, target) != callmatch.MatchesTarget(r.Rule, c.Name)
		}
		if all := append(first, theirs...); !slices.EqualFunc(all, m.Calls(c), Route.Same) || slices.ContainsFunc(all, readsHost) {
			r.Inline = all
		}
	case routes != nil:
		r.Routes = routes
	default:
		r.Routes = m.wildcardRoutes(namespace, host)
	}
	return r
}

func (m *Mesh) hasHost(namespace, name string) bool {
	ns := m.namespaces[namespace]
	return ns != nil && ns.hosts[name] != nil
}

// callsTo returns the routes that the namespace of a cluster has for a host that leads to it. Sidecars ignore the number of a
// port. So a host that they do not know by itself gets the routes of the port's name, or else of the service's.
func (m *Mesh) callsTo(host string, c Cluster) []Route {
	namespace, names := c.Service.Namespace, []string{host}
	if byName, _ := m.clusterAt(namespace, host); byName.Name != c.Name {
		names = slices.Concat(names, m.domainsOf(c), m.domainsOf(Cluster{Service: c.Service}))
	}
	at := slices.IndexFunc(names, func(name string) bool { return m.hasHost(namespace, name) })
	if at < 0 {
		return []Route{ToCluster(c)}
	}
	h, _ := m.Host(RoleSidecar, namespace, names[at])
	routes := slices.Clone(h.Routes)
	for n := range routes {
		if routes[n].Rule == nil {
			routes[n] = ToCluster(c)
		}
	}
	if !coverAll(routes) {
		routes = append(routes, ToCluster(c))
	}
	return routes
}

// clusterNamed returns the cluster of a namespace that a host and a port number name. Besides the names of sidecars,
// it accepts those of Kubernetes, where a frontend may be a second name of a service.
func (m *Mesh) clusterNamed(v *registry.View, namespace, host string, number uint16) (Cluster, bool) {
	c, found := m.clusterAt(namespace, host)
	service, rest, _ := strings.Cut(host, ".")
	if c.Port != "" || !found && rest != "" && rest != namespace && !inKubernetes(rest, namespace) {
		return c, found
	}
	if f, ok := v.Frontend(registry.NamespaceOf(m.tenant, namespace), service); ok {
		if behind := cmp.Or(f.Message.GetService(), service); !found || behind == service {
			service = behind
			for _, p := range f.Message.GetPorts() {
				if p.GetPort() == uint32(number) {
					c, found = m.clusters[naming.Name(service, namespace, p.GetName())]
					return c, found
				}
			}
		}
	}
	c, found = m.clusters[naming.Name(service, namespace, m.portNumbered(v, namespace, service, number))]
	return c, found && !strings.Contains(service, "@")
}

// inKubernetes reports whether a domain is NAMESPACE.svc, with any cluster domain.
func inKubernetes(domain, namespace string) bool {
	return strings.HasPrefix(domain+".", namespace+".svc.")
}

// portNumbered returns the name of a service's port with a number. Other numbers mean the default port.
func (m *Mesh) portNumbered(v *registry.View, namespace, service string, number uint16) string {
	if sv, ok := v.Service(m.service(namespace, service)); ok && number != 0 {
		for _, d := range addressing.Virtual(v, sv) {
			if d.Port == number {
				return d.PortName
			}
		}
	}
	return ""
}

// foreignCluster returns the cluster that a host names for the clients of any namespace, or "".
func (m *Mesh) foreignCluster(v *registry.View, host string, number uint16) string {
	labels := strings.Split(host, ".")
	for _, namespace := range append(labels[1:min(3, len(labels))], registry.DefaultNamespace) {
		if c, ok := m.clusterNamed(v, namespace, host, number); ok {
			return c.Name
		}
	}
	return m.clusters[host].Name // the cluster of one region
}

// wildcardRoutes returns the routes of the wildcard host that covers a name, unless that could be the name of a service.
func (m *Mesh) wildcardRoutes(namespace, host string) []Route {
	ns := m.namespaces[namespace]
	_, domain, _ := strings.Cut(host, ".")
	if ns == nil || slices.ContainsFunc(m.namespaceNames, func(name string) bool { return inKubernetes(domain, name) }) {
		return nil
	}
	if m.isReserved(host) && (domain != "" || ns.hosts["*"] == nil || !servesShortNames(ns.hosts["*"].routes)) {
		return nil
	}
	for _, wide := range hostsFor(host)[1:] {
		if ns.hosts[wide] != nil {
			h, _ := m.Host(RoleSidecar, namespace, wide)
			return append([]Route{}, h.Routes...)
		}
	}
	return nil
}
