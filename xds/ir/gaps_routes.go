package ir

import (
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/internal/callmatch"
	"supercluster/xds/merging"
)

// routeGaps returns the gaps of a route. from is the namespace of the record that is written.
func routeGaps(v *registry.View, r *pb.Route, from registry.NamespaceKey) (all []gap) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	at, route := &Mesh{}, fmt.Sprintf("route %q%s", r.GetName(), inOther(in, from))
	for _, mirror := range policy.MirrorsOf(r) {
		for _, p := range at.mirrorBlockers(v, in, r, mirror, nil) {
			all = append(all, gap{p, fmt.Sprintf("%s does not mirror requests to %q, because they would bypass %s: mirror to a service without that policy",
				route, mirror.GetService(), Described(p, from))})
		}
		all = append(all, copyGaps(v, r, mirror, from)...)
	}
	to := r.GetRewrite()
	rewrites := to.GetPrefix()+to.GetPath()+to.GetRegex() != ""
	for _, targets := range destinations(in, r, nil) {
		if !rewrites {
			break
		}
		for _, p := range serviceGuards(v, targets) {
			if hasPathRules(p.Policy) {
				all = append(all, gap{p, fmt.Sprintf("%s rewrites the path, but the `paths` of %s match the path that the client sent, not the path that the service receives",
					route, Described(p, from))})
			}
		}
	}
	return slices.Concat(all, weakenedGaps(v, r, from), identityGaps(v, r, from), callGaps(v, r, from), lockGaps(v, r, from))
}

// lockGaps returns the transforms that lock what a backend of a route changes.
func lockGaps(v *registry.View, r *pb.Route, from registry.NamespaceKey) (all []gap) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	for _, b := range r.GetBackends() {
		if !policy.ChangesHeaders(b) {
			continue
		}
		var gateways []registry.TargetKey
		for g := range v.Gateways(in.Tenant, in.Namespace) {
			gateways = append(gateways, in.Target(pb.TargetKind_TARGET_KIND_GATEWAY, g.Message.GetName()))
		}
		for _, t := range guardTargets(targetsOf(in, b.GetNamespace(), b.GetService(), r, gateways)) {
			p, ok := v.TrafficPolicyFor(record.KindTransform, t)
			if !ok {
				continue
			}
			for _, part := range p.Policy.GetLocked() {
				if part == "request" && b.GetRequestHeaders() != nil || part == "response" && b.GetResponseHeaders() != nil {
					all = append(all, gap{p, fmt.Sprintf("route %q%s does not apply the %s_headers of its backend %q where %s locks `%s`",
						r.GetName(), inOther(in, from), part, b.GetService(), Described(p, from), part)})
				}
			}
		}
	}
	return all
}

// copyGaps returns the transform for the requests of a mirror's service. Envoy runs no filters for
// copies.
func copyGaps(v *registry.View, r *pb.Route, to *pb.Mirror, from registry.NamespaceKey) []gap {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	targets := targetsOf(in, to.GetNamespace(), to.GetService(), r, nil)
	service := targets[len(targets)-2]
	p, ok := v.TrafficPolicyFor(record.KindTransform, service)
	if !ok || p.Policy.(*pb.Transform).GetRequest() == nil || slices.Contains(slices.Concat(destinations(in, r, nil)...), service) {
		return nil
	}
	return []gap{{p, fmt.Sprintf("the requests that route %q%s mirrors to %q are not modified by %s, but by the transforms of the route",
		r.GetName(), inOther(in, from), to.GetService(), Described(p, from))}}
}

// weakenedGaps returns the waf policies of services that a route of another namespace overrides,
// and those of their namespaces that override the route's rule sets.
func weakenedGaps(v *registry.View, r *pb.Route, from registry.NamespaceKey) (all []gap) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	for _, targets := range destinations(in, r, nil) {
		service := foreignService(targets)
		if service < 0 {
			continue
		}
		all = append(all, unloadedSets(v, targets, fmt.Sprintf("route %q%s", r.GetName(), inOther(in, from)), from)...)
		p, ok := v.TrafficPolicyFor(record.KindWAF, targets[service])
		if !ok {
			continue
		}
		if where, weaker := weakenedAt(v, in, targets); weaker {
			all = append(all, gap{p, fmt.Sprintf("the waf policies that apply to route %q%s%s weaken %s: to prevent this, add a waf policy for namespace %q",
				r.GetName(), inOther(in, from), where, Described(p, from), p.Target.Namespace)})
		}
	}
	return all
}

// weakenedAt reports whether the firewall for some targets is weaker than the owner's. If that is
// so only at a gateway of the route's namespace, where names it.
func weakenedAt(v *registry.View, in registry.NamespaceKey, targets []registry.TargetKey) (where string, weaker bool) {
	at := &Mesh{}
	weak := func(targets []registry.TargetKey) bool {
		return !merging.AtLeastAsStrict(at.routed(v, targets).WAF, at.ownersWAF(v, targets))
	}
	if weak(targets) {
		return "", true
	}
	for g := range v.Gateways(in.Tenant, in.Namespace) {
		gateway := in.Target(pb.TargetKind_TARGET_KIND_GATEWAY, g.Message.GetName())
		if _, ok := v.TrafficPolicyFor(record.KindWAF, gateway); ok && weak(slices.Insert(slices.Clone(targets), len(general(in)), gateway)) {
			return fmt.Sprintf(" at gateway %q", gateway.Name), true
		}
	}
	return "", false
}

func hasPathRules(p registry.TrafficPolicy) bool {
	a, _ := p.(*pb.Access)
	return slices.ContainsFunc(slices.Concat(a.GetAllow(), a.GetDeny()), func(r *pb.AccessRule) bool { return len(r.GetPaths()) > 0 })
}

// overriddenGaps returns the warnings for a waf policy of a route, gateway or namespace that
// weakens the policy of a service in another namespace.
func overriddenGaps(v *registry.View, p *registry.PolicyView) (all []gap) {
	in := p.Target.NamespaceKey
	note := func(r *pb.Route) {
		for _, g := range weakenedGaps(v, r, in) {
			all = append(all, gap{p, g.text})
		}
	}
	if rv, ok := v.Route(in.Tenant, in.Namespace, p.Target.Name); ok && p.Target.Kind == pb.TargetKind_TARGET_KIND_ROUTE {
		note(rv.Route)
	} else if p.Target.Kind == pb.TargetKind_TARGET_KIND_NAMESPACE || p.Target.Kind == pb.TargetKind_TARGET_KIND_GATEWAY {
		for rv := range v.Routes(in.Tenant, in.Namespace) {
			note(rv.Route)
		}
	}
	return all
}

// callGaps returns the guards of a route that gRPC clients use without a proxy. They use the routes
// whose host is the name that they call.
func callGaps(v *registry.View, r *pb.Route, from registry.NamespaceKey) (all []gap) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	host := calledHost(v, r)
	if host == "" || !callmatch.Used(r) || r.GetService() == "" && len(r.GetBackends()) == 0 {
		return nil
	}
	for _, p := range Guards(v, in.Target(pb.TargetKind_TARGET_KIND_ROUTE, r.GetName())) {
		all = append(all, gap{p, fmt.Sprintf("gRPC clients that call xds:///%s use route %q%s without a proxy, and ignore %s",
			host, r.GetName(), inOther(in, from), Described(p, from))})
	}
	return append(all, callHashGaps(v, r, host, from)...)
}

func mayBeGRPC(p pb.Protocol) bool {
	return p != pb.Protocol_PROTOCOL_HTTP && p != pb.Protocol_PROTOCOL_TCP
}

// serviceGaps returns the guards of a service that is defined to speak gRPC on some port.
func serviceGaps(v *registry.View, s *pb.Service) (all []gap) {
	isGRPC := func(p pb.Protocol) bool { return p != pb.Protocol_PROTOCOL_UNSPECIFIED && mayBeGRPC(p) }
	speaks := isGRPC(s.GetProtocol()) || slices.ContainsFunc(s.GetPorts(), func(p *pb.Port) bool { return isGRPC(p.GetProtocol()) })
	if !speaks || s.GetTls() != nil || s.GetProxyProtocol() != 0 { // gRPC clients get no instances that need TLS or a PROXY header
		return nil
	}
	in := registry.NamespaceOf(s.GetTenant(), s.GetNamespace())
	for _, p := range Guards(v, append(general(in), in.Target(pb.TargetKind_TARGET_KIND_SERVICE, s.GetName()))...) {
		all = append(all, gap{p, fmt.Sprintf("gRPC clients that call service %q without a proxy ignore %s", s.GetName(), Described(p, in))})
	}
	for _, rv := range v.RoutesTo(in, s.GetName()) {
		all = append(all, callGaps(v, rv.Route, in)...)
	}
	return all
}

// Unguarded names the guards of the routes whose requests a route takes over, unless it has a
// policy of the same kind.
func (v Overlaps) Unguarded(view *registry.View, r *pb.Route) (all []fault.Warning) {
	in := registry.NamespaceOf(r.GetTenant(), r.GetNamespace())
	for _, host := range r.GetHosts() {
		for _, p := range Guards(view, v.takenOver(in, host, wantedRoutes(r)[0])...) {
			text := fmt.Sprintf("%s targets route %q and does not apply to the requests that this route takes over from it", Described(p, in), p.Target.Name)
			known := slices.ContainsFunc(all, func(w fault.Warning) bool { return w.Text == text })
			if _, has := view.TrafficPolicyFor(p.Kind, in.Target(pb.TargetKind_TARGET_KIND_ROUTE, r.GetName())); !has && !known {
				all = append(all, fault.Warning{Text: text, Reason: fault.PolicyBypassed, Details: fault.Details{"route": p.Target.Name}})
			}
		}
	}
	return all
}
