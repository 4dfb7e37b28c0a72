package registry

import (
	"iter"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/policy"
)

// destinationIndex is the key under which a namespace finds its routes by a service that they
// name. An empty namespace is that of the route.
func destinationIndex(namespace, service, route string) string {
	return policyIndex(record.KindRoute, namespace+"\x00"+service+"\x00"+route)
}

// destinationsOf returns the index keys of a route: one for each backend and mirror.
func destinationsOf(p policyView) (keys []string) {
	rv, ok := p.(*RouteView)
	if !ok {
		return nil
	}
	add := func(namespace, service string) {
		if service != "" {
			keys = append(keys, destinationIndex(namespace, service, rv.Key.Name))
		}
	}
	add("", rv.Route.GetService())
	for _, m := range policy.MirrorsOf(rv.Route) {
		add(m.GetNamespace(), m.GetService())
	}
	for _, b := range rv.Route.GetBackends() {
		add(b.GetNamespace(), b.GetService())
	}
	return keys
}

// RoutesTo lists the routes of all namespaces of a tenant that send requests or copies to a
// service, by namespace and name. An empty service stands for all services of the namespace.
func (v *View) RoutesTo(in NamespaceKey, service string) (all []*RouteView) {
	for ns := range v.Namespaces(in.Tenant) {
		c, ok := v.contents(in.Tenant, ns.GetName())
		if !ok {
			continue
		}
		names := map[string]struct{}{}
		c.routesTo(in.Namespace, service, names)
		if ns.GetName() == in.Namespace {
			c.routesTo("", service, names)
		}
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if rv, ok := v.Route(in.Tenant, ns.GetName(), name); ok {
				all = append(all, rv)
			}
		}
	}
	return all
}

func (c *contents) routesTo(namespace, service string, names map[string]struct{}) {
	prefix := destinationIndex(namespace, service, "")
	if service == "" {
		prefix = prefix[:len(prefix)-1]
	}
	tree.Of(c.targets).Ascend(prefix, func(at string, _ struct{}) bool {
		if !strings.HasPrefix(at, prefix) {
			return false
		}
		names[at[strings.LastIndexByte(at, 0)+1:]] = struct{}{}
		return true
	})
}

// hostIndex is the key under which a namespace finds its routes by host. No key of
// destinationIndex begins with the same byte.
func hostIndex(host, route string) string {
	return policyIndex(record.KindRoute, "\x01"+strings.ToLower(host)+"\x00"+route)
}

// routeIndexes returns all index keys of a route; none for other records.
func routeIndexes(p policyView) []string {
	keys := destinationsOf(p)
	if rv, ok := p.(*RouteView); ok {
		for _, host := range rv.Route.GetHosts() {
			keys = append(keys, hostIndex(host, rv.Key.Name))
		}
	}
	return keys
}

// RoutesOnHosts lists the routes of a namespace that name one of some hosts, by name. A wildcard
// matches only itself.
func (v *View) RoutesOnHosts(in NamespaceKey, hosts []string) iter.Seq[*pb.Route] {
	var names []string
	if c, ok := v.contents(in.Tenant, in.Namespace); ok {
		for _, host := range hosts {
			prefix := hostIndex(host, "")
			tree.Of(c.targets).Ascend(prefix, func(at string, _ struct{}) bool {
				name, has := strings.CutPrefix(at, prefix)
				if has {
					names = append(names, name)
				}
				return has
			})
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	return func(yield func(*pb.Route) bool) {
		for _, name := range names {
			if rv, ok := v.Route(in.Tenant, in.Namespace, name); ok && !yield(rv.Route) {
				return
			}
		}
	}
}
