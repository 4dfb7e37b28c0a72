package workload

import (
	"maps"
	"slices"
)

// Trust is the set of trust domains that a region accepts. It is immutable. A nil Trust has none.
type Trust struct {
	// Domains are sorted by name.
	Domains []Domain
	// Authority is the ID of the CA that signs the new certificates of this region.
	Authority string
	// Inherited are the IDs of the CAs that this region had before it lost its data. Their certificates remain valid.
	Inherited []string
}

// Domain is a trust domain. A region has two while it changes to a new one.
type Domain struct {
	Name string
	// RegionID is in hexadecimal, and empty if this region has no identity. Region is the current name.
	RegionID, Region string
	// Local is set for a domain of this region.
	Local bool
	// Sequence increases with each change of the region's roots.
	Sequence uint64
	// Roots are the root certificates in PEM format.
	Roots string
	// Tenants maps each local tenant that is linked to a tenant of that region to its name there. It is
	// nil for a local domain.
	Tenants map[string]string
}

// Tenant returns the name that a local tenant has in the domain, and false if it has no counterpart.
func (d *Domain) Tenant(local string) (string, bool) {
	if d.Local {
		return local, true
	}
	name, ok := d.Tenants[local]
	return name, ok
}

// All returns the domains.
func (t *Trust) All() []Domain {
	if t == nil {
		return nil
	}
	return t.Domains
}

// IDs returns the SPIFFE IDs of a workload in all regions in which its tenant has a counterpart.
func (t *Trust) IDs(n Name) []string {
	var ids []string
	for _, d := range t.All() {
		if tenant, ok := d.Tenant(n.Tenant); ok {
			there := n
			there.Tenant = tenant
			ids = append(ids, there.ID(d.Name))
		}
	}
	return ids
}

// SameNames reports whether two sets give all workloads the same IDs, whatever their roots are.
func (t *Trust) SameNames(o *Trust) bool {
	return slices.EqualFunc(t.All(), o.All(), func(a, b Domain) bool {
		return a.Name == b.Name && a.Region == b.Region && a.Local == b.Local && maps.Equal(a.Tenants, b.Tenants)
	})
}
