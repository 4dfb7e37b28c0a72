package group

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// When a namespace leaves the group, one region gets its data. The others go on rejecting requests for it, because their clients
// would take an empty store for a deletion, and could acquire locks that are held. Each tells the region with the data, which then
// serves the clients that fail over to it.

// refuseMoved returns the error for a request about data that has moved to the region with an ID.
func (h *Host) refuseMoved(ns registry.NamespaceKey, to string) error {
	self := h.name(h.self)
	return failover.Refuse(self, "the data of namespace %q has moved to region %s; send the request there, or begin an empty store in "+
		"region %s with `supercluster namespace release %[1]s --tenant %[4]s`", ns.Namespace, h.name(to), self, ns.Tenant)
}

// noteMoved records the ID of the region that has the data of a held namespace. It must precede the release of the hold.
func (h *Host) noteMoved(ctx context.Context, hold record.Hold, to string) error {
	if h.cfg.Region.Status().FeatureLevel < record.LevelSafeDefaults { // older servers would serve the namespace anyway
		return nil
	}
	old := h.cfg.Views.View().Moved(hold.Tenant, hold.Namespace)
	m := registry.Moved{Tenant: hold.Tenant, Namespace: hold.Namespace, Revision: old.Revision}
	if to != h.self {
		m.To = to
	}
	if old.To == m.To && !old.Released && !old.Told && len(old.Followers) == 0 {
		return nil
	}
	return h.storeMoved(ctx, m, "federation")
}

// storeMoved replaces a setting unless it has changed since it was read, and waits for the view. It deletes one that says nothing.
func (h *Host) storeMoved(ctx context.Context, m registry.Moved, actor string) error {
	value, err := json.Marshal(m)
	if err != nil {
		return err
	}
	op := record.TxnOp{Type: record.TxnPut, Key: m.Key(), Value: value}
	if m.To == "" && len(m.Followers) == 0 {
		op = record.TxnOp{Type: record.TxnDelete, Key: m.Key()}
	}
	unchanged := record.Compare{Key: m.Key(), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: m.Revision}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer(actor), Compare: []record.Compare{unchanged}, Then: []record.TxnOp{op}}
	result, err := h.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if err != nil {
		return err
	}
	if !result.Txn.Succeeded {
		return errChanged
	}
	return h.cfg.Views.Wait(ctx, record.Positions{System: result.Revision})
}

// followMoved keeps the settings current. It runs on the leader of the region.
func (h *Host) followMoved(ctx context.Context) (err error) {
	for _, m := range h.cfg.Views.View().AllMoved() {
		err = errors.Join(err, h.follow(ctx, m))
	}
	return err
}

func (h *Host) follow(ctx context.Context, m registry.Moved) error {
	view, homes := h.cfg.Views.View(), h.cfg.Federation.Homes()
	ns, exists := view.NamespaceNamed(m.Tenant, m.Namespace)
	next := registry.Moved{Tenant: m.Tenant, Namespace: m.Namespace, Revision: m.Revision}
	switch {
	case !exists:
	case m.To == "" || view.Hold(ns) != 0:
		return nil
	case homes.Find(idOf(m.To)) == nil && !m.Released: // it has retired or was removed, so the data is in the next home, or lost
		home := homes.Home(m.Tenant, m.Namespace, "")
		if !home.Here && homes.Find(home.Region) == nil || h.groupDocument(home.Region) != nil || h.fence().Fence != record.FenceNone {
			return nil
		}
		if !home.Here {
			next.To = idText(home.Region)
		}
	case homes.Find(idOf(m.To)) == nil:
	case m.Told && !m.Released:
		return nil
	default:
		q := question{Tenant: ns.Tenant, Namespace: ns.Namespace, Follows: new(!m.Released)}
		if _, err := ask(ctx, h.cfg.Federation, idOf(m.To), m.Tenant, q); err != nil {
			return err
		}
		if !m.Released {
			next.To, next.Told = m.To, true
		}
	}
	return h.storeMoved(ctx, next, "federation")
}

// noteFollower records whether another region rejects a namespace in favor of this one.
func (h *Host) noteFollower(ctx context.Context, from [16]byte, ns registry.NamespaceKey, follows bool) error {
	view, id := h.cfg.Views.View(), idText(from)
	tenant, namespace, exists := view.NamespaceIDs(ns.Tenant, ns.Namespace)
	m := view.Moved(tenant, namespace)
	switch {
	case view.Hold(ns) != 0:
		return waiting("region %s is still taking the namespace back", h.name(h.self))
	case !exists || m.To != "" || follows == slices.Contains(m.Followers, id):
		return nil
	case h.cfg.Region.Status().FeatureLevel < record.LevelSafeDefaults:
		return waiting("region %s has not finished its upgrade", h.name(h.self))
	}
	m.Followers = without(m.Followers, []string{id})
	if follows {
		m.Followers = append(m.Followers, id)
	}
	return h.storeMoved(ctx, m, "region "+h.name(id))
}

// Release lets this region begin an empty store for a namespace whose data has moved to another.
func (h *Host) Release(ctx context.Context, req *pb.ReleaseNamespaceRequest, principal string) (*pb.ReleaseNamespaceResponse, error) {
	ns, resp := registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), &pb.ReleaseNamespaceResponse{}
	err := core.WhileMoving(ctx, func() error {
		at, err := h.cfg.Region.Linearize(ctx)
		if err == nil {
			err = h.cfg.Views.Wait(ctx, at)
		}
		if err != nil {
			return err
		}
		view := h.cfg.Views.View()
		hold, inGroup := h.holdIn(ns, 0)
		switch _, serving := h.ServerFor(ns); {
		case inGroup && !errors.Is(serving, record.ErrHeld) && !failover.Refused(serving):
			return fault.New(fault.Conflict, "namespace %q survives the loss of its region, so its data is in the group", ns.Namespace).
				WithHint("first run `supercluster namespace federate %s --survive node --home REGION`", ns.Namespace)
		case inGroup || view.Hold(ns) > adoption.RetirementHold || h.MayBeOutdated(hold.Tenant, hold.Namespace):
			return fault.Wrap(fault.Unavailable, record.ErrHeld, "namespace %q has not left the group", ns.Namespace).
				WithHint("`supercluster federation status` in a member shows whether it is about to")
		}
		m := view.Moved(hold.Tenant, hold.Namespace)
		if m.To == "" || m.Released {
			return nil
		}
		resp.Home, m.Released = h.name(m.To), true
		if req.GetDryRun() {
			return nil
		}
		if err := h.storeMoved(ctx, m, principal); !errors.Is(err, errChanged) {
			return err
		}
		return fault.Wrap(fault.Unavailable, record.ErrHeld, "the state of namespace %q has just changed", ns.Namespace)
	})
	return resp, err
}
