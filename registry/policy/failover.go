package policy

import (
	"cmp"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	minCapacity, maxCapacity = 0.001, 1e9
	maxRegionWeight          = 10_000
	maxFailoverEntries       = 64
)

// ValidCapacity reports whether a number can be the capacity of an instance.
func ValidCapacity(c float64) bool { return c >= minCapacity && c <= maxCapacity }

// NormalizeFailover checks a failover policy.
func NormalizeFailover(m *pb.FailoverPolicy) error {
	switch {
	case m.GetRollout() != nil:
		return fault.Field("failover.rollout", "is not supported for failover policies").WithHint("to shift traffic in steps, change the weights of a rule")
	case m.SpillBelow == nil && m.Capacity == nil && len(m.GetRules()) == 0:
		return fault.Field("failover", "has no settings").WithHint("set spill_below, capacity or rules")
	case m.GetSpillBelow() > 100:
		return fault.Field("failover.spill_below", "is %d, but must be a percentage from 0 to 100", m.GetSpillBelow())
	case m.Capacity != nil && !ValidCapacity(m.GetCapacity()):
		return fault.Field("failover.capacity", "is %g, but must be from 0.001 to 1,000,000,000 requests per second", m.GetCapacity())
	case len(m.GetRules()) > maxFailoverEntries:
		return fault.Field("failover.rules", "has more than %d entries", maxFailoverEntries)
	}
	return CheckFailoverRules(m, func(field, name string) (string, error) { return name, valid.Label(field, name) })
}

// Destinations returns the regions that the callers of a rule may use.
func Destinations(r *pb.FailoverRule) []string {
	if len(r.GetTo()) > 0 {
		return r.GetTo()
	}
	return slices.Sorted(maps.Keys(r.GetWeights()))
}

// CheckFailoverRules checks the rules of a policy. identify returns the same text for all names of a region.
func CheckFailoverRules(m *pb.FailoverPolicy, identify func(field, name string) (string, error)) error {
	callers := map[string]int{}
	for n, r := range m.GetRules() {
		field := valid.Indexed("failover.rules", n)
		from, fromErr := distinctRegions(field+".from", r.GetFrom(), identify)
		_, toErr := distinctRegions(field+".to", r.GetTo(), identify)
		_, weightsErr := distinctRegions(field+".weights", slices.Sorted(maps.Keys(r.GetWeights())), identify)
		if err := cmp.Or(fromErr, toErr, weightsErr, checkRegionWeights(field, r)); err != nil {
			return err
		}
		if len(from) == 0 {
			from = []string{"all other regions"}
		}
		for _, region := range from {
			if first, taken := callers[region]; taken {
				return fault.Field(field+".from", "overlaps with rules[%d]: both apply to the callers in %s", first, region)
			}
			callers[region] = n
		}
	}
	return nil
}

func distinctRegions(field string, names []string, identify func(field, name string) (string, error)) (all []string, _ error) {
	if len(names) > maxFailoverEntries {
		return nil, fault.Field(field, "has more than %d entries", maxFailoverEntries)
	}
	for _, name := range names {
		region, err := identify(field, name)
		if err != nil {
			return nil, err
		}
		if slices.Contains(all, region) {
			return nil, fault.Field(field, "names region %q twice", region)
		}
		all = append(all, region)
	}
	return all, nil
}

func checkRegionWeights(field string, r *pb.FailoverRule) error {
	to, total := Destinations(r), uint32(0)
	if len(to) == 0 {
		return fault.Field(field+".to", "is missing").WithHint("list the regions that the callers may use")
	}
	for _, name := range slices.Sorted(maps.Keys(r.GetWeights())) {
		switch weight := r.GetWeights()[name]; {
		case !slices.Contains(to, name):
			return fault.Field(field+".weights", "names region %s, which is not in `to`", valid.Quote(name))
		case weight > maxRegionWeight:
			return fault.Field(field+".weights", "gives region %s more than %d", valid.Quote(name), maxRegionWeight)
		default:
			total += weight
		}
	}
	if len(r.GetWeights()) > 0 && total == 0 {
		return fault.Field(field+".weights", "are all 0")
	}
	return nil
}
