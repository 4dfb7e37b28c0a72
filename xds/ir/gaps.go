package ir

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxGaps bounds the warnings about paths that one write gets.
const maxGaps = 20

// gap is a path to the target of a policy on which the policy does not work as usual. Its text names
// both, so it serves as a warning for whichever of them is written last.
type gap struct {
	policy *registry.PolicyView
	text   string
}

// Described returns the kind and name of a policy for messages about a record of a namespace.
func Described(p *registry.PolicyView, from registry.NamespaceKey) string {
	return fmt.Sprintf("%s %q%s", p.Kind.Name(), p.Policy.GetName(), inOther(p.Target.NamespaceKey, from))
}

func inOther(in, from registry.NamespaceKey) string {
	if in == from {
		return ""
	}
	return fmt.Sprintf(" in namespace %q", in.Namespace)
}

// GapWarnings says where a policy cannot be enforced, or closes a path to its target. The record
// is the policy, or a route, gateway or service on such a path; the view has it already.
func GapWarnings(v *registry.View, m any) []string {
	if running := v.RunningRollouts(); len(running) > 0 {
		v = v.WithCandidates(running...)
	}
	var gaps []gap
	switch m := m.(type) {
	case *pb.Route:
		gaps = routeGaps(v, m, registry.NamespaceOf(m.GetTenant(), m.GetNamespace()))
	case *pb.Gateway:
		in := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
		gaps = append(listenerGaps(v, m, in, nil), withoutListener(v, in, m.GetName())...)
	case *pb.Service:
		gaps = serviceGaps(v, m)
	case registry.TrafficPolicy:
		if p, ok := ViewOf(v, m); ok {
			gaps = slices.DeleteFunc(policyGaps(v, p), func(g gap) bool { return g.policy != p })
		}
	}
	var all []string
	for _, g := range gaps {
		all = append(all, g.text)
	}
	return Bounded(slices.Compact(all))
}

// Bounded cuts a long list of warnings, and says so.
func Bounded(all []string) []string {
	if len(all) <= maxGaps {
		return all
	}
	return append(all[:maxGaps:maxGaps], fmt.Sprintf("%d more similar warnings are not shown", len(all)-maxGaps))
}

// ViewOf finds a policy in a view.
func ViewOf(v *registry.View, m registry.TrafficPolicy) (*registry.PolicyView, bool) {
	target := registry.TargetOf(m)
	kind := record.KindNamed(strings.ToLower(strings.TrimSuffix(string(m.ProtoReflect().Descriptor().Name()), "Policy")))
	for p := range v.TrafficPoliciesFor(kind, target) {
		if p.Policy.GetName() == m.GetName() {
			return p, true
		}
	}
	return nil, false
}

// policyGaps returns the gaps on the paths to the target of a policy, also those of other policies.
func policyGaps(v *registry.View, p *registry.PolicyView) (all []gap) {
	if p.Kind == record.KindMesh || p.Kind == record.KindFailover { // they hold on every path
		return nil
	}
	in, name := p.Target.NamespaceKey, p.Target.Name
	if p.Kind == record.KindWAF {
		all = overriddenGaps(v, p)
	}
	switch p.Target.Kind {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		if rv, ok := v.Route(in.Tenant, in.Namespace, name); ok {
			return append(all, callGaps(v, rv.Route, in)...)
		}
		return nil
	case pb.TargetKind_TARGET_KIND_LISTENER:
		gateway, _, _ := strings.Cut(name, "/")
		if g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: gateway}); ok && !hasListener(g.Message, p) {
			return []gap{leftBehind(p)}
		}
		return nil
	case pb.TargetKind_TARGET_KIND_SERVICE, pb.TargetKind_TARGET_KIND_NAMESPACE:
		all = append(all, destinationGaps(v, p)...)
	}
	for _, g := range gatewaysUnder(v, p.Target) {
		all = append(all, listenerGaps(v, g, in, &p.Target)...)
	}
	return all
}

// destinationGaps returns the gaps of the routes to the service or namespace that a guard is for.
func destinationGaps(v *registry.View, p *registry.PolicyView) (all []gap) {
	if !IsGuard(p.Kind) && p.Kind != record.KindResilience && p.Kind != record.KindTransform {
		return nil
	}
	in := p.Target.NamespaceKey
	for _, rv := range v.RoutesTo(in, p.Target.Name) {
		all = append(all, routeGaps(v, rv.Route, in)...)
	}
	// PolicyWarnings tells of gRPC clients unless the default port has another protocol.
	if sv, ok := v.Service(in.Service(p.Target.Name)); ok && !mayBeGRPC(sv.Definition.GetProtocol()) {
		all = append(all, serviceGaps(v, sv.Definition)...)
	}
	return all
}

// LeftBehind names the policies for a route, service or gateway that was deleted.
func LeftBehind(v *registry.View, deleted registry.Ref) (all []fault.Warning) {
	in := deleted.NamespaceKey
	var kind pb.TargetKind
	var gaps []gap
	if deleted.Kind == record.KindRoute {
		kind = pb.TargetKind_TARGET_KIND_ROUTE
	} else if deleted.Kind == record.KindGateway {
		kind, gaps = pb.TargetKind_TARGET_KIND_GATEWAY, withoutListener(v, in, deleted.Name)
	} else if _, stays := v.Service(in.Service(deleted.Name)); deleted.Kind == record.KindService && !stays {
		kind = pb.TargetKind_TARGET_KIND_SERVICE // one with instances exists without its definition
	} else {
		return nil
	}
	v = v.WithCandidates(v.RunningRollouts()...)
	for _, k := range registry.TrafficKinds() {
		for p := range v.TrafficPoliciesFor(k, in.Target(kind, deleted.Name)) {
			gaps = append(gaps, leftBehind(p))
		}
	}
	for _, g := range gaps {
		details := fault.Details{"kind": g.policy.Kind.Name(), "name": g.policy.Policy.GetName()}
		all = append(all, fault.Warning{Text: g.text, Reason: fault.PolicyWithoutTarget, Details: details})
	}
	return all
}

func leftBehind(p *registry.PolicyView) gap {
	return gap{p, fmt.Sprintf("%s has no effect, because there is no %s: change its target or delete it", Described(p, p.Target.NamespaceKey), p.Target)}
}

// withoutListener returns the policies for listeners that a gateway does not have.
func withoutListener(v *registry.View, in registry.NamespaceKey, gateway string) (all []gap) {
	var m *pb.Gateway
	if g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: gateway}); ok {
		m = g.Message
	}
	for p := range v.TrafficPolicies(record.KindTelemetry, in.Tenant, in.Namespace) { // no other kind takes a listener
		if p.Policy.GetTarget().GetGateway() == gateway && !hasListener(m, p) {
			all = append(all, leftBehind(p))
		}
	}
	return all
}

func hasListener(g *pb.Gateway, p *registry.PolicyView) bool {
	return slices.ContainsFunc(g.GetListeners(), func(l *pb.GatewayListener) bool { return l.GetName() == p.Policy.GetTarget().GetName() })
}
