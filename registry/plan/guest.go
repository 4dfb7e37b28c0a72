package plan

import (
	"slices"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// locate finds the client's region, and returns the regions of the service in the client's order.
func (b *builder) locate(v *registry.View, reach *Reach) []share {
	all, at := regions(v, b.service, reach), 0
	if !b.Query.Guest {
		b.own = record.ScopeRegion
	} else if r, ok := v.RegionNamed(b.Query.Origin); ok {
		b.own, b.client.Region = r.Alias, r.Name
		at = max(0, slices.IndexFunc(all, func(s share) bool { return s.scope == r.Alias }))
	}
	if b.service.Key.Name == policy.AuthService { // its callers name tenants, which can differ between regions
		return all[at : at+1]
	}
	if own := all[at]; at > 0 && !reach.Demoted(own.reach.ID) {
		copy(all[1:], all[:at])
		all[0] = own
	}
	return all
}

// byCapacity divides the requests of a guest in proportion to the capacity of the regions. Nobody counts these requests,
// so any other split could overload one region while another has room.
func byCapacity(all []candidate) {
	total := 0.0
	for _, c := range all {
		total += c.Capacity * (1 - c.Drained)
	}
	for n := 0; total > 0 && n < len(all); n++ {
		c := all[n]
		c.Share, c.Why = c.Capacity*(1-c.Drained)/total, "the load of a guest proxy is unknown, so its shares follow capacity"
	}
}
