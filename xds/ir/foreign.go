package ir

import (
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/xds/naming"
)

// Sidecars with a workload identity have hosts for the services of other namespaces whose intentions
// name their namespace, and for those of Kubernetes pods. Edges, gateways and gRPC clients do not.

// offer is a service for which other namespaces have hosts.
type offer struct {
	invited  []string // the namespaces that its intentions name, sorted
	everyone bool
	byDeny   bool     // a deny names a namespace, so the offer depends on the instances
	pods     bool     // it has pods with sidecars, so every namespace has hosts
	filters  []string // clusters that its policies name, existing or not
	domains  []string // its host names in other namespaces

	// namespaces have the hosts, except for the service's own. Offers to all of them share the list. It is sorted.
	namespaces []string
	// common has a route for each port. special replaces it for the namespaces whose policies or intentions change a route.
	common  []Route
	special map[string][]Route
}

// noNamespace stands for a caller's namespace that has no policies. It is not a valid name.
const noNamespace = "_"

// routesFrom returns the routes that a namespace has to the service k.
func (o *offer) routesFrom(namespace string, k registry.ServiceKey) []Route {
	if _, has := slices.BinarySearch(o.namespaces, namespace); !has || namespace == k.Namespace {
		return nil
	}
	if routes, ok := o.special[namespace]; ok {
		return routes
	}
	return o.common
}

// offerOf returns the other namespaces of the tenant that the intentions of a service name. A deny counts,
// so that the caller gets 403 instead of 404, but only if every instance that proxies call enforces it.
func offerOf(v *registry.View, k registry.ServiceKey) (o offer) {
	sv, ok := v.Service(k)
	enforced := ok && (sv.Mesh.Sidecars+sv.Mesh.Proxyless == len(sv.Instances) || v.Strict(sv))
	for i := range v.IntentionsTo(k) {
		s, err := workload.ParseSource("source", i.Message.GetSource())
		switch {
		case err != nil || s.Gateway || s.Tenant != "" && s.Tenant != k.Tenant:
		case s.Namespace != "":
			denies := i.Message.GetAction() == pb.IntentionAction_INTENTION_ACTION_DENY
			if o.byDeny = o.byDeny || denies; enforced || !denies {
				o.invited = append(o.invited, s.Namespace)
			}
		case s.Name.Name == workload.Any && i.Message.GetAction() == pb.IntentionAction_INTENTION_ACTION_ALLOW:
			o.everyone = true
		}
	}
	slices.Sort(o.invited)
	o.invited = slices.DeleteFunc(slices.Compact(o.invited), func(name string) bool { return name == k.Namespace })
	o.pods = hasPods(v, k)
	return o
}

// hasPods reports whether a service has Kubernetes pods with sidecars. Any pod of their cluster can call them without an intention.
func hasPods(v *registry.View, k registry.ServiceKey) bool {
	sv, ok := v.Service(k)
	return ok && sv.Mesh.Pods > 0
}

// OfferedTo reports whether the sidecars of another namespace have a host for a service.
func OfferedTo(v *registry.View, k registry.ServiceKey, namespace string) bool {
	o := offerOf(v, k)
	if o.everyone || o.pods {
		return namespace != k.Namespace && slices.Contains(namespacesOf(v, k.Tenant), namespace)
	}
	return slices.Contains(o.invited, namespace)
}

func namespacesOf(v *registry.View, tenant string) (sorted []string) {
	for ns := range v.Namespaces(tenant) {
		sorted = append(sorted, ns.GetName())
	}
	slices.Sort(sorted)
	return sorted
}

// offers updates the hosts that a change affects. A change of instances affects only those of a deny or of pods.
func (s *step) offers(planned []registry.ServiceKey, c registry.Changes) {
	m := s.mesh
	if m.trust == nil {
		return
	}
	if len(m.offers) == 0 && !hasSeveralNamespaces(s.view, m.tenant) {
		m.offersUnread = true
		return
	}
	if c.All || c.Tenancy || m.offersUnread {
		m.callers = namespacesOf(s.view, m.tenant)
	}
	due := m.touchedTargets(s.view, c)
	if c.All {
		due = planned
	}
	if m.offersUnread {
		due, m.offersUnread = slices.AppendSeq(slices.Clip(due), maps.Keys(m.ports)), false
	}
	for _, k := range planned {
		if !c.All && (m.offers[k].byDeny || m.offers[k].pods != hasPods(s.view, k)) {
			due = append(due, k)
		}
	}
	for cluster := range s.clusters {
		if service, namespace, _, ok := naming.ParseName(cluster); ok && !strings.Contains(cluster, "@") {
			due = append(due, m.service(namespace, service))
		}
		due = slices.AppendSeq(due, maps.Keys(m.filtered[cluster]))
	}
	for t := range c.Targets {
		if t.Tenant != m.tenant || t.Kind != pb.TargetKind_TARGET_KIND_NAMESPACE {
			continue
		}
		for k, o := range m.offers {
			if len(o.routesFrom(t.Namespace, k)) > 0 {
				due = append(due, k)
			}
		}
	}
	if c.Tenancy {
		for k, o := range m.offers {
			if o.everyone || o.pods {
				due = append(due, k)
			}
		}
	}
	for _, k := range inOrder(slices.Clone(due)) {
		s.offer(k)
	}
}

func hasSeveralNamespaces(v *registry.View, tenant string) bool {
	count := 0
	for range v.Namespaces(tenant) {
		if count++; count > 1 {
			return true
		}
	}
	return false
}

// offer updates the hosts that other namespaces have for a service.
func (s *step) offer(k registry.ServiceKey) {
	m := s.mesh
	old, now := m.offers[k], offer{}
	if len(m.ports[k]) > 0 {
		now = offerOf(s.view, k)
	}
	now.namespaces = now.invited
	if now.everyone || now.pods {
		now.namespaces = m.callers
	}
	s.routeOffer(k, &now, old.common)
	for _, namespace := range old.namespaces {
		if _, still := slices.BinarySearch(now.namespaces, namespace); !still {
			s.noteForeign(namespace, old.routesFrom(namespace, k), nil)
		}
	}
	for _, namespace := range now.namespaces {
		s.noteForeign(namespace, old.routesFrom(namespace, k), now.routesFrom(namespace, k))
	}
	reindex(m.filtered, k, old.filters, now.filters)
	reindex(m.offeredAt, k, old.domains, now.domains)
	m.offers[k] = now
	if len(now.namespaces) == 0 && !now.everyone && !now.byDeny && !now.pods {
		delete(m.offers, k)
	}
}

// routeOffer adds the routes to an offer, and what they imply. It keeps the common routes from before if they are the same,
// since the hosts that were built from them stay.
func (s *step) routeOffer(k registry.ServiceKey, o *offer, before []Route) {
	if len(o.namespaces) == 0 {
		return
	}
	from := func(namespace string) []Route {
		routes := s.mesh.foreignRoutes(s.view, namespace, k)
		for n := range routes {
			routes[n].Uninvited = !o.everyone && !slices.Contains(o.invited, namespace)
		}
		return routes
	}
	if o.common = from(noNamespace); slices.EqualFunc(o.common, before, Route.Same) {
		o.common = before
	}
	for _, r := range o.common {
		o.domains = append(o.domains, s.mesh.domainsIn(noNamespace, r.Cluster)...)
	}
	// Firewalls and limits contain the name of the caller's namespace.
	named := slices.ContainsFunc(o.common, func(r Route) bool { return r.Policies.WAF != nil || r.Policies.Limit != nil })
	for _, namespace := range o.namespaces {
		if namespace == k.Namespace {
			continue
		}
		routes, own := o.common, named || slices.Contains(o.invited, namespace) || s.hasPolicies(namespace)
		if own {
			routes = from(namespace)
		}
		if own && !slices.EqualFunc(routes, o.common, Route.Same) {
			if o.special == nil {
				o.special = map[string][]Route{}
			}
			o.special[namespace] = routes
		}
		for _, r := range routes {
			for _, f := range r.Filters {
				if !slices.Contains(o.filters, f.Target) {
					o.filters = append(o.filters, f.Target)
				}
			}
		}
	}
}

// hasPolicies reports whether a policy for requests targets a whole namespace.
func (s *step) hasPolicies(namespace string) bool {
	has, known := s.withPolicies[namespace]
	if !known {
		has = slices.ContainsFunc(RouteKinds(), func(kind record.Kind) bool {
			_, ok := s.view.TrafficPolicyFor(kind, namespaceTarget(registry.NamespaceOf(s.mesh.tenant, namespace)))
			return ok
		})
		if s.withPolicies == nil {
			s.withPolicies = map[string]bool{}
		}
		s.withPolicies[namespace] = has
	}
	return has
}

// foreignRoutes returns a route to each port of a service, with the policies of a route from another namespace.
func (m *Mesh) foreignRoutes(v *registry.View, from string, k registry.ServiceKey) (all []Route) {
	for _, name := range m.ports[k] {
		if strings.Contains(name, "@") {
			continue
		}
		r := ToCluster(m.clusters[name])
		unwritten := &pb.Route{Name: k.Name + "." + k.Namespace} // no policy targets a route with a dot
		r.Foreign = true
		r.Policies = m.attributed(v, targetsOf(registry.NamespaceOf(m.tenant, from), k.Namespace, k.Name, unwritten, nil))
		m.addFilter(&r, r.Policies)
		all = append(all, r)
	}
	return all
}

// noteForeign records that the routes of a namespace to a service were replaced.
func (s *step) noteForeign(namespace string, old, now []Route) {
	if slices.EqualFunc(old, now, Route.Same) {
		return
	}
	ns, changed := s.mesh.namespaceOf(namespace), s.changeOf(namespace).clusters
	note := func(routes []Route, n int) {
		for _, r := range routes {
			changed[r.Cluster] = true
			count(ns.foreignFilters, []Route{{Filters: r.Filters}}, n, changed)
		}
	}
	note(now, 1)
	note(old, -1)
}

// foreignRoute returns the route of a namespace to a cluster of another one, or nil. Namespaces share the result.
func (m *Mesh) foreignRoute(namespace, cluster string) []Route {
	k := m.clusters[cluster].Service
	o := m.offers[k]
	routes := o.routesFrom(namespace, k)
	for n := range routes {
		if routes[n].Cluster == cluster {
			return routes[n : n+1 : n+1]
		}
	}
	return nil
}

// routeTo returns the route of a namespace to a cluster that is called by its name, as a list that must not be changed.
// It returns nil if the sidecars of the namespace have none.
func (m *Mesh) routeTo(namespace, cluster string) []Route {
	if c, ok := m.clusters[cluster]; ok && c.Service.Namespace == namespace {
		return []Route{ToCluster(c)}
	}
	return m.foreignRoute(namespace, cluster)
}

// domainsIn returns the host names under which the sidecars of a namespace would reach a cluster. The
// bare name of a service is for its own namespace.
func (m *Mesh) domainsIn(from, cluster string) []string {
	service, namespace, port, ok := naming.ParseName(cluster)
	if !ok {
		return nil
	}
	hosts := m.domainsOf(Cluster{Name: cluster, Service: m.service(namespace, service), Port: port})
	if namespace == from {
		return hosts
	}
	return slices.DeleteFunc(hosts, func(host string) bool {
		// NAME.service.DOMAIN can also name a port in the namespace `service`, and Envoy rejects a host twice.
		domain, inDNS := strings.CutPrefix(host, service+".service.")
		return host == service || inDNS && slices.Contains(m.domains, domain) && (port != "" || from == "service")
	})
}

// routeAt returns the route to the service that the sidecars of a namespace reach under a host name.
func (m *Mesh) routeAt(namespace, host string) (Route, bool) {
	if c, ok := m.clusterAt(namespace, host); ok {
		return ToCluster(c), true
	}
	for _, k := range slices.SortedFunc(maps.Keys(m.offeredAt[host]), registry.ServiceKey.Compare) {
		o := m.offers[k]
		for _, r := range o.routesFrom(namespace, k) {
			if slices.Contains(m.domainsIn(namespace, r.Cluster), host) {
				return r, true
			}
		}
	}
	return Route{}, false
}
