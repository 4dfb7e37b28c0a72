package move

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// hideAccessNames removes the names of the shared records that the caller may not list.
func hideAccessNames(caller *access.Principal, p *pb.MoveProgress) {
	for _, n := range slices.Concat(p.GetAccess(), p.GetAccessLeft()) {
		list := access.Request{Verb: access.VerbList, Kind: record.KindNamed(n.GetKind()), Tenant: n.GetTenant(), Match: access.MatchPrefix}
		if !caller.Allows(list) {
			n.Names = nil
		}
	}
}
