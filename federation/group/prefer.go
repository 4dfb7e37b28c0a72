package group

import (
	"cmp"
	"context"
	"slices"

	"supercluster/internal/base/fault"
)

// prefer chooses the region that leads the group, and never changes the setting.
func (c *command) prefer(ctx context.Context) error {
	r, err := c.serving()
	if err != nil {
		return err
	}
	if err := cmp.Or(c.checkLeader(r.members().GetMembers(), r.members().GetWitness()), c.count()); err != nil {
		return err
	}
	all, err := r.fresh(ctx)
	if err != nil {
		return err
	}
	s := all.namespaces[c.ns]
	if s.State != stateSurviving {
		return fault.New(fault.Conflict, "namespace %q is moving to or from the group", c.ns.Namespace).
			WithHint("`supercluster federation status` shows what the change is waiting for")
	}
	if c.req.GetDryRun() {
		return nil
	}
	s = s.next(stateSurviving, c.target, c.principal)
	if err := r.update(ctx, c.ns, s, true); err != nil {
		return err
	}
	c.resp.Id = s.ID
	return waiting("region %s is becoming the leader", c.name(c.target))
}

// checkLeader fails unless the preferred region can lead a group.
func (c *command) checkLeader(members []string, witness string) error {
	if c.target == witness && c.req.GetHome() != "" || !slices.Contains(members, c.target) {
		return fault.Field("home", "region %s cannot lead the group, because it is the witness or no member", c.name(c.target)).
			WithHint("choose another region")
	}
	return nil
}
