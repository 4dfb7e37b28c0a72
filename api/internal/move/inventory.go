package move

import (
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/federation/adoption"
	"supercluster/federation/readiness"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// inventory is the adoption.Inventory of one call.
type inventory struct {
	view       *registry.View
	engines    *vaultengines.Engines
	caller     *access.Principal
	dependents []*pb.RecordCount
	// movesData is set if the state of the compatible APIs moves too.
	movesData bool
}

func newInventory(v *registry.View, engines *vaultengines.Engines, caller *access.Principal, movesData bool) *inventory {
	dependents := readiness.Dependents(v, func(ref registry.Ref) bool { return caller.Allows(core.ListOne(ref)) })
	return &inventory{v, engines, caller, dependents, movesData}
}

func (i *inventory) Dependents() []*pb.RecordCount { return i.dependents }

func (i *inventory) MayName(n *pb.RecordCount) bool {
	if n.GetKind() == adoption.KindMeshClient {
		return i.caller.Allows(core.On(access.VerbList, access.KindProxy, n.GetTenant(), n.GetNamespace(), ""))
	}
	kind := record.KindNamed(n.GetKind())
	return readiness.HasNames(kind) && i.caller.Allows(core.On(access.VerbList, kind, n.GetTenant(), n.GetNamespace(), ""))
}
