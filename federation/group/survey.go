package group

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// This file decides whether the data of a namespace can move.

// survey describes what this region has of a namespace, apart from a mirror. It fails while there are leases.
func (h *Host) survey(in registry.NamespaceKey) (data transfer.Survey, mirrored bool, err error) {
	hold, _ := h.holdIn(in, 0)
	if mirrored, err = h.hasMirror(hold); err == nil && !mirrored {
		data, err = surveyOf(h.cfg.Data, in)
	}
	return data, mirrored, err
}

// hasLeftGroup reports whether a region has become the home of a namespace after an epoch.
func (h *Host) hasLeftGroup(in registry.NamespaceKey, epoch uint64) bool {
	at, inGroup := h.holdIn(in, 0)
	home, err := h.cfg.Federation.Homes().FreshHome(at.Tenant, at.Namespace, "")
	return err == nil && home.Known && !inGroup && home.Epoch > epoch
}

// hasData reports whether this region is the home of a namespace, and has more than a mirror of it.
func (h *Host) hasData(in registry.NamespaceKey) (bool, error) {
	at, _ := h.holdIn(in, 0)
	mirrored, err := h.hasMirror(at)
	return err == nil && !mirrored && h.cfg.Federation.Homes().Home(at.Tenant, at.Namespace, "").Here, err
}

func surveyOf(store transfer.Store, in registry.NamespaceKey) (transfer.Survey, error) {
	space, err := store.Open(in)
	if err != nil {
		return transfer.Survey{}, err
	}
	defer space.Close()
	if err := space.CheckLeases(); err != nil {
		return transfer.Survey{}, err
	}
	return space.Survey()
}

// checkRuns fails while a retirement of this region may withdraw copies, which a group would take for data of their region.
func (h *Host) checkRuns(in registry.NamespaceKey) error {
	space, err := h.cfg.Data.Open(in)
	if err != nil {
		return err
	}
	defer space.Close()
	return space.CheckRuns()
}

// holdData holds a namespace for a group, unless that would make data of this region unreachable.
func (h *Host) holdData(ctx context.Context, group [16]byte, in registry.NamespaceKey, q question) error {
	hold, inGroup := h.holdIn(in, q.Epoch)
	held, err := holdOf(h.cfg.Region, hold.Tenant, hold.Namespace)
	if err != nil || q.Stored && held >= q.Epoch {
		return err
	}
	check := func() error {
		data, _, err := h.survey(in)
		if err == nil && len(data.Counts) > 0 && !(q.Stored && inGroup) && !(q.Source && !q.Stored) {
			remedy := "delete it first"
			if !q.Stored {
				remedy = "it was written after the checks, so repeat the command"
			}
			return fault.New(fault.Conflict, "the namespace has data of its own: %s; %s", data, remedy)
		}
		if err == nil && !q.Stored {
			err = cmp.Or(h.checkRuns(in), checkMovable(data, h.groupDocument(group).GetGroup(), h.name))
		}
		return err
	}
	if err := check(); err != nil {
		return err
	}
	if q.Stored && held <= unreviewedHold {
		return h.holdStored(ctx, group, in, hold, check)
	}
	if err := h.holdFor(ctx, group, hold); err != nil || held != 0 {
		return err
	}
	return check() // of the writes just before the hold
}

// checkMovable rejects data that would lose a protection or a reader in a group.
func checkMovable(data transfer.Survey, group *pb.Group, name func(id string) string) error {
	if data.LocalTokens {
		return fault.New(fault.Conflict, "the Consul setting EnforceLocalTokens is on, but tokens would be valid in all regions of the group")
	}
	for id, what := range data.SentTo {
		if !registry.HoldsKeys(group, id) {
			return fault.New(fault.Conflict, "%s names region %s, but only the regions that store the namespace would get it; "+
				"remove that region from it, or add it to --regions", what, name(id))
		}
	}
	return nil
}

// chooseSource finds the regions whose data moves to the group, and adds that data to the response. The one with the most records is
// copied first, because requests wait while those of the others are added.
func (c *command) chooseSource(answers map[string]report, group *pb.Group) error {
	var having []string
	keyed, sizes := 0, map[string]uint64{}
	for id, answer := range answers {
		for _, n := range answer.Data.Counts {
			sizes[id] += n.Count
		}
		if sizes[id] > 0 {
			having = append(having, id)
		}
		if answer.HasKey && registry.HoldsKeys(group, id) {
			keyed++
		}
	}
	slices.SortFunc(having, func(a, b string) int {
		return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(c.name(a), c.name(b)))
	})
	c.source = c.target
	if len(having) > 0 {
		c.source, c.others = having[0], having[1:]
	} else if home := idText(c.home.Region); registry.HoldsKeys(group, home) {
		c.source = home
	}
	for _, id := range append([]string{c.source}, c.others...) {
		data := answers[id].Data
		switch {
		case !slices.Contains(group.GetMembers(), id) || data.Encrypted && id == group.GetWitness():
			return fault.New(fault.Conflict, "there are %s in region %s, which is not one of the regions that would store them", data, c.name(id)).
				WithHint("add it to --regions, or delete that data")
		case keyed < 2 && data.Encrypted:
			return errNoRoot
		}
		if err := checkMovable(data, group, c.name); err != nil {
			return err
		}
		c.showData(data)
	}
	p := c.resp.GetProgress()
	if keyed < 2 {
		p.Warnings = append(p.Warnings, errNoRoot.Text())
	}
	if len(c.others) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("the data of %s is merged, so the policies and tokens of each will apply to all of it; "+
			"the change compares the names first, and stops if they conflict", c.names(having)))
	}
	lacksRoot := func(id string) bool { return !answers[id].Data.EtcdRoot }
	if withRoot := slices.DeleteFunc(slices.Clone(having), lacksRoot); len(withRoot) > 1 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("only the etcd user root of region %s is kept, with its password", c.name(withRoot[0])))
	}
	if answers[c.source].Mirrored && c.groupDocument(c.home.Region) != nil {
		p.Warnings = append(p.Warnings, "the group was restored from a backup that lacks this namespace, "+
			"so its keys, secrets and logins are lost; "+c.whereLostDataIs())
	}
	return nil
}

func (c *command) showData(data transfer.Survey) {
	p := c.resp.GetProgress()
	for _, n := range data.Counts {
		at := slices.IndexFunc(p.GetData(), func(shown *pb.RecordCount) bool { return shown.GetKind() == n.What })
		if at < 0 {
			at, p.Data = len(p.GetData()), append(p.Data, &pb.RecordCount{Tenant: c.ns.Tenant, Namespace: c.ns.Namespace, Kind: n.What})
		}
		p.Data[at].Count += n.Count
	}
}

// planReturn checks that the group's data can move to the new home, and adds it to the response.
func (c *command) planReturn(r *replica) error {
	data, err := r.checkReturn(c.ns, c.target)
	if err != nil {
		return err
	}
	c.showData(data)
	if c.cfg.Region.Status().FeatureLevel >= record.LevelSafeDefaults {
		c.resp.Progress.Warnings = append(c.resp.Progress.Warnings, fmt.Sprintf("regions other than %s reject requests for the keys, "+
			"secrets and logins of the namespace, until you run `supercluster namespace release` there", c.name(c.target)))
	}
	for _, n := range data.Counts {
		if n.What == record.KindCertificate.Row().Plural || n.What == record.KindSecret.Row().Plural {
			c.resp.Progress.Warnings = append(c.resp.Progress.Warnings,
				fmt.Sprintf("regions other than %s lose the %s that do not name them in `regions`", c.name(c.target), n.What))
		}
	}
	return nil
}

// checkReturn describes the group's data, and fails if a region cannot take it.
func (r *replica) checkReturn(in registry.NamespaceKey, home string) (transfer.Survey, error) {
	data, err := surveyOf(r.data, in)
	g := r.members()
	if err == nil && len(data.Counts) > 0 && (!slices.Contains(g.GetMembers(), home) || data.Encrypted && home == g.GetWitness()) {
		err = fault.New(fault.Conflict, "the namespace has %s, which can return only to one of the regions that store them", data).
			WithHint("choose another --home, or delete that data")
	}
	if err == nil {
		err = r.checkDependents(in, data.Dependents, home)
	}
	return data, err
}

// checkDependents fails if tokens or database leases would no longer end with their parents in a home.
func (r *replica) checkDependents(in registry.NamespaceKey, all []transfer.Dependent, home string) error {
	counts, example := map[string]int{}, ""
	for _, d := range all {
		if region := r.regionOfParent(in, d, home); region != "" {
			counts[r.host.name(region)]++
			example = cmp.Or(example, d.What)
		}
	}
	var parts []string
	for _, region := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d on tokens of region %s", counts[region], region))
	}
	if len(parts) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "Vault tokens or database leases depend on API tokens of other regions, and would no longer end with "+
		"them: %s, such as %s", strings.Join(parts, ", "), example).
		WithHint("choose that region as --home, or revoke what its API tokens have created")
}

// regionOfParent returns the region that can end the parent of a dependent, or "" if that is the home, or if none can any more.
func (r *replica) regionOfParent(in registry.NamespaceKey, d transfer.Dependent, home string) string {
	v := r.host.cfg.Views.View()
	removed := func(region string) bool {
		_, known := r.views.View().RegionNamed(region)
		_, peer := v.RegionNamed(region)
		return !known && !peer && region != r.host.self
	}
	tenant, _ := v.Policy().TenantID(in.Tenant)
	adopter := v.Policy().AdopterOf(tenant, d.Shared)
	switch {
	case d.Region == home:
		return ""
	case adopter == home && (d.Shared.GetAccessor() == d.Parent || removed(d.Region)):
		return ""
	case adopter != "" && adopter != home:
		return adopter
	case d.Shared == nil && removed(d.Region):
		return ""
	}
	return d.Region // the group soon ends the dependents of a shared token that has ended with its region
}

func (r *replica) checkLeases(in registry.NamespaceKey) error {
	space, err := r.data.Open(in)
	if err != nil {
		return err
	}
	defer space.Close()
	return space.CheckLeases()
}
