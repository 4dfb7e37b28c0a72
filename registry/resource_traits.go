package registry

import (
	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// ResourceTraits describes how the resource API treats a kind.
type ResourceTraits struct {
	// InTenant and InNamespace report what the resources belong to.
	InTenant, InNamespace bool
	// RegionWide is true if the tenant can be access.AllTenants.
	RegionWide bool
	// ConditionalPut and ConditionalDelete are true if the write supports an expected revision.
	ConditionalPut, ConditionalDelete bool
}

// TraitsOf returns the traits of a kind that the resource API supports.
func TraitsOf(k record.Kind) ResourceTraits {
	in, apart := RefTo(k, "", "", ""), KindOf(k).Resource.apart
	return ResourceTraits{
		InTenant: in.Tenant != "", InNamespace: in.Namespace != "", RegionWide: rbac.Holds(record.Key{Kind: k}),
		ConditionalPut: apart == nil || apart.all == "", ConditionalDelete: apart == nil,
	}
}
