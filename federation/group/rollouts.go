package group

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/roster"
	"supercluster/registry"
	"supercluster/xds/rollouts"
)

const (
	copyEvery = 200 * time.Millisecond
	// withdrawAfter is how long canaries keep candidates while the group cannot roll them back.
	withdrawAfter = 15 * time.Second
)

// judge returns a replica in the member whose proxies try the candidates of rollouts, or "". That is the preferred member. While
// it does not respond or has no majority of its own, it is the one that leads, or else any other.
func (r *replica) judge() string {
	_, leads := roster.SplitZone(r.store.Leader())
	g, able := r.members(), r.store.Working()
	if !r.host.canJudge() {
		able = slices.DeleteFunc(able, func(node string) bool { return node == roster.InZone(r.host.cfg.Node, r.host.self) })
	}
	for _, member := range append([]string{r.current().preferred, leads}, g.GetMembers()...) {
		for _, node := range able {
			if _, zone := roster.SplitZone(node); zone == member && zone != g.GetWitness() && slices.Contains(g.GetMembers(), zone) {
				return node
			}
		}
	}
	return ""
}

// canJudge reports whether this server's region can store copies of rollouts. An election does not count as an outage.
func (h *Host) canJudge() bool { return h.cfg.Region.Leaderless() < region.OutageAfter }

// offerJudging tells the other replicas the result of canJudge if it differs from what they were told, and returns it.
func (r *replica) offerJudging(told bool) bool {
	able := r.host.canJudge()
	if able != told {
		r.store.SetWorking(able)
	}
	return able
}

// Rollouts returns the store and the view in which this region decides on the rollouts that it has copied.
func (h *Host) Rollouts() (rollouts.Store, *registry.View, error) {
	r, err := h.withLeader()
	if err != nil {
		return nil, nil, err
	}
	return r.store, r.views.View(), nil
}

// withLeader is serving for a replica that is in contact with the group's leader.
func (h *Host) withLeader() (*replica, error) {
	r, err := h.serving()
	if err == nil && r.store.Leaderless() > 0 {
		return nil, fault.New(fault.Unavailable, "the group has no leader")
	}
	return r, err
}

// copyRollouts keeps copies of the group's open rollouts in this region while its proxies try them, and removes them
// otherwise. It runs on the leader of the region.
func (h *Host) copyRollouts(ctx context.Context) {
	for heard := time.Now(); lifecycle.Sleep(ctx, copyEvery); {
		var group *registry.View
		if r, err := h.withLeader(); err == nil {
			heard = time.Now()
			if _, zone := roster.SplitZone(r.judge()); zone == h.self {
				group = r.views.View()
			}
		} else if time.Since(heard) < withdrawAfter {
			continue
		}
		if err := h.updateCopies(ctx, group); err != nil && ctx.Err() == nil {
			h.cfg.Log.Debug("cannot copy the rollouts of the group; retrying", "error", err)
		}
	}
}

// updateCopies makes the copies match a view of the group. With nil, it removes them.
func (h *Host) updateCopies(ctx context.Context, group *registry.View) (err error) {
	v := h.cfg.Views.View()
	for have := range v.OpenRollouts() {
		if have.IsCopy() && !keepsCopy(v, group, have) {
			err = errors.Join(err, h.storeCopy(ctx, v, have.Policy(), nil))
		}
	}
	if group == nil {
		return err
	}
	for original := range group.OpenRollouts() {
		of := original.Policy()
		have, exists := v.Rollout(of)
		if v.Hold(of.NamespaceKey) == 0 || exists && have.Copies(original) {
			continue
		}
		failed := h.storeCopy(ctx, v, of, original)
		if failed != nil && exists && have.IsCopy() && !original.Running() { // a full store still takes deletes
			failed = h.storeCopy(ctx, v, of, nil)
		}
		err = errors.Join(err, failed)
	}
	return err
}

// keepsCopy reports whether a copy is still needed. That of a promoted rollout stays until the new version has arrived, so that no
// canary returns to the old one in between.
func keepsCopy(v, group *registry.View, have *registry.RolloutView) bool {
	of := have.Policy()
	if group == nil || v.Hold(of.NamespaceKey) == 0 {
		return false
	}
	original, exists := group.Rollout(of)
	if !exists || !original.Promoted() {
		return exists
	}
	for stable := range v.TrafficPolicies(of.Kind, of.Tenant, of.Namespace) {
		if proto.Equal(stable.Policy, have.Candidate.Policy) {
			return false
		}
	}
	return have.Key() == original.Key()
}

func (h *Host) storeCopy(ctx context.Context, v *registry.View, of registry.Ref, original *registry.RolloutView) error {
	op, err := registry.CopyRolloutOp(v, of, original, registry.Write{Writer: writer("federation")})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	result, err := h.cfg.Region.Propose(ctx, op)
	if err != nil {
		return err
	}
	return registry.Outcome(op, result)
}
