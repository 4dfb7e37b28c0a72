package group

import (
	"slices"
	"strings"

	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
)

// member returns the ID of a region that shares the tenant.
func (c *command) member(field, name string) (string, error) {
	id, ok := peering.ParseID(name)
	if region, named := c.cfg.Views.View().RegionNamed(name); named {
		id, ok = region.ID, true
	}
	switch {
	case name == c.name(c.self) || idText(id) == c.self:
		return c.self, nil
	case !ok || !slices.Contains(membersOf(c.cfg.Federation, c.space.Tenant), id):
		return "", fault.Field(field, "region %q does not share tenant %q with this region", name, c.ns.Tenant).
			WithHint("run `supercluster federation invite` here and `supercluster federation join` there")
	}
	return idText(id), nil
}

// wanted returns the sorted members of the group that the request asks for.
func (c *command) wanted() (members []string, witness string, err error) {
	if existing := c.chosen().GetGroup(); existing != nil && len(c.req.GetRegions()) == 0 {
		members, witness = slices.Clone(existing.GetMembers()), existing.GetWitness()
	} else if len(c.req.GetRegions()) == 0 {
		members = []string{c.self}
		for _, id := range membersOf(c.cfg.Federation, c.space.Tenant) {
			members = append(members, idText(id))
		}
	}
	for _, name := range c.req.GetRegions() {
		id, err := c.member("regions", name)
		if err != nil {
			return nil, "", err
		}
		members = append(members, id)
	}
	if name := c.req.GetWitness(); name != "" {
		if witness, err = c.member("witness", name); err != nil {
			return nil, "", err
		}
		if len(c.req.GetRegions()) > 0 && slices.Contains(members, witness) {
			return nil, "", fault.Field("witness", "region %q is also one of the regions", name)
		}
		members = append(members, witness)
	}
	slices.Sort(members)
	return slices.Compact(members), witness, nil
}

func (c *command) checkSize(members []string) error {
	switch {
	case len(members) < minRegions:
		return fault.Field("regions", "surviving the loss of a region takes %d regions, and there are only %s", minRegions, c.names(members)).
			WithHint("add a small third region to the tenant, and name it with --witness")
	case len(members) > maxRegions:
		return fault.Field("regions", "a group can have at most %d regions", maxRegions).WithHint("choose some with --regions")
	case !slices.Contains(members, c.self):
		return fault.Field("regions", "do not include this region").WithHint("run the command in one of the regions %s", c.names(members))
	}
	return nil
}

func (c *command) checkMembers(members []string, witness string) error {
	if err := c.checkSize(members); err != nil {
		return err
	}
	if existing := c.chosen(); existing != nil && !sameMembers(existing.GetGroup(), members, witness) && c.inUse(existing) {
		return fault.New(fault.Conflict, "this region hosts the group of the regions %s, and all its surviving namespaces share that group",
			c.names(existing.GetGroup().GetMembers())).WithHint(hintShared)
	}
	return c.checkLeader(members, witness)
}

func (h *Host) names(ids []string) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = h.name(id)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// checkHost fails if a region's report shows that it cannot host the group.
func (c *command) checkHost(answer report, name string) error {
	switch {
	case len(answer.Refusing) > 0:
		return fault.New(fault.Conflict, "region %s has not agreed to host the group", name).
			WithHint("set federation.host-group: true on its servers %s, and restart them", strings.Join(answer.Refusing, ", "))
	case answer.Hosts != "" && answer.Hosts != c.chosen().GetId():
		return fault.New(fault.Conflict, "region %s hosts another group, and a region can host only one", name)
	}
	return nil
}
