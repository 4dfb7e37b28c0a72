package addressing

import (
	"cmp"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// Outbound is the policy for connections to destinations outside the registry.
type Outbound struct {
	Deny bool
	// Networks are reachable despite Deny. They are masked, sorted and distinct.
	Networks []netip.Prefix
	// From is the policy that set Deny, or nil for the default.
	From *pb.MeshPolicy
}

// OutboundOf returns the policy for the calls of a service, which need not exist. If two regions wrote
// a policy for one target at the same time, only what both allow is allowed.
func OutboundOf(v *registry.View, caller registry.ServiceKey) (o Outbound) {
	var locked []string
	for _, target := range [...]registry.TargetKey{
		registry.ForTenant(caller.Tenant),
		caller.In().Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""),
		caller.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, caller.Name),
	} {
		inherited, lockedAbove, first := o, locked, true
		for found := range v.TrafficPoliciesFor(record.KindMesh, target) {
			p := found.Policy.(*pb.MeshPolicy)
			switch own := inherited.with(p, lockedAbove); {
			case first || own.Deny && !o.Deny:
				o = own
			case own.Deny == o.Deny:
				o.Networks = intersect(o.Networks, own.Networks)
			}
			first, locked = false, append(locked, p.GetLocked()...)
		}
	}
	o.Networks = sorted(o.Networks)
	return o
}

// with applies the settings of a policy that are not locked. An unknown mode denies, and a network
// that cannot be parsed allows nothing.
func (o Outbound) with(p *pb.MeshPolicy, locked []string) Outbound {
	if slices.Contains(locked, "outbound") { // also locks the networks, or 0.0.0.0/0 would lift a deny
		return o
	}
	if p.GetOutbound() != pb.MeshOutbound_MESH_OUTBOUND_UNSPECIFIED {
		o.Deny, o.From = p.GetOutbound() != pb.MeshOutbound_MESH_OUTBOUND_ALLOW, p
	}
	if len(p.GetOutboundNetworks()) > 0 && !slices.Contains(locked, "outbound_networks") {
		o.Networks = nil
		for _, text := range p.GetOutboundNetworks() {
			if network, err := netip.ParsePrefix(text); err == nil {
				o.Networks = append(o.Networks, network.Masked())
			}
		}
	}
	return o
}

func intersect(a, b []netip.Prefix) (both []netip.Prefix) {
	for _, x := range a {
		for _, y := range b {
			switch {
			case !x.Overlaps(y):
			case x.Bits() > y.Bits():
				both = append(both, x)
			default:
				both = append(both, y)
			}
		}
	}
	return sorted(both)
}

func sorted(all []netip.Prefix) []netip.Prefix {
	slices.SortFunc(all, func(a, b netip.Prefix) int { return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits()) })
	return slices.Compact(all)
}
