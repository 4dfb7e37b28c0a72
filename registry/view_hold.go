package registry

import (
	"encoding/hex"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Hold returns the epoch with which this store holds a namespace, or 0. See record.Hold.
func (v *View) Hold(in NamespaceKey) uint64 {
	if v.holds == 0 {
		return 0
	}
	if c, ok := v.contents(in.Tenant, in.Namespace); ok {
		return c.hold
	}
	return 0
}

// HasHolds reports whether this store holds any namespace.
func (v *View) HasHolds() bool { return v.holds > 0 }

// HoldAt is Hold for the namespace of a key.
func (v *View) HoldAt(k record.Key) uint64 {
	if v.holds == 0 {
		return 0
	}
	in, _ := v.NamespaceNamed(k.Tenant, k.Namespace)
	return v.Hold(in)
}

// PeersWithGroup reports whether another region is a group.
func (v *View) PeersWithGroup() bool { return len(v.regions.places) < len(v.regions.all) }

// HomeNamed is RegionNamed for the home of a placement, which can also be a group.
func (v *View) HomeNamed(name string) (*RegionView, bool) {
	r, ok := v.regions.named[name]
	return r, ok
}

// Group returns the peer with an ID if it is a group.
func (v *View) Group(id [16]byte) (*RegionView, bool) {
	if r, ok := v.regions.ids[id]; ok && r.IsGroup() {
		return r, true
	}
	return nil, false
}

// CheckKeyHolders fails unless this store is a group, and some regions are members that can decrypt its secrets.
func (v *View) CheckKeyHolders(regions []string) error {
	self, _ := v.RegionAt(record.ScopeRegion)
	for _, name := range regions {
		if region, known := v.RegionNamed(name); known && !HoldsKeys(self.Region.GetGroup(), hex.EncodeToString(region.ID[:])) {
			return fault.Field("regions", "names region %q, but the namespace survives its region, and only the regions that store it "+
				"get its secrets and certificates", name).WithHint("remove that region, or use another namespace")
		}
	}
	return nil
}

// HoldsKeys reports whether a region is a member of a group, and not its witness.
func HoldsKeys(g *pb.Group, id string) bool {
	return id != g.GetWitness() && slices.Contains(g.GetMembers(), id)
}

// setHold applies the setting of a hold, and returns false for other settings. Epoch 0 removes the hold.
func (s *step) setHold(name string, epoch uint64) bool {
	tenant, namespace, ok := record.HeldNamespace(name)
	if !ok {
		return false
	}
	p := s.contents(namespaceIDs{tenant, namespace})
	s.next.holds += int(min(epoch, 1)) - int(min(p.hold, 1))
	p.hold, s.changes.Tenancy = epoch, true
	return true
}

// HasSurvival reports whether a namespace, as a server shows it, has the setting that a document asks for.
func HasSurvival(current, wanted *pb.Namespace) bool {
	survives := current.GetSurvive() == pb.Survive_SURVIVE_REGION
	switch {
	case wanted.GetSurvive() != pb.Survive_SURVIVE_REGION:
		return wanted.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED || !survives
	case len(wanted.GetRegions()) == 0:
		return survives && (wanted.GetWitness() == "" || wanted.GetWitness() == current.GetWitness())
	}
	return survives && wanted.GetWitness() == current.GetWitness() &&
		slices.Equal(slices.Sorted(slices.Values(wanted.GetRegions())), current.GetRegions())
}

// CheckSurviveNode fails unless a request may take a namespace out of its group.
func CheckSurviveNode(req *pb.SetSurvivalRequest) error {
	if req.GetAllowSurviveNode() {
		return nil
	}
	name := NamespaceOf(req.GetTenant(), req.GetNamespace()).Namespace
	return fault.New(fault.Conflict, "namespace %q has `survive: region`, and with `survive: node` only one region would keep its keys, "+
		"secrets and logins", name).WithHint("if the document is outdated, correct it; otherwise use `apply --allow-survive-node` or " +
		"`namespace federate --survive node` with the current CLI, or allow_survive_node in the API")
}

// CheckMemberChange fails unless a request may change the members of a group from those of one namespace to those of another.
func CheckMemberChange(req *pb.SetSurvivalRequest, before, after *pb.Namespace) error {
	if req.GetAllowMemberChange() {
		return nil
	}
	return fault.New(fault.Conflict, "the group has %s, and changing that to %s would affect all its namespaces",
		DescribeMembers(before), DescribeMembers(after)).WithHint("if the document is outdated, correct it; otherwise use " +
		"`apply --allow-member-change` or `namespace federate --survive region` with the current CLI, or allow_member_change in the API")
}

// DescribeMembers returns the regions and the witness of a namespace as a document has them.
func DescribeMembers(n *pb.Namespace) string {
	regions, witness := "`regions: ["+strings.Join(slices.Sorted(slices.Values(n.GetRegions())), ", ")+"]`", "`witness: "+n.GetWitness()+"`"
	switch {
	case len(n.GetRegions()) == 0:
		return witness
	case n.GetWitness() == "":
		return regions + " without a witness"
	}
	return regions + " and " + witness
}
