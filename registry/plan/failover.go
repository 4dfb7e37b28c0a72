package plan

import (
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// UnknownOrigin is the Query.Origin of a client that has failed over and does not know its region. The
// rules of all regions apply to it, as they do for any name that the view does not know.
const UnknownOrigin = "?"

// Failover is what the failover policies of a service say about the callers of one region. The zero value
// stands for no policy.
type Failover struct {
	SpillBelow uint32
	// Capacity is the requests per second of an instance of weight 100, or 0.
	Capacity float64
	// Weights is a fixed split by the aliases of regions, or nil.
	Weights map[uint32]uint32
	limits  []residency
}

// residency is a rule that applies to the callers.
type residency struct {
	by      *registry.PolicyView
	aliases []uint32
}

// FailoverOf returns the settings of a service, which need not exist. origin is as in Query.
func FailoverOf(v *registry.View, k registry.ServiceKey, origin string) Failover {
	if !registry.FailoverVersionOf(v).Any() || k.Name == policy.AuthService { // that service never leaves its region
		return Failover{}
	}
	return failoverFor(v, targetsOf(k), origin)
}

// targetsOf returns the targets whose policies apply to a service, from general to specific.
func targetsOf(k registry.ServiceKey) []registry.TargetKey {
	return []registry.TargetKey{
		registry.ForTenant(k.Tenant), k.In().Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""), k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name),
	}
}

func failoverFor(v *registry.View, targets []registry.TargetKey, origin string) (f Failover) {
	var locked []string
	for _, target := range targets {
		first := true // two regions can write a policy for one target at the same time
		for p := range v.TrafficPoliciesFor(record.KindFailover, target) {
			m := p.Policy.(*pb.FailoverPolicy)
			sets := func(field string) bool { return first && !slices.Contains(locked, field) }
			if m.SpillBelow != nil && sets("spill_below") {
				f.SpillBelow = min(m.GetSpillBelow(), 100)
			}
			if policy.ValidCapacity(m.GetCapacity()) && sets("capacity") {
				f.Capacity = m.GetCapacity()
			}
			for _, rule := range rulesFor(v, m, origin) {
				f.limits = append(f.limits, residency{p, aliasesOf(v, policy.Destinations(rule))})
				if len(rule.GetWeights()) > 0 && sets("rules") && origin != UnknownOrigin {
					f.Weights = weightsOf(v, rule)
				}
			}
			first, locked = false, append(locked, m.GetLocked()...)
		}
	}
	return f
}

// rulesFor returns the rules for the callers of a region. There can be several after a rename.
func rulesFor(v *registry.View, m *pb.FailoverPolicy, origin string) (named []*pb.FailoverRule) {
	caller, known := v.RegionNamed(origin)
	if origin == "" {
		caller, known = v.RegionAt(record.ScopeRegion)
	}
	if !known {
		return m.GetRules()
	}
	var others []*pb.FailoverRule
	for _, rule := range m.GetRules() {
		if len(rule.GetFrom()) == 0 {
			others = append(others, rule)
		} else if slices.ContainsFunc(rule.GetFrom(), func(name string) bool { return hasName(v, caller, name) }) {
			named = append(named, rule)
		}
	}
	if len(named) == 0 {
		return others
	}
	return named
}

// hasName also accepts a name that several regions have, so that a conflict of names lifts no rule.
func hasName(v *registry.View, r *registry.RegionView, name string) bool {
	if found, ok := v.RegionNamed(name); ok {
		return found == r
	}
	return r.Region.GetName() == name || slices.Contains(r.Region.GetAliases(), name)
}

func aliasesOf(v *registry.View, names []string) (all []uint32) {
	for _, name := range names {
		if r, ok := v.RegionNamed(name); ok {
			all = append(all, r.Alias)
		}
	}
	return all
}

func weightsOf(v *registry.View, rule *pb.FailoverRule) map[uint32]uint32 {
	weights := map[uint32]uint32{}
	for name, weight := range rule.GetWeights() {
		if r, ok := v.RegionNamed(name); ok {
			weights[r.Alias] += weight
		}
	}
	return weights
}

// Splits reports whether several regions can receive requests at the same time.
func (f Failover) Splits() bool { return f.SpillBelow > 0 || f.Capacity > 0 || f.Weights != nil }

// HasRules reports whether a rule applies to the callers.
func (f Failover) HasRules() bool { return len(f.limits) > 0 }

// Allows reports whether the callers may use the region with an alias.
func (f Failover) Allows(alias uint32) bool { return f.forbidding(alias) == nil }

func (f Failover) forbidding(alias uint32) *registry.PolicyView {
	for _, l := range f.limits {
		if !slices.Contains(l.aliases, alias) {
			return l.by
		}
	}
	return nil
}

// TenantsWithCapacity lists the tenants of which a failover policy sets a capacity, by name.
func TenantsWithCapacity(v *registry.View) (all []string) {
	if !registry.FailoverVersionOf(v).Any() {
		return nil
	}
	for t := range v.Tenants() {
		for ns := range v.Namespaces(t.GetName()) {
			for p := range v.TrafficPolicies(record.KindFailover, t.GetName(), ns.GetName()) {
				if p.Policy.(*pb.FailoverPolicy).GetCapacity() > 0 {
					all = append(all, t.GetName())
				}
			}
		}
	}
	return slices.Compact(all)
}

// FailoverWarnings names the regions of a policy that its callers cannot use. m may be nil.
func FailoverWarnings(v *registry.View, m *pb.FailoverPolicy) (all []string) {
	if len(m.GetRules()) == 0 {
		return nil
	}
	target := registry.TargetOf(m)
	broader := targetsOf(target.Service(target.Name))
	broader = broader[:max(0, slices.Index(broader, target))]
	for caller := range v.Regions() {
		inherited := failoverFor(v, broader, caller.Name)
		for _, rule := range rulesFor(v, m, caller.Name) {
			for _, name := range policy.Destinations(rule) {
				if to, ok := v.RegionNamed(name); !ok {
					all = append(all, fmt.Sprintf("no caller uses region %q, because it is not known here", name))
				} else if by := inherited.forbidding(to.Alias); by != nil {
					all = append(all, fmt.Sprintf("callers in region %q still cannot use region %q: a policy can only narrow the failover policy of the %s", caller.Name, name, by.Target))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
