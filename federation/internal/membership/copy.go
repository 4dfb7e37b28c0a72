package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// recheckEvery is the pause before an obstacle is examined again. It can end without a change of the settings.
	recheckEvery = 2 * time.Second
	// keptRemovals is the number of removals at which a tenant forgets those that no member offers.
	keptRemovals = 1024

	// These mark the writes of copies. They are a stored format that other releases read too, so they must not be reworded.
	copyActor, copyMessage = "federation", "copied from a member"
	undoMessage            = "undid a copy that conflicts with a concurrent change"
)

func isCopy(w *record.Writer) bool { return w.Actor == copyActor && w.Message == copyMessage }
func isUndo(w *record.Writer) bool { return w.Actor == copyActor && w.Message == undoMessage }

// CopyPlacements copies the namespaces and placements that members add to the shared tenants, until
// ctx ends. Only the leader calls it.
func (m *Members) CopyPlacements(ctx context.Context) error {
	for logged := ""; ctx.Err() == nil; {
		_, changed := m.Peers.List()
		var recheck <-chan time.Time
		waits, err := m.copyOffers(ctx)
		if err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			m.Here.Log.Warn("cannot copy the placements of the members; retrying", "error", err)
		}
		if waits || err != nil {
			recheck = time.After(recheckEvery)
		}
		lifecycle.Sleep(ctx, m.Here.Tuning.DutyEvery) // limits the rate while system records keep changing
		select {
		case <-ctx.Done():
		case <-changed:
		case <-recheck:
		}
	}
	return nil
}

// copyOffers acts on the offers until none is due, and reports whether one has an obstacle.
func (m *Members) copyOffers(ctx context.Context) (waits bool, err error) {
	if len(m.Peers.SharedTenants()) == 0 {
		return false, nil
	}
	var all []*offer
	read := func(r state.Reader) (err error) {
		all, err = m.offers(r)
		return err
	}
	due := func(o *offer) bool { return o.home != "" || o.removed && !o.noted() }
	for err = m.Here.Read(read); err == nil && slices.ContainsFunc(all, due); {
		err = m.change(ctx, func(*setup) error {
			failed := m.Here.Read(read)
			if failed != nil {
				return failed
			}
			// Each change outdates the other offers, but one that fails must not hold them back.
			for _, o := range all {
				if due(o) {
					err := m.act(ctx, o, all)
					if err == nil {
						return nil
					}
					failed = err
				}
			}
			return failed
		})
	}
	return slices.ContainsFunc(all, func(o *offer) bool { return o.obstacle != "" }), err
}

func (m *Members) act(ctx context.Context, o *offer, all []*offer) error {
	w := record.Writer{Actor: copyActor, Message: copyMessage, Time: m.Here.Now().UnixNano()}
	if o.removed {
		return m.noteRemoval(ctx, o, all)
	}
	// The store rejects the copy if an operator has created or deleted the namespace since it was judged.
	numbers := map[string]uint32{o.namespace: o.number}
	if err := m.createNamespace(ctx, o.tenant, o.namespace, numbers, w); err != nil {
		return err
	}
	p := &pb.Placement{Tenant: o.tenant.name, Namespace: o.namespace, Prefix: o.prefix, Home: o.home}
	if err := m.place(ctx, o.tenant, numbers[o.namespace], p, w); err != nil {
		return err
	}
	if err := m.Here.Read(func(r state.Reader) (err error) {
		p.Home, err = o.homeToKeep(r)
		return err
	}); err != nil {
		return err
	}
	if p.GetHome() != o.home {
		w.Message = undoMessage
		return m.place(ctx, o.tenant, numbers[o.namespace], p, w)
	}
	m.Here.Log.Info("copied a placement from a member", "tenant", o.tenant.name, "namespace", o.namespace, "prefix", o.prefix, "home", m.name(o.home))
	return nil
}

// homeToKeep checks a copy after it is written, because the store has no condition for it. It returns
// the home that an operator set just before, or nothing if a record was written just before.
func (o *offer) homeToKeep(r state.Reader) (string, error) {
	change, changeErr := state.LastChange(r, o.key())
	versions, err := state.History(r, o.key(), 2)
	if err := errors.Join(changeErr, err); err != nil || !isCopy(&change.Writer) {
		return o.home, err
	}
	if len(versions) == 2 && versions[1].ModifyRevision != o.undone {
		before := &pb.Placement{}
		err := proto.Unmarshal(versions[1].Value, before)
		return before.GetHome(), err
	}
	if hides, err := o.hides(r, o.home); err != nil || hides {
		return "", err
	}
	return o.home, nil
}

// noteRemoval lists a removal in this region's document, where it outlasts a compaction and a restore.
func (m *Members) noteRemoval(ctx context.Context, o *offer, all []*offer) error {
	removed := o.tenant.share.GetRemovedPlacements()
	if len(removed) >= keptRemovals {
		removed = nil
		for _, other := range all {
			if other.tenant == o.tenant && other.noted() {
				removed = append(removed, other.hash())
			}
		}
	}
	_, err := m.Peers.ChangeSelf(ctx, record.Writer{Actor: copyActor, Message: "noted the removal of a placement"}, func(doc *pb.Region) error {
		if share := findShare(doc.GetSharedTenants(), o.tenant.uid); share != nil {
			share.RemovedPlacements = append(slices.Clone(removed), o.hash())
		}
		return nil
	})
	return err
}
