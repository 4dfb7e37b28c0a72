package group

import (
	"context"
	"slices"

	"supercluster/federation/adoption"
	"supercluster/federation/transfer"
	"supercluster/region/record"
	"supercluster/registry"
)

// A region that was restored from an older backup can have data of its own in a namespace that the group stores. The group has never
// proved that it serves that data, so the region lists it as superseded before the mirror may delete it.

// unreviewedHold is the epoch of the hold until then. It is lower than those of all changes.
const unreviewedHold = adoption.RetirementHold + 1

// setAsideRestored lists the data of a namespace that has the hold unreviewedHold. It does nothing for any other.
func (h *Host) setAsideRestored(ctx context.Context, ns registry.NamespaceKey) error {
	own, err := h.cfg.Data.Open(ns)
	if err != nil {
		return err
	}
	defer own.Close()
	at, _ := h.holdIn(ns, 0)
	if mirrored, err := h.hasMirror(at); err != nil || mirrored || own.Hold != unreviewedHold {
		return err
	}
	if data, err := own.Survey(); err != nil || len(data.Counts) == 0 {
		return err
	}
	var serving *transfer.Space
	if doc := h.chosen(); doc != nil && slices.Contains(doc.GetGroup().GetMembers(), h.self) {
		r, err := h.serving()
		if err != nil {
			return waiting("region %s cannot compare its restored data with that of the group yet: %v", h.name(h.self), err)
		}
		if _, err := r.fresh(ctx); err != nil {
			return err
		}
		if r.current().of(ns).Stored { // otherwise another group has it
			if serving, err = r.data.Open(ns); err != nil {
				return err
			}
			defer serving.Close()
		}
	}
	return own.SetAside(ctx, serving, idOf(h.self))
}

// holdStored holds a namespace whose data a group has already.
func (h *Host) holdStored(ctx context.Context, group [16]byte, in registry.NamespaceKey, hold record.Hold, check func() error) error {
	first := hold
	first.Epoch = unreviewedHold
	if err := h.holdFor(ctx, group, first); err != nil {
		return err
	}
	if err := check(); err != nil { // of the writes just before the hold
		return err
	}
	if err := h.setAsideRestored(ctx, in); err != nil {
		return err
	}
	return h.holdFor(ctx, group, hold)
}
