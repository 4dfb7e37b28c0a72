package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"supercluster/federation/adoption"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// A region normally learns that a namespace has left the group when it releases its hold. One that has started from an older disk or
// backup has no hold, and may have data that the group has since replaced. It sees the move in the placements, and asks the group.

// settlement is the value of a setting that says how far this region has followed the moves of a namespace.
type settlement struct {
	// Left is the time of the last move out of a group about which it has asked the groups.
	Left int64 `json:"left"`
	// Return identifies the last return from a group for which it has given up its own data.
	Return uint64 `json:"return,omitempty"`
}

func settlementKey(at record.Hold) record.Key {
	return settingKey(fmt.Sprintf("settled/%08x/%08x", at.Tenant, at.Namespace))
}

func (h *Host) settlementOf(at record.Hold) (settlement, error) {
	var s settlement
	err := state.Read(h.cfg.Region, func(rows state.Reader) error {
		rec, found, err := state.Get(rows, settlementKey(at), 0)
		if err != nil || !found {
			return err
		}
		return json.Unmarshal(rec.Value, &s)
	})
	return s, err
}

// settle records that this region has acted on a report of the groups.
func (h *Host) settle(ctx context.Context, at record.Hold, groups report) error {
	old, err := h.settlementOf(at)
	next := settlement{Left: max(old.Left, groups.left), Return: max(old.Return, groups.Return)}
	if err != nil || next == old {
		return err
	}
	value, err := json.Marshal(next)
	if err != nil {
		return err
	}
	put := record.TxnOp{Type: record.TxnPut, Key: settlementKey(at), Value: value}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer("federation"), Then: []record.TxnOp{put}}
	_, err = h.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}

// sighting is what a region knows at a system revision about the last move of a namespace out of a group.
type sighting struct {
	revision uint64
	// unseen is set if the region has not asked about that move, or if the store cannot be read. here is set if it led to this region.
	unseen, here bool
}

func (h *Host) sight(tenant, namespace uint32) sighting {
	if !h.cfg.Views.View().PeersWithGroup() {
		return sighting{}
	}
	at, revision := record.Hold{Tenant: tenant, Namespace: namespace}, h.cfg.Region.Freshness().Positions.System
	if known, ok := h.sightings.Load(at); ok && known.(sighting).revision == revision {
		return known.(sighting)
	}
	left, to, err := h.cfg.Federation.Adopter().LeftGroup(adoption.Space{Tenant: tenant, Namespace: namespace})
	if err != nil {
		return sighting{unseen: true}
	}
	s, err := h.settlementOf(at)
	if err != nil {
		return sighting{unseen: true}
	}
	now := sighting{revision: revision, unseen: left > s.Left, here: to == idOf(h.self)}
	h.sightings.Store(at, now)
	return now
}

// MayBeOutdated reports whether the region must ask the groups before it uses its own data of a namespace. The region that has got the
// data back does not depend on their answer.
func (h *Host) MayBeOutdated(tenant, namespace uint32) bool {
	s := h.sight(tenant, namespace)
	return s.unseen && !s.here && h.cfg.Region.Status().FeatureLevel >= record.LevelSafeDefaults
}

// checkSettled fails while the region waits for the groups to say where the data of a namespace is.
func (h *Host) checkSettled(ns registry.NamespaceKey) error {
	view := h.cfg.Views.View()
	tenant, namespace, exists := view.NamespaceIDs(ns.Tenant, ns.Namespace)
	if !exists || view.Hold(ns) != 0 || !h.MayBeOutdated(tenant, namespace) {
		return nil
	}
	if _, inGroup := h.holdIn(ns, 0); inGroup {
		return nil
	}
	var groups []string
	peers, _ := h.cfg.Federation.Homes().List()
	for _, p := range peers {
		if p.Doc.GetGroup() != nil && h.cfg.Federation.SharedWith(p.ID, tenant) {
			groups = append(groups, p.Doc.GetName())
		}
	}
	return fault.Wrap(fault.Unavailable, record.ErrHeld, "namespace %q has left its group, and region %s is asking the group whether its "+
		"own data is outdated", ns.Namespace, h.name(h.self)).WithRetryAfter(200*time.Millisecond).
		WithHint("start a majority of the group's voters; if they are lost for good, run `supercluster region peer remove %s` here",
			strings.Join(groups, "` or `"))
}

// followReturns asks the groups about each namespace that has left one while the region had no hold. It runs on the leader of the region.
func (h *Host) followReturns(ctx context.Context) (err error) {
	view := h.cfg.Views.View()
	if !view.PeersWithGroup() || h.fence().Fence != record.FenceNone {
		return nil
	}
	for tenant := range view.Tenants() {
		for ns := range view.Namespaces(tenant.GetName()) {
			if view.Hold(registry.NamespaceOf(tenant.GetName(), ns.GetName())) == 0 && h.sight(tenant.GetId(), ns.GetId()).unseen {
				err = errors.Join(err, h.followReturn(ctx, record.Hold{Tenant: tenant.GetId(), Namespace: ns.GetId(), Epoch: unreviewedHold}))
			}
		}
	}
	return err
}

// followReturn gives a region that has missed a return the hold that it lacks. The release of that hold does the rest.
func (h *Host) followReturn(ctx context.Context, hold record.Hold) error {
	groups, err := h.askGroups(ctx, hold)
	if err != nil || groups.Needed {
		return err
	}
	outdated, err := h.isOutdated(hold, groups)
	if err != nil {
		return err
	}
	if !outdated {
		return h.settle(ctx, hold, groups)
	}
	if h.cfg.Region.Status().FeatureLevel < record.LevelSafeDefaults { // its backup is older than its upgrade
		return nil
	}
	if err := h.noteMoved(ctx, hold, groups.MovedTo); err != nil { // no client can get a lease from now on
		return err
	}
	if err := h.revokeLeases(ctx, hold); err != nil {
		return err
	}
	return placeHold(ctx, h.cfg.Region, hold, "federation")
}

// isOutdated reports whether this region's data of a namespace is older than a return to another region.
func (h *Host) isOutdated(at record.Hold, groups report) (bool, error) {
	s, err := h.settlementOf(at)
	return err == nil && groups.Return > s.Return && groups.MovedTo != h.self, err
}

// revokeLeases ends the leases of outdated data, which prevent a hold. They had all ended before the namespace moved to the group.
func (h *Host) revokeLeases(ctx context.Context, at record.Hold) error {
	var all []record.LeaseKey
	if err := state.Read(h.cfg.Region, func(rows state.Reader) error {
		leases, err := state.Leases(rows, record.LeaseKey{Tenant: at.Tenant, Namespace: at.Namespace}, record.MaxOps)
		for _, l := range leases {
			all = append(all, record.LeaseKey{Tenant: at.Tenant, Namespace: at.Namespace, ID: l.ID})
		}
		return err
	}); err != nil {
		return err
	}
	for _, lease := range all {
		revoke := &record.Revoke{Lease: lease, Writer: writer("federation")}
		if _, err := h.cfg.Region.Propose(ctx, record.Op{Type: record.OpRevoke, Revoke: revoke}); err != nil {
			return err
		}
	}
	return nil
}

// supersede lists the outdated data of a held namespace, and marks it as a mirror, which is deleted before the hold ends. It returns
// false if the data is not outdated.
func (h *Host) supersede(ctx context.Context, ns registry.NamespaceKey, hold record.Hold, groups report) (bool, error) {
	if outdated, err := h.isOutdated(hold, groups); err != nil || !outdated {
		return false, err
	}
	own, err := h.cfg.Data.Open(ns)
	if err != nil {
		return false, err
	}
	defer own.Close()
	if own.Hold != hold.Epoch {
		return false, errChanged
	}
	if err := own.SetAside(ctx, nil, idOf(h.self)); err != nil {
		return false, err
	}
	if err := h.withdrawReplicas(ctx, ns); err != nil {
		return false, err
	}
	return true, h.markMirror(ctx, ns, hold.Epoch, true)
}
