package ir

import (
	"maps"
	"slices"
	"strings"

	"supercluster/registry"
	"supercluster/xds/naming"
)

// servicePrefix begins the names of the hosts of services, which no host has.
const servicePrefix = "service:"

// ServiceHost returns the cluster whose host has a name; false if the host is one that routes name.
func ServiceHost(name string) (cluster string, is bool) {
	return strings.CutPrefix(name, servicePrefix)
}

// HostsChange is what a step changed of the hosts of a namespace. Each item may be new, changed or deleted.
type HostsChange struct {
	Namespace string
	// Hosts are the hosts whose routes changed, their own or those of less specific hosts, sorted.
	Hosts []string
	// Clusters are those of the namespace's services that changed, those to which its routes began or ceased to
	// lead, and those of other namespaces whose hosts changed, sorted.
	Clusters []string
}

// Everything returns all that a namespace has.
func (m *Mesh) Everything(namespace string) HostsChange {
	c := HostsChange{Namespace: namespace, Clusters: m.Members(RoleSidecar, namespace)}
	if ns := m.namespaces[namespace]; ns != nil {
		c.Hosts = slices.Sorted(maps.Keys(ns.hosts))
		if ns.unmatched != nil && ns.hosts["*"] == nil {
			c.Hosts = slices.Insert(c.Hosts, 0, "*")
		}
	}
	return c
}

// Affected returns the names of the hosts of a role that a change may affect. An edge serves the hosts of the
// registry's routes. A sidecar also serves the services of its namespace by their names, and some of others.
func (m *Mesh) Affected(role Role, c HostsChange) []string {
	if role != RoleSidecar {
		return c.Hosts
	}
	names := map[string]bool{}
	for _, host := range c.Hosts {
		names[host] = true
		if r, ok := m.routeAt(c.Namespace, host); ok {
			names[servicePrefix+r.Cluster] = true
		}
	}
	for _, cluster := range c.Clusters {
		_, namespace, _, ok := naming.ParseName(cluster)
		if !ok || namespace != c.Namespace && m.trust == nil {
			continue
		}
		names[servicePrefix+cluster] = true
		for _, host := range m.domainsIn(c.Namespace, cluster) {
			if m.namespaces[c.Namespace].hosts[host] != nil {
				names[host] = true
			}
		}
	}
	return sorted(names)
}

// Host returns a host of a namespace by its name; false if a role does not have it. A route for the name of a service
// takes precedence over that service.
func (m *Mesh) Host(role Role, namespace, name string) (Host, bool) {
	ns := m.namespaces[namespace]
	if ns == nil {
		return Host{}, false
	}
	if cluster, ok := strings.CutPrefix(name, servicePrefix); ok {
		routes := m.routeTo(namespace, cluster)
		free := slices.DeleteFunc(m.domainsIn(namespace, cluster), func(host string) bool { return ns.hosts[host] != nil })
		// Routes lead to a hashed copy or the cluster of one region, no name of its own does.
		return Host{Name: name, Domains: free, Routes: routes}, routes != nil && !strings.Contains(cluster, "@") && len(free) > 0
	}
	own := ns.hosts[name]
	if own == nil {
		return Host{Name: name, Domains: []string{name}, Unmatched: ns.unmatched}, name == "*" && ns.unmatched != nil
	}
	h := Host{Name: name, Domains: []string{name}, Routes: slices.Clip(own.routes), Unmatched: ns.unmatched}
	if role != RoleSidecar {
		h.inheritAll(ns)
		return h, true
	}
	if r, ok := m.routeAt(namespace, name); ok {
		h.Routes = ordered(append(h.Routes, r))
	}
	m.inheritInSidecar(namespace, &h)
	h.Routes = withoutEdgeRoutes(h.Routes)
	return h, true
}

// Calls returns the routes of a gRPC client that names a cluster, which are those that a sidecar has for that name.
func (m *Mesh) Calls(c Cluster) []Route {
	if c.Region == "" {
		if h, ok := m.Host(RoleSidecar, c.Service.Namespace, c.Name); ok {
			return h.Routes
		}
	}
	return []Route{ToCluster(c)}
}

// Called returns the clusters whose gRPC clients have a route for one of some hosts.
func (m *Mesh) Called(c HostsChange) []Cluster {
	var all []Cluster
	for _, host := range c.Hosts {
		if at, ok := m.clusterAt(c.Namespace, host); ok && at.Name == host {
			all = append(all, at)
		}
	}
	return all
}

// ToCluster returns the route to a service that is called by its name.
func ToCluster(c Cluster) Route {
	return Route{Prefix: "/", Cluster: c.Name, Target: c.Name, Protocol: c.Protocol, Tiered: c.Tiered, Sidecars: c.Sidecars, Backups: c.Backups, Policies: c.Policies}
}

func (m *Mesh) service(namespace, name string) registry.ServiceKey {
	return registry.ServiceKey{Tenant: m.tenant, Namespace: namespace, Name: name}
}

// clusterAt returns the cluster that sidecars reach under a host name. That begins with the name of the service.
func (m *Mesh) clusterAt(namespace, host string) (Cluster, bool) {
	service, _, _ := strings.Cut(host, ".")
	for _, name := range m.ports[m.service(namespace, service)] {
		if c := m.clusters[name]; c.Region == "" && slices.Contains(m.domainsOf(c), host) {
			return c, true
		}
	}
	return Cluster{}, false
}

// domainsOf returns the host names under which a sidecar reaches a cluster: its own name, the service name, the
// service name with its namespace, and its names in DNS. DNS names for a tag or a single region are left out, since a
// cluster has all instances of a service. So are those of named ports, which DNS serves only as SRV records.
func (m *Mesh) domainsOf(c Cluster) []string {
	if c.Port != "" {
		return []string{c.Name}
	}
	hosts := []string{c.Service.Name, c.Service.Name + "." + c.Service.Namespace}
	add := func(host string) {
		if !slices.Contains(hosts, host) { // one domain may be within another
			hosts = append(hosts, host)
		}
	}
	for _, domain := range m.domains {
		for _, under := range []string{domain, "global." + domain} {
			if c.Service.Namespace == registry.DefaultNamespace {
				add(c.Service.Name + ".service." + under)
			}
			add(c.Service.Name + ".service." + c.Service.Namespace + ".ns." + under)
		}
	}
	return hosts
}

// coversAll reports whether a host has a route for every request.
func (h *Host) coversAll() bool { return coverAll(h.Routes) }

func coverAll(routes []Route) bool {
	n := len(routes)
	return n > 0 && routes[n-1].everything()
}

// inheritAll appends the routes of all less specific hosts.
func (h *Host) inheritAll(ns *namespace) {
	for wide := h.Name; wide != "*" && !h.coversAll(); {
		wide = registry.WiderHost(wide)
		if rules := ns.hosts[wide]; rules != nil {
			h.inherit(rules.routes)
		}
	}
}

// inherit appends the routes of a less specific host for requests that it has no route for, since clients use only the
// most specific host.
func (h *Host) inherit(wide []Route) {
	own := Host{Routes: h.Routes}
	for n := range wide {
		if !own.Hides(&wide[n]) {
			h.Routes = append(slices.Grow(h.Routes, len(wide)-n), wide[n])
		}
	}
}

// ServiceNamed returns the service, as SERVICE.NAMESPACE, whose name a host of the sidecars of a namespace has. It is
// empty if the host has no such name.
func (m *Mesh) ServiceNamed(namespace, host string) string {
	cluster, is := ServiceHost(host)
	if !is {
		r, _ := m.routeAt(namespace, host)
		cluster = r.Cluster
	}
	service, in, _, ok := naming.ParseName(cluster)
	if !ok {
		return ""
	}
	return service + "." + in
}

// ScriptReachesOthers reports whether a Lua script of the host may call a cluster or select another route. It goes by
// the names of those functions in the text.
func (h *Host) ScriptReachesOthers() bool {
	reaches := func(script string) bool {
		return strings.Contains(script, "httpCall") || strings.Contains(script, "clearRouteCache")
	}
	return reaches(h.Unmatched.GetLua()) || slices.ContainsFunc(h.Routes, func(r Route) bool {
		return reaches(r.Policies.Transform.GetLua()) ||
			slices.ContainsFunc(r.Backends, func(b Backend) bool { return reaches(b.Policies.Transform.GetLua()) })
	})
}

// CollectorsOf returns the clusters to which the Envoys of a namespace send logs and traces. The caller must not
// change the result.
func (m *Mesh) CollectorsOf(namespace string) []string {
	if ns := m.namespaces[namespace]; ns != nil {
		return ns.collectors
	}
	return nil
}

// HostByAddress returns the host for the sidecars of a namespace that call a cluster by an address, and the route
// to the cluster itself. The host is that of the cluster's first name for which the registry has routes. ok is
// false if those sidecars have no name for the cluster.
func (m *Mesh) HostByAddress(namespace, cluster string) (h Host, direct Route, ok bool) {
	ns, routes := m.namespaces[namespace], m.routeTo(namespace, cluster)
	if routes == nil || ns == nil || strings.Contains(cluster, "@") {
		return h, direct, false
	}
	for _, name := range m.domainsIn(namespace, cluster) {
		if ns.hosts[name] != nil {
			h, _ = m.Host(RoleSidecar, namespace, name)
			return h, routes[0], true
		}
	}
	return Host{Name: servicePrefix + cluster, Routes: routes}, routes[0], true
}
