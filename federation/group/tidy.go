package group

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/region/roster"
)

// retireAfter is how long a group must have been passed over before a region removes it. A hold for it has ended by then.
const retireAfter = 30 * time.Second

// tidy releases the holds that no group needs, and removes unused groups and the replicas of former servers. It runs on the
// leader of the region.
func (h *Host) tidy(ctx context.Context) {
	passedOver, unneeded := map[string]time.Time{}, map[record.Hold]time.Time{}
	for lifecycle.Sleep(ctx, reviewEvery) {
		err := errors.Join(h.followReturns(ctx), h.releaseHolds(ctx, unneeded), h.followMoved(ctx),
			h.removeUnused(ctx, passedOver), h.removeFormerServers(ctx))
		if err != nil {
			h.cfg.Log.Debug("cannot tidy up after a group; retrying", "error", err)
		}
	}
}

// resendWithin is how long the new home of a namespace may take to send its certificates, which a mirror serves until then.
const resendWithin = 3 * time.Second

// releaseHolds is given the times since which the holds of mirrors have not been needed.
func (h *Host) releaseHolds(ctx context.Context, unneeded map[record.Hold]time.Time) error {
	holds, err := holdsIn(h.cfg.Region)
	holds = slices.DeleteFunc(holds, func(hold record.Hold) bool { return hold.Epoch == adoption.RetirementHold })
	maps.DeleteFunc(unneeded, func(hold record.Hold, _ time.Time) bool { return !slices.Contains(holds, hold) })
	if err != nil || len(holds) == 0 || h.fence().Fence != record.FenceNone {
		return err
	}
	for _, hold := range holds {
		err = errors.Join(err, h.release(ctx, hold, unneeded))
	}
	return err
}

func (h *Host) release(ctx context.Context, hold record.Hold, unneeded map[record.Hold]time.Time) error {
	groups, err := h.askGroups(ctx, hold)
	if err != nil {
		return err
	}
	mirrored, err := h.hasMirror(hold)
	if err != nil {
		return err
	}
	ns, _ := h.cfg.Views.View().NamespaceNamed(hold.Tenant, hold.Namespace)
	if !mirrored && !groups.Needed {
		if mirrored, err = h.supersede(ctx, ns, hold, groups); err != nil {
			return err
		}
	}
	if mirrored { // a leader of an earlier release does not name the region
		groups.MovedTo = cmp.Or(groups.MovedTo, idText(h.cfg.Federation.Homes().Home(hold.Tenant, hold.Namespace, "").Region))
	}
	if !groups.Needed && groups.MovedTo != "" {
		if err := h.noteMoved(ctx, hold, groups.MovedTo); err != nil {
			return err
		}
	}
	if mirrored && (!groups.Needed || h.chosen() == nil) {
		if unneeded[hold].IsZero() {
			unneeded[hold] = time.Now()
		}
		if h.expectsCertificates(ns) && time.Since(unneeded[hold]) < resendWithin {
			return nil
		}
		err = h.dropMirror(ctx, ns, hold)
	}
	if err != nil || groups.Needed {
		return err
	}
	if err := h.settle(ctx, hold, groups); err != nil {
		return err
	}
	return overtake(ctx, h.cfg.Region, hold, groups.Revision, "federation")
}

// askGroups reports a held namespace as needed if a group is its home, or says that it is about to be. Otherwise the report has the
// highest revision of the groups of which this region is a member, and the region that has got the data back, if any.
func (h *Host) askGroups(ctx context.Context, hold record.Hold) (all report, _ error) {
	f := h.cfg.Federation
	ns, ok := h.cfg.Views.View().NamespaceNamed(hold.Tenant, hold.Namespace)
	home, err := f.Homes().FreshHome(hold.Tenant, hold.Namespace, "")
	if !ok || err != nil || !home.Known || h.groupDocument(home.Region) != nil {
		return report{Needed: true}, err
	}
	if all.left, _, err = f.Adopter().LeftGroup(adoption.Space{Tenant: hold.Tenant, Namespace: hold.Namespace}); err != nil {
		return report{Needed: true}, err
	}
	peers, _ := f.Homes().List()
	for _, p := range peers {
		if p.Doc.GetGroup() == nil || !f.SharedWith(p.ID, hold.Tenant) {
			continue
		}
		answer, err := ask(ctx, f, p.ID, hold.Tenant, question{Namespace: ns.Namespace})
		if err != nil || answer.Needed {
			return report{Needed: true}, err
		}
		if slices.Contains(p.Doc.GetGroup().GetMembers(), h.self) {
			all.Revision = max(all.Revision, answer.Revision)
		}
		if all.MovedTo == "" || answer.Return > all.Return {
			all.MovedTo, all.Return = answer.MovedTo, answer.Return
		}
	}
	return all, nil
}

// groupDocument returns the document of a peer if it is a group, and otherwise nil.
func (h *Host) groupDocument(id [16]byte) *pb.Region {
	if p := h.cfg.Federation.Homes().Find(id); p != nil && p.Doc.GetGroup() != nil {
		return p.Doc
	}
	return nil
}

func (h *Host) removeUnused(ctx context.Context, since map[string]time.Time) error {
	all := h.groups()
	if len(all) < 2 {
		clear(since)
		return nil
	}
	chosen := h.chosen().GetId()
	for _, doc := range all {
		switch id := doc.GetId(); {
		case id == chosen || since[id].IsZero() || h.inUse(doc):
			since[id] = time.Now()
		case time.Since(since[id]) > retireAfter:
			return h.cfg.Federation.Admin().RemovePeer(ctx, id, writer("federation"))
		}
	}
	return nil
}

// removeFormerServers removes the replicas whose servers have left this region.
func (h *Host) removeFormerServers(ctx context.Context) error {
	r := h.replica.Load()
	if r == nil || r.api.Load() == nil {
		return nil
	}
	servers := h.cfg.Region.Nodes()
	for _, member := range r.store.Nodes() {
		node, zone := roster.SplitZone(member.Name)
		listed := slices.ContainsFunc(servers, func(s regioninfo.NodeStatus) bool { return s.Name == node })
		if zone == h.self && !listed && !member.Alive && member.Role != roster.Leaving {
			return r.store.Members().Remove(ctx, "region "+h.name(h.self), member.Name)
		}
	}
	return nil
}
