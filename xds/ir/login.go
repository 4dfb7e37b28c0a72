package ir

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// login is an access policy with a login. Its callback and logout paths work only on routes that
// the policy applies to.
type login struct {
	*pb.Access
	target registry.TargetKey
	view   *registry.View
}

// CredentialWarnings returns warnings about the keys and the login of an access policy, which may be nil.
func CredentialWarnings(v *registry.View, p *pb.Access) (all []string) {
	for _, problem := range policy.SkippedKeys(p.GetJwt().GetJwks()) {
		all = append(all, "jwt.jwks: "+problem+", so proxies skip it and reject its tokens")
	}
	if p.GetLogin() == nil {
		return Bounded(all)
	}
	l := login{p, registry.TargetOf(p), v}
	hosts := l.hosts()
	for ns := range v.Namespaces(p.GetTenant()) {
		in := registry.NamespaceOf(p.GetTenant(), ns.GetName())
		for _, host := range slices.Compact(slices.Sorted(slices.Values(hosts[in]))) {
			all = append(all, l.warnings(in, host)...)
		}
	}
	return Bounded(all)
}

// hosts returns the hosts on which the login may apply, by namespace. For a route these are only
// the hosts that it names.
func (l login) hosts() map[registry.NamespaceKey][]string {
	all, own := map[registry.NamespaceKey][]string{}, l.target.NamespaceKey
	add := func(rv *registry.RouteView) {
		in := registry.NamespaceOf(rv.Route.GetTenant(), rv.Route.GetNamespace())
		for _, host := range rv.Route.GetHosts() {
			all[in] = append(all[in], strings.ToLower(host))
		}
	}
	switch l.target.Kind {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		if rv, ok := l.view.Route(own.Tenant, own.Namespace, l.target.Name); ok {
			add(rv)
		}
		return all
	case pb.TargetKind_TARGET_KIND_SERVICE:
		wildcard := false // other hosts inherit such a route
		for _, rv := range l.view.RoutesTo(own, l.target.Name) {
			add(rv)
			wildcard = wildcard || slices.ContainsFunc(rv.Route.GetHosts(), func(host string) bool { return strings.HasPrefix(host, "*") })
		}
		if !wildcard {
			return all
		}
	}
	for ns := range l.view.Namespaces(own.Tenant) {
		if ns.GetName() == own.Namespace || !l.isForGateway() {
			for rv := range l.view.Routes(own.Tenant, ns.GetName()) {
				add(rv)
			}
		}
	}
	return all
}

// LoginWarnings names the logins that cannot end on the hosts of a route: those that apply to the
// route, and those of the routes that it takes requests from.
func (v Overlaps) LoginWarnings(view *registry.View, r *pb.Route) (all []string) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	for _, host := range r.GetHosts() {
		host = strings.ToLower(host)
		for _, l := range loginsOf(view, in, append(v.above(host, r), r)) {
			if !slices.ContainsFunc(l.paths(), func(p loginPath) bool { return l.obstacle(in, p.path, firstMatch(v[host], p.path)) != "" }) {
				continue
			}
			for _, text := range l.warnings(in, host) {
				all = append(all, fmt.Sprintf("access %q: %s", l.GetName(), text))
			}
		}
	}
	return Bounded(all)
}

// above returns the routes of a host whose prefix contains the path of r, whatever their priority.
func (v Overlaps) above(host string, r *pb.Route) (all []*pb.Route) {
	path := wantedRoutes(r)[0].Prefix
	prefixes := []string{"/", path}
	for end := 1; end < len(path); end++ {
		if path[end] == '/' {
			prefixes = append(prefixes, path[:end], path[:end+1])
		}
	}
	x, next := v.indexOf(host), 0
	for n := range x.candidates(path) {
		if other := &x.routes[n]; n >= next && other.Compare == ComparePrefix && slices.Contains(prefixes, other.Prefix) {
			same := v.withPath(host, *other)
			all, next = append(all, same[0].Rule, same[len(same)-1].Rule), n+len(same)
		}
	}
	return all
}

// loginsOf returns the logins that apply to some routes, each once.
func loginsOf(v *registry.View, in registry.NamespaceKey, routes []*pb.Route) (all []login) {
	for _, r := range routes {
		for _, target := range slices.Concat(sharesOf(in, r)...) {
			p, ok := v.TrafficPolicyFor(record.KindAccess, target)
			if ok && p.Policy.(*pb.Access).GetLogin() != nil && !slices.ContainsFunc(all, func(l login) bool { return l.target == target }) {
				all = append(all, login{p.Policy.(*pb.Access), target, v})
			}
		}
	}
	return all
}

// sharesOf returns the targets of the access policies for each backend of a route.
func sharesOf(in registry.NamespaceKey, r *pb.Route) (all [][]registry.TargetKey) {
	for _, b := range r.GetBackends() {
		all = append(all, guardTargets(targetsOf(in, b.GetNamespace(), b.GetService(), r, nil)))
	}
	if len(all) == 0 {
		return [][]registry.TargetKey{guardTargets(TargetsOf(in, r))}
	}
	return all
}

func (l login) isForGateway() bool { return l.target.Kind == pb.TargetKind_TARGET_KIND_GATEWAY }

// appliesTo reports whether the policy applies to some of a route's requests, and whether to all.
func (l login) appliesTo(in registry.NamespaceKey, r *pb.Route) (some, all bool) {
	all = true
	for _, targets := range sharesOf(in, r) {
		applies := l.isForGateway() || slices.Contains(targets, l.target)
		some, all = some || applies, all && applies
	}
	return some, all
}

// loginPath is a path that a login serves, and what fails without it.
type loginPath struct{ field, path, effect string }

// paths returns the callback, and the logout if the policy chose one.
func (l login) paths() []loginPath {
	all := []loginPath{{"callback", l.GetLogin().GetCallback(), "logins cannot complete"}}
	if path := l.GetLogin().GetLogout(); path != policy.DefaultLogout {
		all = append(all, loginPath{"logout", path, "users cannot log out"})
	}
	return all
}

func firstMatch(routes []Route, path string) *pb.Route {
	q := Request{Method: "GET", Path: path}.routed()
	if at := slices.IndexFunc(routes, func(r Route) bool { return r.matches(q) }); at >= 0 {
		return routes[at].Rule
	}
	return nil
}

// obstacle says why a request for a path, which matches r, does not reach the policy; empty if it does.
func (l login) obstacle(in registry.NamespaceKey, path string, r *pb.Route) string {
	if r == nil {
		return "matches no route"
	}
	if _, all := l.appliesTo(in, r); !all {
		return fmt.Sprintf("matches route %q, where this policy does not apply to every request", r.GetName())
	}
	targets := sharesOf(in, r)[0]
	for _, earlier := range targets[:max(0, slices.Index(targets, l.target))] {
		if p, ok := l.view.TrafficPolicyFor(record.KindAccess, earlier); ok && !mayGet(p.Policy.(*pb.Access).GetAllow(), path) {
			return fmt.Sprintf("matches no rule of access %q, which is evaluated first", p.Policy.GetName())
		}
	}
	return ""
}

// mayGet reports whether rules allow anybody to GET a path.
func mayGet(rules []*pb.AccessRule, path string) bool {
	contains := func(prefix string) bool { return strings.HasPrefix(path+"/", strings.TrimSuffix(prefix, "/")+"/") }
	return len(rules) == 0 || slices.ContainsFunc(rules, func(r *pb.AccessRule) bool {
		return (len(r.GetMethods()) == 0 || slices.Contains(r.GetMethods(), "GET")) && (len(r.GetPaths()) == 0 || slices.ContainsFunc(r.GetPaths(), contains))
	})
}

// warnings says which paths of the login do not reach it on a host where it applies.
func (l login) warnings(in registry.NamespaceKey, host string) (all []string) {
	own := slices.Collect(l.view.RoutesOnHosts(in, []string{host}))
	routes := slices.Clone(own)
	for wider := host; wider != "*"; {
		wider = registry.WiderHost(wider)
		routes = slices.AppendSeq(routes, l.view.RoutesOnHosts(in, []string{wider}))
	}
	first := func(path string) *pb.Route {
		if matching := Matching(Request{Host: host, Method: "GET", Path: path}, slices.Values(routes)); len(matching) > 0 {
			return matching[0].Rule
		}
		return nil
	}
	if !slices.ContainsFunc(routes, func(r *pb.Route) bool { // a route of a wider host may be hidden
		some, _ := l.appliesTo(in, r)
		return some && (slices.Contains(own, r) || first(wantedRoutes(r)[0].Prefix) == r)
	}) {
		return nil
	}
	for _, p := range l.paths() {
		if problem := l.obstacle(in, p.path, first(p.path)); problem != "" {
			all = append(all, fmt.Sprintf("login.%s %s on host %s %s, so %s: set login.%[1]s to a path that reaches this policy", p.field, p.path, host, problem, p.effect))
		}
	}
	return all
}
