package rollouts

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// The rollouts of a surviving namespace are stored in its group. The member that has copies of them judges those like its own,
// and writes its decisions to the group.

// Store is where a rollout and its policy are written.
type Store interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
}

// source is a rollout in the store that owns it.
type source struct {
	store   Store
	view    *registry.View
	rollout *registry.RolloutView
}

// sourceOf returns the original of a rollout. It returns nil and no error for a copy that is about to be replaced.
func (u *Runner) sourceOf(v *registry.View, r *registry.RolloutView) (*source, error) {
	if !r.IsCopy() {
		return &source{u.cfg.Region, v, r}, nil
	}
	if u.cfg.Group == nil {
		return nil, fault.New(fault.Unavailable, "this region hosts no group")
	}
	store, v, err := u.cfg.Group()
	if err != nil {
		return nil, err
	}
	if original, ok := v.Rollout(r.Policy()); ok && r.Copies(original) {
		return &source{store, v, original}, nil
	}
	return nil, nil
}

// HandleCopyStatus tells a replica of the group what this region knows of a rollout; nothing if it has no copy of it.
func (u *Runner) HandleCopyStatus(ctx context.Context, from string, payload []byte) ([]byte, error) {
	k, err := decodeQuestion(from, payload)
	v := u.cfg.View()
	if err != nil || v == nil {
		return nil, err
	}
	r, ok := v.Rollout(k.Ref)
	if !ok || r.Key() != k || !r.IsCopy() {
		return nil, nil
	}
	return proto.Marshal(u.Status(ctx, r))
}

// OfGroup reports the status of a group's rollouts.
type OfGroup struct {
	// Replicas serve MethodStatus with HandleCopyStatus.
	Replicas Region
	// Judge returns a replica in the member that tries the candidates, or "" if none responds.
	Judge func() string
}

// Status describes a rollout, a running one with what that member has observed of its step.
func (g OfGroup) Status(ctx context.Context, r *registry.RolloutView) *pb.RolloutStatus {
	own, theirs := storedStatus(r), &pb.RolloutStatus{}
	if !r.Running() {
		return own
	}
	switch judge := g.Judge(); {
	case judge == "" || ask(ctx, g.Replicas, judge, MethodStatus, r.Key(), theirs) != nil:
		own.State, own.Reason = pb.RolloutState_ROLLOUT_STATE_WAITING, "the region that tries the new version is not responding"
	case theirs.GetId() != own.GetId():
		own.State, own.Reason = pb.RolloutState_ROLLOUT_STATE_WAITING, "the region that tries the new version has not stored it yet"
	case theirs.GetStep() == own.GetStep():
		return theirs
	}
	return own
}
