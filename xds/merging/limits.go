package merging

import (
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// Limits returns the limits for some targets, the most general first; nil if there is none.
func Limits(v *registry.View, targets []registry.TargetKey) *pb.LimitLevels {
	var all []*pb.Limit
	for _, t := range targets {
		for p := range v.PoliciesInForce(record.KindLimit, t) {
			if limit := p.Policy.(*pb.Limit); IsForTenant(limit, targets[0].Tenant) {
				all = append(all, limit)
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	last := targets[len(targets)-1] // the route, or the service that a sidecar has a host for
	return &pb.LimitLevels{Levels: all, Tenant: targets[0].Tenant, Route: last.Tenant + "/" + last.Namespace + "/" + last.String()}
}

// IsForTenant reports whether a limit applies to the routes of a tenant.
func IsForTenant(p *pb.Limit, tenant string) bool {
	return len(p.GetTenants()) == 0 || slices.Contains(p.GetTenants(), tenant)
}

// CostIn returns how many requests one counts as in the rates of a policy. The most special cost holds, unless a more general policy has locked it.
// That of another tenant does not, or one tenant could use up what a gateway allows all.
// A route of another namespace cannot lower the cost in the rates of a service or its namespace.
func CostIn(all *pb.LimitLevels, p *pb.Limit) uint32 {
	return max(costBy(all, func(level *pb.Limit) bool { return level.GetTenant() == p.GetTenant() }), ownersCost(all, p))
}

// costBy returns the cost that some of the levels give.
func costBy(all *pb.LimitLevels, counts func(*pb.Limit) bool) uint32 {
	cost := uint32(1)
	for _, level := range all.GetLevels() {
		if !counts(level) {
			continue
		}
		if level.GetCost() > 0 {
			cost = level.GetCost()
		}
		if slices.Contains(level.GetLocked(), "cost") {
			break
		}
	}
	return cost
}

// LimitWarnings describes the rates that a proxy cannot enforce reliably.
func LimitWarnings(p *pb.Limit) []string {
	for _, r := range p.GetRates() {
		if r.GetPer().AsDuration() > time.Minute && p.GetScope() != pb.LimitScope_LIMIT_SCOPE_GLOBAL {
			return []string{"a proxy resets its counters when it restarts, and Envoy whenever one of its routes changes, so a local rate with a period longer than 1m may allow too many requests: set scope: global"}
		}
	}
	return nil
}

// ownersCost returns what a request costs by the policies that the owner of a limit trusts. It is
// 0 unless the limit is for a service or namespace that a route of another namespace leads to.
func ownersCost(all *pb.LimitLevels, p *pb.Limit) uint32 {
	owner := registry.TargetOf(p)
	if owner.Kind != pb.TargetKind_TARGET_KIND_SERVICE && owner.Kind != pb.TargetKind_TARGET_KIND_NAMESPACE ||
		strings.HasPrefix(all.GetRoute(), owner.Tenant+"/"+owner.Namespace+"/") {
		return 0
	}
	return costBy(all, func(level *pb.Limit) bool { return Trusts(owner.NamespaceKey, registry.TargetOf(level)) })
}

// Trusts reports whether a target is in a namespace, or is its tenant.
func Trusts(owner registry.NamespaceKey, t registry.TargetKey) bool {
	return t.NamespaceKey == owner || t == registry.ForTenant(owner.Tenant)
}
