package core

import (
	"math"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Visitor describes a client that has failed over from another region.
type Visitor struct {
	// Region is the name of that region, or empty if it is not known.
	Region string
	// Secrets is set if the call is about secrets or certificates that a group stores for both regions.
	Secrets bool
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

// SeenLongAgo is the seen revision of a request ID that can have any age. A region accepts it only if it
// knows the ID, or has forgotten none. In contrast, 0 means that the ID is new.
const SeenLongAgo = 1

// seenInHome translates a seen revision of this region into one of a home.
func seenInHome(homes Homes, home [16]byte, seen uint64) uint64 {
	if seen != SeenLongAgo && homes.Seen(home, math.MaxUint64) == 0 {
		return 0 // a node that has just started can translate nothing, and must not reject every new write
	}
	return max(homes.Seen(home, seen), SeenLongAgo)
}
