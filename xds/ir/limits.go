package ir

import (
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// limits returns the limits for some targets, the most general first; nil if there is none.
func limits(v *registry.View, targets []registry.TargetKey) *pb.LimitLevels {
	var all []*pb.Limit
	for _, t := range targets {
		for p := range v.PoliciesInForce(record.KindLimit, t) {
			if limit := p.Policy.(*pb.Limit); isForTenant(limit, targets[0].Tenant) {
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

func isForTenant(p *pb.Limit, tenant string) bool {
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

func limitWarnings(p *pb.Limit) []string {
	for _, r := range p.GetRates() {
		if r.GetPer().AsDuration() > time.Minute && p.GetScope() != pb.LimitScope_LIMIT_SCOPE_GLOBAL {
			return []string{"a proxy resets its counters whenever one of its routes changes, so a local rate with a period longer than 1m may allow too many requests: set scope: global"}
		}
	}
	return nil
}
