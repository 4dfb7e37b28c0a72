package health

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

// A report is a heartbeat whose sender waits until its health and output are stored. Like a heartbeat it goes to the
// owner of the check, so that it is ordered with the check's expiry.

// Flags in the first byte of a message of HeartbeatMethod, above the number of hops.
const (
	flagReport = 0x80
	flagForce  = 0x40
)

// reportTimeout bounds a report whose caller has no earlier deadline.
const reportTimeout = 10 * time.Second

// Report renews a TTL check or sets an external one, and returns once the region has stored the health and output of
// the target, or a later result. Unless force is set, it writes nothing if neither changed.
func (r *Runner) Report(ctx context.Context, t *pb.HeartbeatTarget, force bool) error {
	r.metrics.heartbeats.Add(ctx, 1, fromClient)
	head := byte(flagReport)
	if force {
		head |= flagForce
	}
	return r.routeReport(ctx, t, head)
}

// routeReport applies a report or forwards it to the owner of its check. head has the flags and the hops so far.
func (r *Runner) routeReport(ctx context.Context, t *pb.HeartbeatTarget, head byte) error {
	nodes := r.nodes.Load()
	if nodes == nil {
		return fault.New(fault.Unavailable, "this node is starting").WithHint("retry")
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	owner := nodes.owner(instanceHash(instanceOf(t)))
	if owner == r.cfg.Node || r.cfg.Call == nil || head&^(flagReport|flagForce) >= maxHops {
		return r.applyReport(ctx, t, head&flagForce != 0)
	}
	payload, err := proto.MarshalOptions{}.MarshalAppend([]byte{head + 1}, &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{t}})
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot encode the status")
	}
	if _, err = r.cfg.Call(ctx, owner, HeartbeatMethod, payload); err != nil && !fault.Is(err, fault.NotFound) {
		return fault.Wrap(fault.Unavailable, err, "node %s did not confirm the status", owner).WithHint("retry")
	}
	return err
}

// applyReport applies a report at the owner. It waits until the owner's view shows the write, because the next report
// is compared with that view.
func (r *Runner) applyReport(ctx context.Context, t *pb.HeartbeatTarget, force bool) error {
	var stored <-chan uint64
	// The owner may be behind the registration.
	adoption, cancel := context.WithTimeout(ctx, adoptTimeout)
	defer cancel()
	if !r.await(adoption, func() (known bool) { stored, known = r.queueReport(t, force); return known }) {
		if def, _ := checkOf(r.cfg.Views.View(), instanceOf(t).Check(t.GetCheck())); def == nil && ctx.Err() == nil {
			return fault.New(fault.NotFound, "check %q of instance %q not found", t.GetCheck(), t.GetInstance())
		}
		return fault.New(fault.Unavailable, "this node has not loaded check %q yet", t.GetCheck()).WithHint("retry")
	}
	if stored == nil {
		return nil
	}
	select {
	case revision := <-stored:
		if revision == 0 {
			return fault.New(fault.Unavailable, "check %q was changed or moved to another node", t.GetCheck()).WithHint("retry")
		}
		r.await(ctx, func() bool { return r.cfg.Views.View().At().Data >= revision })
		return nil
	case <-ctx.Done():
		return fault.New(fault.Unavailable, "the status of check %q is not stored yet", t.GetCheck()).WithHint("retry")
	}
}

// await calls done after each view that the loop applies, until it returns true or ctx ends.
func (r *Runner) await(ctx context.Context, done func() bool) bool {
	for {
		adopted := r.adopted.wait()
		if done() {
			return true
		}
		if !lifecycle.Await(ctx, adopted) {
			return false
		}
	}
}

// queueReport renews the check and queues its write. stored is nil if nothing has to be written. known is false if
// this node does not have the check.
func (r *Runner) queueReport(t *pb.HeartbeatTarget, force bool) (stored <-chan uint64, known bool) {
	key := instanceOf(t).Check(t.GetCheck())
	r.ordered.Lock()
	defer r.ordered.Unlock()
	queued := r.writer.holds(key)
	view := r.cfg.Views.View()
	def, status := checkOf(view, key)
	changed, known := r.sessions.renew(r.now(), key, t.GetHealth())
	drains := def.GetType() == pb.CheckType_CHECK_TYPE_TTL && !runsTTLCheck(view, key.Instance, key.ID)
	if !known && !drains && def.GetType() != pb.CheckType_CHECK_TYPE_EXTERNAL {
		return nil, false
	}
	if !force && !changed && !queued && status.GetHealth() == t.GetHealth() && status.GetOutput() == t.GetOutput() {
		r.writer.dropReason(key)
		return nil, true
	}
	done := make(chan uint64, 1)
	next := reported(key, status, t.GetHealth(), t.GetOutput())
	next.waiters = []chan<- uint64{done}
	r.writer.add(next)
	return done, true
}

// reported returns the transition from a stored status, which may be nil, to a health and an output.
func reported(key registry.CheckKey, status *pb.CheckStatus, health pb.Health, output string) transition {
	t := transition{key: key, state: check.State{Health: health, Output: output, Since: time.Now()}}
	if status.GetHealth() == health && status.GetSince() != nil {
		t.state.Since, t.sameHealth = status.GetSince().AsTime(), true
	}
	return t
}

// setExternal applies a heartbeat to the external check that it names, and reports whether there is one.
func (r *Runner) setExternal(k registry.InstanceKey, t *pb.HeartbeatTarget) bool {
	key := k.Check(t.GetCheck())
	queued := r.writer.holds(key)
	def, status := checkOf(r.cfg.Views.View(), key)
	if def.GetType() != pb.CheckType_CHECK_TYPE_EXTERNAL {
		return false
	}
	if health := max(t.GetHealth(), pb.Health_HEALTH_PASSING); queued || health != status.GetHealth() {
		r.writer.add(reported(key, status, health, check.Clip(outputOf(t))))
	} else {
		r.writer.offerReason(key, health, outputOf(t))
	}
	return true
}

// checkOf returns a check and its status. The check is nil if it does not exist, the status before its first result.
func checkOf(view *registry.View, k registry.CheckKey) (*pb.Check, *pb.CheckStatus) {
	if in, ok := view.Instance(k.Instance); ok {
		for i, def := range in.Checks {
			if def.GetId() == k.ID {
				return def, in.Status[i]
			}
		}
	}
	return nil, nil
}
