package rollouts

import (
	"cmp"
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Status describes a rollout, a running one with what the leader has observed of its step. ctx bounds the wait for the leader.
func (u *Runner) Status(ctx context.Context, r *registry.RolloutView) *pb.RolloutStatus {
	own, leader := u.status(r), u.cfg.Leader()
	if !r.Running() || leader == u.cfg.Node {
		return own
	}
	theirs := &pb.RolloutStatus{}
	if leader == "" || ask(ctx, u.cfg.Region, leader, MethodStatus, r.Key(), theirs) != nil {
		own.State, own.Reason = pb.RolloutState_ROLLOUT_STATE_WAITING, "the leader of the region is not responding"
	} else if theirs.GetId() == own.GetId() {
		theirs.Revision = own.GetRevision()
		return theirs
	}
	return own
}

func storedStatus(r *registry.RolloutView) *pb.RolloutStatus {
	m := r.Record
	return &pb.RolloutStatus{
		Kind: r.Policy().Kind.Name(), Name: r.Policy().Name, Id: m.GetId(), State: m.GetState(), Step: m.GetStep(), Steps: r.Plan().Steps,
		Reason: m.GetReason(), Progress: m.GetProgress(), Since: m.GetSince(), Revision: r.Revision(),
	}
}

func (u *Runner) status(r *registry.RolloutView) *pb.RolloutStatus {
	out := storedStatus(r)
	if r.Running() {
		w := u.watched(r)
		out.Progress = cmp.Or(w.Progress, out.GetProgress())
		if w.Waiting != "" {
			out.State, out.Reason = pb.RolloutState_ROLLOUT_STATE_WAITING, w.Waiting
		}
	}
	return out
}

// maxObserved bounds the rollouts that the metric names.
const maxObserved = 1000

func (u *Runner) measure() {
	if u.cfg.Meter == nil {
		return
	}
	_, err := u.cfg.Meter.Int64ObservableGauge("supercluster.rollout.state", metric.WithUnit("{rollout}"),
		metric.WithDescription("1 for each policy whose last rollout is running, waiting, rolled_back or stopped. Reported by the leader, for at most 1,000 policies."),
		metric.WithInt64Callback(u.observeStates))
	if err != nil {
		u.cfg.Log.Warn("cannot create a metric", "name", "supercluster.rollout.state", "error", err)
	}
}

func (u *Runner) observeStates(_ context.Context, o metric.Int64Observer) error {
	v, left := u.cfg.View(), maxObserved
	if v == nil || u.cfg.Leader() != u.cfg.Node {
		return nil
	}
	for r := range v.OpenRollouts() {
		if left--; left < 0 {
			break
		}
		of, state := r.Policy(), strings.ToLower(strings.TrimPrefix(u.status(r).GetState().String(), "ROLLOUT_STATE_"))
		o.Observe(1, metric.WithAttributes(attribute.String("tenant", of.Tenant), attribute.String("namespace", of.Namespace),
			attribute.String("kind", of.Kind.Name()), attribute.String("name", of.Name), attribute.String("state", state)))
	}
	return nil
}
