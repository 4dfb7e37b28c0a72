package ir

import (
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/naming"
)

// hostRules are the registry's routes for one host.
type hostRules struct {
	names  []string // names of the routes, sorted
	routes []Route  // in matching order, without those of less specific hosts
	// scoped is set if a route names listeners. A gateway with explicit_routes may serve it even if it is not among routes.
	scoped bool
}

// rule is a route of the registry as the last step saw it.
type rule struct {
	view    *registry.RouteView
	hosts   []string
	targets []string // names of the clusters that it names, existing or not
	pins    []pin
	routes  []Route
}

// ruleOf returns a route of the registry.
func (s *step) ruleOf(rv *registry.RouteView, namespace string) *rule {
	m := s.mesh
	r := &rule{view: rv, pins: m.pinsOf(rv.Route, namespace), routes: m.routesOf(s.view, rv, namespace)}
	for _, host := range rv.Route.GetHosts() {
		r.hosts = append(r.hosts, strings.ToLower(host))
	}
	slices.Sort(r.hosts)
	r.hosts = slices.Compact(r.hosts)
	r.routes[0].eachTarget(func(name string) { r.targets = append(r.targets, name) })
	for _, p := range m.hashedPins(s.view, rv.Route, namespace) {
		plain, _ := CutHashed(p.name())
		r.pins, r.targets = append(r.pins, p), append(r.targets, plain)
	}
	for _, p := range r.pins {
		r.targets = append(r.targets, p.choices()...)
	}
	return r
}

// rules updates the routes of the hosts that a change affects.
func (s *step) rules(c registry.Changes) {
	m, touched := s.mesh, touchedHosts{}
	for k := range s.touchedRoutes(c) {
		// A policy that changes nothing here may do so for a gateway, whose own policies are merged with it.
		// So may a route that others hide, if the gateway does not serve those.
		scoped := m.isScoped(k)
		hosts := s.replace(k)
		touched.add(k.Namespace, hosts, len(c.Targets) > 0 || scoped || m.isScoped(k))
	}
	for k := range s.pinned {
		s.service(k)
	}
	for cluster := range s.clusters {
		for k := range m.rulesTo[cluster] {
			r := m.namespaces[k.Namespace].rules[k.Name]
			r.routes = m.routesOf(s.view, r.view, k.Namespace)
			touched.add(k.Namespace, r.hosts, true)
		}
	}
	for namespace, hosts := range touched {
		ns, changed := m.namespaces[namespace], s.changeOf(namespace)
		for host, always := range hosts {
			if s.host(ns, changed, host) || always {
				changed.hosts[host] = true
			}
		}
		ns.addInheriting(changed.hosts)
	}
}

// isScoped reports whether a route exists and names listeners.
func (m *Mesh) isScoped(k registry.RouteKey) bool {
	ns := m.namespaces[k.Namespace]
	return ns != nil && ns.rules[k.Name] != nil && len(ns.rules[k.Name].view.Route.GetListeners()) > 0
}

// touchedHosts are hosts by namespace. The value is true for those that are reported as changed in any case, since the
// cluster that they lead to changed.
type touchedHosts map[string]map[string]bool

func (t touchedHosts) add(namespace string, hosts []string, always bool) {
	if t[namespace] == nil {
		t[namespace] = map[string]bool{}
	}
	for _, host := range hosts {
		t[namespace][host] = t[namespace][host] || always
	}
}

// touchedRoutes returns the routes that changed, or whose policies did.
func (s *step) touchedRoutes(c registry.Changes) map[registry.RouteKey]struct{} {
	m, touched := s.mesh, map[registry.RouteKey]struct{}{}
	for k := range c.Routes {
		if k.Tenant == m.tenant {
			touched[k] = struct{}{}
		}
	}
	for t := range c.Targets {
		if t.Tenant == m.tenant {
			s.touchTarget(t, touched)
		}
	}
	if !c.All {
		return touched
	}
	for name, ns := range m.namespaces {
		for route := range ns.rules {
			touched[registry.RouteKey{Tenant: m.tenant, Namespace: name, Name: route}] = struct{}{}
		}
	}
	for ns := range s.view.Namespaces(m.tenant) {
		for rv := range s.view.Routes(m.tenant, ns.GetName()) {
			touched[rv.Key] = struct{}{}
		}
	}
	return touched
}

// touchTarget adds the routes that the policies for a target apply to. For gateways see HostBy.
func (s *step) touchTarget(t registry.TargetKey, touched map[registry.RouteKey]struct{}) {
	var routes []*registry.RouteView
	switch t.Kind {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		if rv, ok := s.view.Route(t.Tenant, t.Namespace, t.Name); ok {
			routes = append(routes, rv)
		}
	case pb.TargetKind_TARGET_KIND_SERVICE:
		routes = s.view.RoutesTo(t.NamespaceKey, t.Name)
	case pb.TargetKind_TARGET_KIND_NAMESPACE:
		routes = slices.AppendSeq(s.view.RoutesTo(t.NamespaceKey, ""), s.view.Routes(t.Tenant, t.Namespace))
	case pb.TargetKind_TARGET_KIND_TENANT:
		for ns := range s.view.Namespaces(t.Tenant) {
			routes = slices.AppendSeq(routes, s.view.Routes(t.Tenant, ns.GetName()))
		}
	}
	for _, rv := range routes {
		touched[rv.Key] = struct{}{}
	}
}

// replace takes the present form of a route. It returns the hosts that the route has or had.
func (s *step) replace(k registry.RouteKey) []string {
	ns, none := s.mesh.namespaceOf(k.Namespace), &rule{}
	old, now := ns.rules[k.Name], none
	if old == nil {
		old = none
	}
	if rv, ok := s.view.Route(k.Tenant, k.Namespace, k.Name); ok {
		now = s.ruleOf(rv, k.Namespace)
		ns.rules[k.Name] = now
	} else {
		delete(ns.rules, k.Name)
	}
	ns.name(k.Name, old.hosts, now.hosts)
	reindex(s.mesh.rulesTo, k, old.targets, now.targets)
	s.pin(now.pins, 1)
	s.pin(old.pins, -1)
	return slices.Concat(old.hosts, now.hosts)
}

// name replaces the hosts of a route.
func (ns *namespace) name(route string, old, now []string) {
	for _, host := range old {
		h := ns.hosts[host]
		at, _ := slices.BinarySearch(h.names, route)
		h.names = slices.Delete(h.names, at, at+1)
	}
	for _, host := range now {
		h := ns.hosts[host]
		if h == nil {
			h = &hostRules{}
			ns.hosts[host] = h
		}
		at, _ := slices.BinarySearch(h.names, route)
		h.names = slices.Insert(h.names, at, route)
	}
}

// reindex replaces the clusters that something names.
func reindex[K comparable](index map[string]map[K]struct{}, k K, old, now []string) {
	for _, target := range old {
		delete(index[target], k)
		if len(index[target]) == 0 {
			delete(index, target)
		}
	}
	for _, target := range now {
		if index[target] == nil {
			index[target] = map[K]struct{}{}
		}
		index[target][k] = struct{}{}
	}
}

// host updates the routes of a host and reports whether they changed.
func (s *step) host(ns *namespace, changed *hostsChange, name string) bool {
	h := ns.hosts[name]
	if h == nil {
		return false // updated already
	}
	var routes []Route
	for _, route := range h.names {
		routes = append(routes, ns.rules[route].routes...)
	}
	h.scoped = slices.ContainsFunc(routes, func(r Route) bool { return !r.serves("") })
	routes = ordered(routes)
	if len(h.names) > 0 && slices.EqualFunc(routes, h.routes, Route.Same) {
		return false
	}
	count(ns.led, routes, 1, changed.clusters)
	count(ns.led, h.routes, -1, changed.clusters)
	if h.routes = routes; len(h.names) == 0 {
		delete(ns.hosts, name)
	}
	return true
}

// count adds n for each cluster that routes lead to, and notes those to which they are the first or were the last.
func count(led map[string]int, routes []Route, n int, changed map[string]bool) {
	for _, r := range routes {
		r.EachCluster(func(cluster string) {
			was := led[cluster]
			if led[cluster] = was + n; was == 0 || was+n == 0 {
				changed[cluster] = true
			}
			if was+n == 0 {
				delete(led, cluster)
			}
		})
	}
}

// addInheriting adds the hosts that have routes of less specific hosts in changed.
func (ns *namespace) addInheriting(changed map[string]bool) {
	wide := map[string]bool{}
	for host := range changed {
		if strings.HasPrefix(host, "*") {
			wide[host] = true
		}
	}
	if len(wide) == 0 {
		return
	}
	for host, own := range ns.hosts {
		for at := host; at != "*"; {
			if rules := ns.hosts[at]; rules != nil && !own.scoped && coverAll(rules.routes) {
				break
			}
			if at = registry.WiderHost(at); wide[at] {
				changed[host] = true
				break
			}
		}
	}
}

// routesOf returns the table entries of a registry route.
func (m *Mesh) routesOf(v *registry.View, rv *registry.RouteView, namespace string) []Route {
	r := rv.Route
	route := Route{Rule: r}
	if service := r.GetService(); service != "" {
		only := m.backend(service, "", r.GetPort(), "", namespace, nil)
		route.Cluster, route.Target, route.Protocol, route.Tiered = only.Cluster, only.Target, only.Protocol, only.Tiered
		route.Sidecars, route.Backups = only.Sidecars, only.Backups
	}
	for _, b := range r.GetBackends() {
		if b.GetStatus() != 0 {
			route.Backends = append(route.Backends, Backend{Status: b.GetStatus(), Weight: policy.WeightOf(b)})
			continue
		}
		to := m.backend(b.GetService(), b.GetNamespace(), b.GetPort(), b.GetRegion(), namespace, b.GetConnection())
		to.Weight = policy.WeightOf(b)
		route.Backends = append(route.Backends, to)
		route.Tiered, route.Sidecars = route.Tiered || to.Tiered, route.Sidecars || to.Sidecars
		route.Backups = route.Backups || to.Backups
	}
	m.treat(v, registry.NamespaceOf(m.tenant, namespace), &route)
	m.useHashed(&route, false)
	return inForms(r, route)
}

// treat sets the mirrors of a route and the policies of the route and its backends, for requests that come by a gateway also those for that.
func (m *Mesh) treat(v *registry.View, in registry.NamespaceKey, route *Route, gateway ...registry.TargetKey) {
	r := route.Rule
	route.Policies, route.Filters = m.attributed(v, TargetsOf(in, r, gateway...)), nil
	if len(route.Backends) > 0 {
		tries := route.Policies.Resilience
		route.Policies = m.policies(v, targetsOf(in, "", "", r, gateway)...) // each backend has what changes or fails its requests
		route.Policies.Resilience = tries
	}
	m.addFilter(route, route.Policies)
	for n, b := range r.GetBackends() {
		route.Backends[n].Policies = m.attributed(v, targetsOf(in, b.GetNamespace(), b.GetService(), r, gateway)).forBackend(b)
		m.addFilter(route, route.Backends[n].Policies)
	}
	mirror := func(to *pb.Mirror) (b Backend, blocked bool) {
		b = m.backend(to.GetService(), to.GetNamespace(), to.GetPort(), "", in.Namespace, to.GetConnection())
		if blocked = len(m.mirrorBlockers(v, in, r, to, gateway)) > 0; blocked {
			b.Cluster = ""
		}
		return b, blocked
	}
	if to := r.GetMirror(); to != nil {
		route.Mirror, route.MirrorBlocked = mirror(to)
	}
	route.Mirrors = nil
	for _, to := range r.GetMirrors() {
		b, _ := mirror(to)
		route.Mirrors = append(route.Mirrors, b)
	}
}

// backend finds the cluster of a service's port; own is the namespace of the route.
func (m *Mesh) backend(service, namespace, port, region, own string, connection *pb.BackendConnection) Backend {
	if namespace == "" {
		namespace = own
	}
	b := Backend{Target: naming.Name(service, namespace, port)}
	if region != "" || connection != nil {
		b.Target = m.effective(pin{service: m.service(namespace, service), port: port, region: region}.with(connection)).name()
	}
	if c, ok := m.clusters[b.Target]; ok {
		b.Cluster, b.Protocol, b.Tiered, b.Sidecars, b.Backups = c.Name, c.Protocol, c.Tiered, c.Sidecars, c.Backups
	}
	return b
}
