package dns

import (
	"slices"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// withoutOutranked removes the tiers of frozen and unreachable regions from the plan of a `global` name, if a region in a
// better state can serve. SRV records have priorities, so they omit only the regions that are lost.
func withoutOutranked(v *registry.View, reach *plan.Reach, tiers []plan.Tier, kind uint16) []plan.Tier {
	first := slices.IndexFunc(tiers, func(t plan.Tier) bool { return !t.Standby && (kind != typeA || servesIPv4(t)) })
	if first < 0 {
		return tiers
	}
	stateOf := func(t plan.Tier) plan.RegionReach {
		return reach.Of(plan.PeerAt(v, t.Localities[0].Endpoints[0].Scope, "").ID)
	}
	best := stateOf(tiers[first])
	return slices.DeleteFunc(tiers, func(t plan.Tier) bool {
		state := stateOf(t)
		return reach.CompareStates(state, best) > 0 && (kind != typeSRV || state.Lost)
	})
}

// servesIPv4 reports whether a tier has an endpoint for the many clients that have no IPv6.
func servesIPv4(t plan.Tier) bool {
	for e := range endpoints(t) {
		if e.Host != "" || e.Addr.Addr().Unmap().Is4() {
			return true
		}
	}
	return false
}
