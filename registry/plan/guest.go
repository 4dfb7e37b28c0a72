package plan

import (
	"slices"

	"supercluster/region/record"
	"supercluster/registry"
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
	if b.service.Key.Name == registry.AuthService { // its callers name tenants, which can differ between regions
		return all[at : at+1]
	}
	if own := all[at]; at > 0 && !reach.Demoted(own.reach.ID) {
		copy(all[1:], all[:at])
		all[0] = own
	}
	return all
}
