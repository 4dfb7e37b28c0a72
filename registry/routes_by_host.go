package registry

import (
	"iter"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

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
			c.targets.Ascend(prefix, func(at string, _ struct{}) bool {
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
