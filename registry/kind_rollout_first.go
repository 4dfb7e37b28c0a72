package registry

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// The first version of a policy is missing on all proxies but the canaries. If its target has had no requests, a rollout
// protects nothing that works, and leaves the new target open. Such a policy is promoted as it is written.

const reasonNewTarget = "promoted at once, because its target is new"

// mayProtect reports whether the policies of a kind can reject requests or withhold data.
func mayProtect(kind record.Kind) bool {
	return kind == record.KindAccess || kind == record.KindWAF || kind == record.KindLimit || kind == record.KindTransform
}

// lacksTarget reports whether a target does not exist yet.
func (v *View) lacksTarget(t TargetKey) bool {
	exists := true
	switch t.Kind {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		_, exists = v.Route(t.Tenant, t.Namespace, t.Name)
	case pb.TargetKind_TARGET_KIND_GATEWAY:
		_, exists = v.Gateway(GatewayKey{NamespaceKey: t.NamespaceKey, Name: t.Name})
	case pb.TargetKind_TARGET_KIND_SERVICE:
		_, exists = v.Service(t.Service(t.Name))
		exists = exists || len(v.RoutesTo(t.NamespaceKey, t.Name)) > 0
	default:
	}
	return !exists
}

// getsFirstRoute reports whether some items have the first route to the service or the namespace that a policy targets.
func (v *View) getsFirstRoute(policy Item, items []Item) bool {
	p, ok := policy.Message.(TrafficPolicy)
	if !ok || p.GetRollout() == nil || !mayProtect(policy.Kind) {
		return false
	}
	t := policy.targetOf(p.GetTarget())
	switch t.Kind {
	case pb.TargetKind_TARGET_KIND_NAMESPACE:
		for range v.Routes(t.Tenant, t.Namespace) {
			return false
		}
	case pb.TargetKind_TARGET_KIND_SERVICE:
	default:
		return false
	}
	opens := func(x Item) bool { return x.Kind == record.KindRoute && Protects(policy, x) }
	return slices.ContainsFunc(items, opens) && len(v.RoutesTo(t.NamespaceKey, t.Name)) == 0
}
