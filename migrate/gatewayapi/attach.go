package gatewayapi

import (
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// attachment is a set of hosts that a route serves on a port.
type attachment struct {
	port  *pb.GatewayListener
	hosts []string
	// closed is set if a policy that is not converted applies to the listener.
	closed bool
}

// covers reports whether a host name or wildcard matches all hosts that another one matches.
func covers(wide, narrow string) bool {
	suffix, wildcard := strings.CutPrefix(wide, "*")
	return wide == narrow || wildcard && strings.HasSuffix(narrow, suffix)
}

// attach returns where a route is served. If that is nowhere, certain says that the cluster does not serve it either.
func (im *importer) attach(route *object) (all []*attachment, certain bool) {
	hostnames := route.spec.get("hostnames").values()
	if len(hostnames) == 0 {
		hostnames = []string{"*"}
	}
	certain = route.spec.get("useDefaultGateways").or("None") == "None"
	if !certain {
		route.spec.get("useDefaultGateways").manual("name the default Gateways in parentRefs")
	}
	for _, parent := range route.spec.get("parentRefs").items() {
		listeners, known := im.listenersFor(route, parent)
		attached := false
		for _, l := range listeners {
			hosts := l.intersect(hostnames)
			if len(hosts) == 0 {
				continue
			}
			attached = true
			shut := im.isGuarded(l.gateway.reference, l.name)
			if l.gateway == im.assumed {
				shut = im.isGuarded(referenceIn(parent, apiGroup, "Gateway", route.namespace), parent.get("sectionName").value())
			}
			at := slices.IndexFunc(all, func(a *attachment) bool { return a.port == l.port && a.closed == shut })
			if at < 0 {
				at, all = len(all), append(all, &attachment{port: l.port, closed: shut})
			}
			all[at].hosts = slices.Compact(slices.Sorted(slices.Values(slices.Concat(all[at].hosts, hosts))))
		}
		if certain = certain && known; !attached && known {
			parent.notNeeded("no listener accepts the route: check sectionName, port, hostnames and allowedRoutes")
		}
	}
	return all, certain
}

// listenersFor returns the listeners that a parent reference selects and that allow the route.
func (im *importer) listenersFor(route *object, parent *field) (all []*listener, known bool) {
	to := referenceIn(parent, apiGroup, "Gateway", route.namespace)
	name, number := parent.get("sectionName").value(), parent.get("port").number(0)
	g := im.gateways[to]
	switch {
	case to.group != apiGroup || to.kind != "Gateway":
		parent.manual("only routes of a Gateway are converted; write the route for %s by hand", to)
		return nil, false
	case !parent.understood(", so the route is not attached"):
		return nil, false
	case im.assumed != nil:
		parent.manual("%s is not in the input, so an HTTP listener on port 80 is assumed; add the Gateway and import again", to)
		return im.assumed.listeners, false
	case g == nil:
		parent.manual("%s is not in the input; add it and import again", to)
		return nil, false
	}
	known = true
	for _, l := range g.listeners {
		if name != "" && name != l.name || number != 0 && number != l.number {
			continue
		}
		switch allowed, sure := im.allows(l, route); {
		case !sure:
			parent.manual("the listener %s selects namespaces by label; add the Namespace %s to the input", l.name, route.namespace)
			known = false
		case allowed && l.port != nil:
			all = append(all, l)
		case allowed && strings.HasPrefix(l.spec.get("protocol").value(), "HTTP"):
			parent.manual("the listener %s is not converted, so the route is not served there", l.name)
			known = false
		}
	}
	return all, known
}

// allows evaluates allowedRoutes. sure is false if that requires a Namespace that is not in the input.
func (im *importer) allows(l *listener, route *object) (allowed, sure bool) {
	rules := l.spec.get("allowedRoutes")
	if kinds := rules.get("kinds").items(); len(kinds) > 0 && !slices.ContainsFunc(kinds, func(f *field) bool {
		return f.get("group").or(apiGroup) == apiGroup && f.get("kind").value() == route.kind
	}) {
		return false, true
	}
	if from := rules.get("namespaces", "from").or("Same"); from != "Selector" {
		return from == "All" || from == "Same" && route.namespace == l.gateway.namespace, true
	}
	namespace := im.objects[reference{kind: "Namespace", name: route.namespace}]
	sure = true
	label := func(key string) (string, bool) {
		if key == "kubernetes.io/metadata.name" {
			return route.namespace, true
		}
		if namespace == nil {
			sure = false
			return "", false
		}
		f := namespace.root.get("metadata", "labels", key)
		return f.value(), f != nil
	}
	selector := rules.get("namespaces", "selector")
	allowed = selector != nil
	for _, f := range selector.get("matchLabels").entries() {
		value, ok := label(f.key)
		allowed = allowed && ok && value == f.value()
	}
	for _, f := range selector.get("matchExpressions").items() {
		value, ok := label(f.get("key").value())
		in := ok && slices.Contains(f.get("values").values(), value)
		allowed = allowed && map[string]bool{"In": in, "NotIn": !in, "Exists": ok, "DoesNotExist": !ok}[f.get("operator").value()]
	}
	return allowed, sure
}

// intersect returns the hosts that a route serves on a listener. Hosts that belong to a more specific
// listener on the same port are left out.
func (l *listener) intersect(hostnames []string) (hosts []string) {
	for _, host := range hostnames {
		if host = strings.ToLower(host); covers(host, l.hostname) {
			host = l.hostname
		}
		if covers(l.hostname, host) && !slices.ContainsFunc(l.gateway.listeners, func(other *listener) bool {
			return other.number == l.number && other.hostname != l.hostname && covers(l.hostname, other.hostname) && covers(other.hostname, host)
		}) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}
