package resources

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// with replaces the parts of an identity that a policy verifies. passed is the identity of a request
// that has just passed that policy.
func (id identity) with(level *pb.Access, passed identity) identity {
	if registry.TakesClaims(level) {
		id.claimsIn, id.claims = passed.claimsIn, passed.claims
	}
	if registry.TakesConsumers(level) {
		id.consumer, id.plan, id.consumersOf = passed.consumer, passed.plan, passed.consumersOf
	}
	return id
}

// headersBeyond returns the headers that tell of the parts of an identity that are not trusted.
func (id identity) headersBeyond(trusted identity) (all []string) {
	if id.claims != trusted.claims {
		all = append(all, registry.HeaderSubject, registry.HeaderClaims)
	}
	if id.consumer != trusted.consumer {
		all = append(all, registry.HeaderConsumer, registry.HeaderPlan)
	}
	return all
}

// countedBy returns the identity that a limit counts by. The owner of a service that a foreign
// route leads to prefers the first one that it trusts.
func countedBy(p ir.Policies, limit *pb.Limit) identity {
	counted := countedIdentity(p, limit.GetTenant())
	if !p.OfOwner(limit) {
		return counted
	}
	levels := p.AccessLevels()
	passed := make([]identity, len(levels)+1)
	for n, level := range levels {
		passed[n+1] = passed[n].after(level, n)
	}
	for n, level := range slices.Backward(levels) {
		if p.OwnerTrusts(level) {
			counted = counted.with(level, passed[n+1])
		}
	}
	return counted
}
