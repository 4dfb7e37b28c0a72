package adoption

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/state"
)

// Only a group moves a namespace to itself and back. This file rejects the changes that would bypass it.

// CheckPlacing fails if an operator may not make a region the home of the names with a prefix. home is zero for the deletion of a
// placement. name is that of the namespace, which need not be federated here.
func (a *Adopter) CheckPlacing(in Space, name, prefix string, home [16]byte) error {
	group, held, err := a.groupOf(in, name)
	switch {
	case err == nil && group != nil && group.ID == home && prefix == "" && !a.cfg.Peers.Federated(in.Tenant, in.Namespace):
		return a.checkHoldable(in)
	case err != nil, group != nil && group.ID == home && prefix == "":
		return err
	case group != nil && !a.cfg.Peers.Federated(in.Tenant, in.Namespace):
		return fault.New(fault.Conflict, "namespace %q survives the loss of its region, so its home must be the group", name).
			WithHint("use --home %s", a.cfg.Peers.Name(group.ID))
	case group != nil:
		return fault.New(fault.Conflict, "namespace %q survives the loss of its region, so all its names have the group as their home", name).
			WithHint("choose its leader with `supercluster namespace move %s --to REGION`, "+
				"or end the setting with `supercluster namespace federate %[1]s --survive node`", name)
	case held:
		return fault.New(fault.Conflict, "namespace %q is moving to or from the group, so its placements cannot change", name).
			WithHint("`supercluster federation status` shows what the change is waiting for")
	}
	return a.checkNoGroup(home)
}

// checkHoldable fails if a namespace has data that a group as its home would make unreachable.
func (a *Adopter) checkHoldable(in Space) error {
	return a.cfg.Here.Read(func(r state.Reader) error { return state.Holdable(r, in.Tenant, in.Namespace) })
}

// takesFromGroup reports whether a claim is for names that a group has not given up.
func (a *Adopter) takesFromGroup(s *space, c *claim) bool {
	home := s.Home(c.prefix).Home
	if !a.cfg.Peers.IsGroup(s.id(home)) && (home != state.AliasSelf || a.cfg.Here.Identity.Group == nil) {
		return false
	}
	theirs := s.governing(home, c.prefix)
	return theirs.home == home && (theirs.release() == nil || !hasStep(c.stored, theirs.release().GetTime()))
}

func (a *Adopter) checkNoGroup(home [16]byte) error {
	if !a.cfg.Peers.IsGroup(home) {
		return nil
	}
	return fault.New(fault.Conflict, "%s is a group, and cannot be chosen as a home", a.cfg.Peers.Name(home)).
		WithHint("to move a namespace there, run `supercluster namespace federate NAME --survive region`")
}

// groupOf returns the group that is the home of a namespace, or nil, and whether this region holds the namespace. For one that
// is not federated here, the group's own placement decides.
func (a *Adopter) groupOf(in Space, name string) (group *peering.Peer, held bool, err error) {
	home, err := a.cfg.Peers.FreshHome(in.Tenant, in.Namespace, "")
	if err == nil && home.Epoch == 0 {
		home.Region, err = a.Placements().GroupClaiming(in.Tenant, name)
	}
	if a.cfg.Peers.IsGroup(home.Region) {
		group = a.cfg.Peers.Find(home.Region)
	}
	failed := a.cfg.Here.Read(func(r state.Reader) error {
		return state.EachHold(r, func(tenant, namespace uint32, _ uint64) error {
			held = held || in == Space{tenant, namespace}
			return nil
		})
	})
	return group, held, cmp.Or(err, failed)
}

// LeftGroup returns the time of the last move of a namespace out of a group, or 0, and the region to which it led. It uses the placements
// of all regions, because that of this one does not change if it has missed both a move and the move back.
func (a *Adopter) LeftGroup(in Space) (at int64, to [16]byte, err error) {
	var all []claim
	err = a.cfg.Here.Read(func(r state.Reader) error {
		s, err := readSpace(r, in)
		if s != nil {
			all = s.claims
		}
		return err
	})
	for _, c := range all {
		for _, step := range c.stored.GetSteps() {
			if c.prefix == "" && a.cfg.Peers.IsGroup(regionID(step.GetFrom())) && step.GetTime() > at {
				at, to = step.GetTime(), regionID(step.GetHome())
			}
		}
	}
	return at, to, err
}

// checkMover fails for a move to or from a group that the group has not asked for.
func (a *Adopter) checkMover(caller [16]byte, call *pb.MoveCall) error {
	for _, id := range [][16]byte{regionID(call.GetFrom()), regionID(call.GetTo())} {
		if id != caller && a.cfg.Peers.IsGroup(id) {
			return fault.New(fault.Conflict, "only %s itself can move a namespace to or from it", a.cfg.Peers.Name(id)).
				WithHint("use `supercluster namespace federate NAME --survive`")
		}
	}
	return nil
}

// CheckLeaving fails if a region is a group that stores a namespace of a tenant, or a member of one. Tenant 0 stands for all.
func (a *Adopter) CheckLeaving(region [16]byte, tenant uint32) error {
	groups := map[[16]byte]*pb.Group{a.cfg.Here.Identity.RegionID: a.cfg.Peers.OwnGroup()}
	peers, _ := a.cfg.Peers.List()
	for _, p := range peers {
		groups[p.ID] = p.Doc.GetGroup()
	}
	for id, group := range groups {
		member := slices.Contains(peering.HostsOf(group), hex.EncodeToString(region[:]))
		if !member && (id != region || group == nil) {
			continue
		}
		const hint = "first move each surviving namespace back with `supercluster namespace federate NAME --survive node`"
		switch stored, err := a.storedIn(id, tenant); {
		case err != nil:
			return err
		case stored != "" && member:
			return a.errMember(group, region, stored)
		case stored != "":
			return fault.New(fault.Conflict, "%s is the group that stores namespace %s", a.cfg.Peers.Name(region), stored).WithHint(hint)
		}
	}
	return nil
}

// errMember says how to take a region out of the group that stores a namespace, which is given as tenant/namespace.
func (a *Adopter) errMember(group *pb.Group, region [16]byte, stored string) error {
	leaving, name := hex.EncodeToString(region[:]), a.cfg.Peers.Name(region)
	if slices.Contains(group.GetLeaving(), leaving) {
		return fault.New(fault.Conflict, "region %s is still leaving the group that stores namespace %s", name, stored).
			WithHint("`supercluster federation status` in a member shows what the change is waiting for")
	}
	var regions []string
	witness, runIn := "", ""
	for _, id := range group.GetMembers() {
		member := "NEW"
		if id != leaving {
			other, _ := peering.ParseID(id)
			member = a.cfg.Peers.Name(other)
			runIn = min(cmp.Or(runIn, member), member)
		}
		if id == group.GetWitness() {
			witness = " --witness " + member
		} else {
			regions = append(regions, member)
		}
	}
	slices.Sort(regions)
	tenant, namespace, _ := strings.Cut(stored, "/")
	return fault.New(fault.Conflict, "region %s is a member of the group that stores namespace %s", name, stored).
		WithHint("first replace it: in %s or another member that stays, run `supercluster namespace federate %s --tenant %s --survive region "+
			"--regions %s%s`, where NEW is another region of the tenant", runIn, namespace, tenant, strings.Join(regions, ","), witness)
}

// CheckLinking fails if a tenant has a surviving namespace, and a region has never been its member.
func (a *Adopter) CheckLinking(region [16]byte, tenant uint32, name string) error {
	if a.cfg.Peers.IsGroup(region) || slices.ContainsFunc(a.cfg.Peers.SharedTenants(), func(t *pb.SharedTenant) bool {
		_, listed := t.GetMembers()[hex.EncodeToString(region[:])]
		return listed && t.GetName() == name
	}) {
		return nil
	}
	peers, _ := a.cfg.Peers.List()
	for _, p := range peers {
		if p.Doc.GetGroup() == nil {
			continue
		}
		if stored, err := a.storedIn(p.ID, tenant); err != nil || stored != "" {
			return cmp.Or(err, error(fault.New(fault.Conflict, "namespace %s survives the loss of its region, so only members can share its tenant",
				stored).WithHint("admit the region with `supercluster federation invite`")))
		}
	}
	return nil
}

// storedIn names a namespace that a group stores or is about to, or returns "". A hold counts only while the group is heard,
// because removing a dead group is what ends its holds.
func (a *Adopter) storedIn(group [16]byte, tenant uint32) (name string, err error) {
	heard := group != a.cfg.Here.Identity.RegionID && a.silence(group) < silence
	err = a.eachSpace(func(s *space) error {
		if name != "" || tenant != 0 && s.Space.Tenant != tenant {
			return nil
		}
		stored := s.id(s.Home("").Home) == group
		err := state.EachHold(s.rows, func(tenant, namespace uint32, epoch uint64) error {
			stored = stored || heard && epoch != RetirementHold && s.Space == Space{tenant, namespace}
			return nil
		})
		if err != nil || !stored {
			return err
		}
		tenants, err := tenantNames(s.rows)
		name = tenants[s.Space.Tenant] + "/" + s.FederatedNamespace.Namespace
		return err
	})
	return name, err
}
