package plan

import (
	"slices"

	"supercluster/registry"
)

// Abandoned reports whether DNS and the Consul API withhold a service in a region from callers that name the region. They
// do if it is lost, and the callers can use a healthy instance in a region whose health is current. reach may be nil.
func Abandoned(v *registry.View, reach *Reach, k registry.ServiceKey, region *registry.RegionView) bool {
	if !reach.Of(region.ID).Lost {
		return false
	}
	p, _ := For(v, reach, Client{}, Query{Service: k, Portless: true})
	return !p.LastKnown() && slices.ContainsFunc(p.Regions, func(r Region) bool { return r.Serving > 0 && !reach.Demoted(r.Reach.ID) })
}
