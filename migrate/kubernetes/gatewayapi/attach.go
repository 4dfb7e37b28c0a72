package gatewayapi

import (
	"slices"
	"strings"

	"supercluster/registry/valid"
)

// attachment is a set of hosts that a route serves on a listener.
type attachment struct {
	*listener
	hosts []string
}

// parentResult is the outcome for a parent reference.
type parentResult struct {
	// index is the position in parentRefs.
	index   int
	parent  *parent
	problem *problem
}

// covers reports whether a host name or wildcard matches all hosts that another one matches.
func covers(wide, narrow string) bool {
	suffix, wildcard := strings.CutPrefix(wide, "*")
	return wide == narrow || wildcard && strings.HasSuffix(narrow, suffix)
}

// attach finds where a route is served.
func (t *translator) attach(o *object) *route {
	r := &route{object: o}
	hostnames := o.spec.get("hostnames").values()
	if len(hostnames) == 0 {
		hostnames = []string{"*"}
	}
	// Kubernetes allows names that no request can have. One of them would invalidate the documents for the others.
	for _, f := range o.spec.get("hostnames").items() {
		if err := valid.Host("hostname", strings.ToLower(f.value())); err != nil {
			f.manual("the host name is left out: %v", err)
			hostnames, r.uncertain = slices.DeleteFunc(hostnames, func(host string) bool { return host == f.value() }), true
		}
	}
	if f := o.spec.get("useDefaultGateways"); f.or("None") != "None" {
		f.manual("name the default Gateways in parentRefs")
		r.uncertain = true
	}
	for i, f := range o.spec.get("parentRefs").items() {
		p := t.parentIn(r, f)
		if p == nil {
			continue
		}
		problem := t.attachTo(r, p, f, hostnames)
		if r.parents = append(r.parents, parentResult{i, p, problem}); problem != nil {
			f.notNeeded("no listener accepts the route: %s", problem.message)
		}
	}
	return r
}

// parentIn returns the parent that a reference names, or nil if it is not ours.
func (t *translator) parentIn(r *route, f *field) *parent {
	to := referenceIn(f, apiGroup, "Gateway", r.Namespace)
	switch p := t.parents[to]; {
	case p != nil:
		return p
	case !to.is(apiGroup, "Gateway"):
		f.manual("only routes of a Gateway are converted; write the route for %s by hand", to)
	case t.assumed != nil:
		f.manual("%s is not in the input, so an HTTP listener on port 80 is assumed; add the Gateway and import again", to)
		if t.isGuarded(to, f.get("sectionName").value()) {
			t.guarded[section{Reference: r.Reference}] = true
		}
		return t.assumed
	default:
		f.manual("%s is not in the input; add it and import again", to)
	}
	r.uncertain = true
	return nil
}

// attachTo attaches a route to the listeners that a reference selects, and returns why there is none.
func (t *translator) attachTo(r *route, p *parent, f *field, hostnames []string) *problem {
	name, number := f.get("sectionName").value(), f.get("port").number(0)
	if !f.understood(", so the route is not attached") {
		r.uncertain = true
		return problemf("UnsupportedValue", "the parent reference has a field that is unknown")
	}
	var selected, allowed, attached bool
	for _, l := range p.listeners {
		if p != t.assumed && (name != "" && name != l.name || number != 0 && number != l.Number) {
			continue
		}
		if selected = true; !slices.Contains(l.kinds, r.Kind) {
			continue
		}
		ok, sure := t.allows(l.spec.get("allowedRoutes", "namespaces"), "Same", p.Namespace, r.Namespace)
		if !sure {
			f.manual("the listener %s selects namespaces by label; add the Namespace %s to the input", l.name, r.Namespace)
			r.uncertain = true
		}
		if p != t.assumed && (!ok || !sure) {
			continue
		}
		hosts := l.intersect(hostnames)
		if allowed = true; len(hosts) == 0 {
			continue
		}
		if attached = true; len(l.routes) > 0 && l.routes[len(l.routes)-1] == r {
			continue
		}
		if l.routes, r.listeners = append(l.routes, r), append(r.listeners, l); l.port == nil {
			f.manual("the listener %s is not converted, so the route is not served there", l.name)
			r.uncertain = true
		} else if hosts = slices.DeleteFunc(hosts, l.yields); len(hosts) > 0 {
			r.attachments = append(r.attachments, attachment{l, hosts})
		}
	}
	switch {
	case attached:
		return nil
	case allowed:
		return problemf("NoMatchingListenerHostname", "no listener has a host name that matches the route's")
	case selected:
		return problemf("NotAllowedByListeners", "no listener allows a %s from the namespace %s", r.Kind, r.Namespace)
	default:
		return problemf("NoMatchingParent", "%s has no listener with this name and port", p.Reference)
	}
}

// allows evaluates a selection of namespaces. sure is false if that requires a Namespace that an import lacks.
func (t *translator) allows(rules *field, otherwise, own, name string) (allowed, sure bool) {
	if from := rules.get("from").or(otherwise); from != "Selector" {
		return from == "All" || from == "Same" && name == own, true
	}
	namespace := t.find(Reference{Kind: "Namespace", Name: name})
	sure = true
	label := func(key string) (string, bool) {
		if key == "kubernetes.io/metadata.name" {
			return name, true
		}
		if namespace == nil {
			sure = false
			return "", false
		}
		f := namespace.root.get("metadata", "labels", key)
		return f.value(), f != nil
	}
	selector := rules.get("selector")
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
	return allowed && sure, sure
}

// intersect returns the hosts that both a listener and some host names match.
func (l *listener) intersect(hostnames []string) (hosts []string) {
	for _, host := range hostnames {
		if host = strings.ToLower(host); covers(host, l.hostname) {
			host = l.hostname
		}
		if covers(l.hostname, host) {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// yields reports whether a host belongs to a more specific listener on the same port.
func (l *listener) yields(host string) bool {
	return slices.ContainsFunc(l.parent.gateway.ports[l.Port], func(other *listener) bool {
		return other.hostname != l.hostname && covers(l.hostname, other.hostname) && covers(other.hostname, host)
	})
}
