package group

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/global/transfer"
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
			return fault.New(fault.Conflict, "the namespace has data of its own: %s; delete it first", data)
		}
		if err == nil && !q.Stored {
			err = checkMovable(data, h.groupDocument(group).GetGroup(), h.name)
		}
		return err
	}
	if err := check(); err != nil {
		return err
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

// chooseSource finds the region whose data moves to the group, and adds that data to the response.
func (c *command) chooseSource(answers map[string]report, group *pb.Group) error {
	var having []string
	keyed := 0
	for id, answer := range answers {
		if len(answer.Data.Counts) > 0 {
			having = append(having, id)
		}
		if answer.HasKey && registry.HoldsKeys(group, id) {
			keyed++
		}
	}
	slices.SortFunc(having, func(a, b string) int { return strings.Compare(c.name(a), c.name(b)) })
	c.source = c.target
	if len(having) > 0 {
		c.source = having[0]
	} else if home := idText(c.home.Region); registry.HoldsKeys(group, home) {
		c.source = home
	}
	data := answers[c.source].Data
	switch {
	case len(having) > 1:
		return fault.New(fault.Conflict, "the data of only one region can move to the group, but there are %s in region %s, and %s in region %s",
			data, c.name(having[0]), answers[having[1]].Data, c.name(having[1])).WithHint("delete the data in all regions but one")
	case !slices.Contains(group.GetMembers(), c.source) || data.Encrypted && c.source == group.GetWitness():
		return fault.New(fault.Conflict, "there are %s in region %s, which is not one of the regions that would store them",
			data, c.name(c.source)).
			WithHint("add it to --regions, or delete that data")
	case keyed < 2 && data.Encrypted:
		return errNoRoot
	case keyed < 2:
		c.resp.Progress.Warnings = append(c.resp.Progress.Warnings, errNoRoot.Text())
	}
	if answers[c.source].Mirrored && c.groupDocument(c.home.Region) != nil {
		c.resp.Progress.Warnings = append(c.resp.Progress.Warnings, "the group was restored from a backup that lacks this namespace, "+
			"so its keys, secrets and logins are lost; only a later backup has them")
	}
	c.showData(data)
	return checkMovable(data, group, c.name)
}

func (c *command) showData(data transfer.Survey) {
	for _, n := range data.Counts {
		c.resp.Progress.Data = append(c.resp.Progress.Data,
			&pb.RecordCount{Tenant: c.ns.Tenant, Namespace: c.ns.Namespace, Kind: n.What, Count: n.Count})
	}
}

// planReturn checks that the group's data can move to the new home, and adds it to the response.
func (c *command) planReturn(r *replica) error {
	data, err := r.checkReturn(c.ns, c.target)
	if err != nil {
		return err
	}
	c.showData(data)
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
	for region, what := range data.DependsOn {
		if err == nil && region != home {
			err = fault.New(fault.Conflict, "%s depends on a token of region %s, and would no longer end with that token",
				what, r.host.name(region)).
				WithHint("choose that region as --home, or revoke what its API tokens have created")
		}
	}
	return data, err
}

func (r *replica) checkLeases(in registry.NamespaceKey) error {
	space, err := r.data.Open(in)
	if err != nil {
		return err
	}
	defer space.Close()
	return space.CheckLeases()
}
