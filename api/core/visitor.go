package core

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Visitor describes a client that has failed over from another region.
type Visitor struct {
	// Region is the name of that region, or empty if it is not known.
	Region string
}

// FederatedScope returns the namespaces of a unary request if it is only about kinds of records that
// regions exchange. Otherwise it returns nil.
func FederatedScope(request any) (all []registry.NamespaceKey) {
	p, ok := placedOf(request)
	if check, is := request.(*pb.CheckResourcesRequest); is {
		p, ok = placedDocuments(check.GetDocuments(), nil)
	}
	if !ok || p.fenced() {
		return nil
	}
	for _, x := range p.items {
		if !hasHome(x.Kind) {
			return nil
		}
		all = append(all, registry.NamespaceOf(x.Tenant, x.Namespace))
	}
	return append(all, registry.NamespaceOf(*p.tenant, *p.namespace))
}
