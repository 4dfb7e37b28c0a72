package health

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// An instance with deregister_after is removed once it was critical for that long. Every node records since when
// instances are critical, so that the times survive the loss of a node. One node of the region removes all of them:
// it can tell when many would go at once, which more likely means that the checks or the network fail.

const (
	removalPeriod = time.Second
	// removalWindow groups removals: instances that are due within it count as removed at once, since one cause does
	// not make all critical in the same moment.
	removalWindow = time.Minute
	// unguardedRemovals is how many instances may be removed at once whatever their share of the service is.
	unguardedRemovals = 2
)

// removalHash determines the node that removes instances.
var removalHash = hashText(hashStart, "deregister")

// removals are the critical instances with deregister_after. Only the loop accesses them, except for the atomics.
type removals struct {
	since   map[registry.InstanceKey]criticalSince
	checked time.Duration
	// held are the services of which too many instances would be removed. The zero key stands for the region.
	held map[registry.ServiceKey]bool
	busy atomic.Bool
	// failed is set when a removal could not be written. A recovery could not have been written either, so the times
	// start again.
	failed atomic.Bool
}

type criticalSince struct {
	at       time.Duration // since the Runner was created
	revision uint64        // of the registration
}

// observe records the state of an instance; in is nil if it does not exist.
func (r *removals) observe(now time.Duration, k registry.InstanceKey, in *registry.InstanceView) {
	if in == nil || in.Instance.GetDraining() || in.Instance.GetDeregisterAfter().AsDuration() <= 0 || in.InMaintenance() || !failsOwnCheck(in) {
		delete(r.since, k)
	} else if c, ok := r.since[k]; !ok || c.revision != in.ModifyRevision {
		r.since[k] = criticalSince{at: now, revision: in.ModifyRevision}
	}
}

// failsOwnCheck reports whether a check of the instance is critical. Maintenance and the health of its node do not
// count.
func failsOwnCheck(in *registry.InstanceView) bool {
	for i, def := range in.Checks {
		if def.GetType() != pb.CheckType_CHECK_TYPE_MAINTENANCE && healthOf(in.Status[i]) == pb.Health_HEALTH_CRITICAL {
			return true
		}
	}
	return false
}

// healthOf returns the health of a status. A check without a result is critical.
func healthOf(s *pb.CheckStatus) pb.Health {
	if h := s.GetHealth(); h == pb.Health_HEALTH_PASSING || h == pb.Health_HEALTH_WARNING {
		return h
	}
	return pb.Health_HEALTH_CRITICAL
}

// removeDue removes the instances that were critical for their deregister_after, unless too many would be removed at
// once.
func (l *loop) removeDue(now time.Duration) {
	r := &l.removals
	if now-r.checked < removalPeriod || r.busy.Load() {
		return
	}
	r.checked = now
	if r.failed.Swap(false) {
		for k, c := range r.since {
			c.at = now
			r.since[k] = c
		}
	}
	if len(r.since) == 0 || l.nodes.owner(removalHash) != l.cfg.Node {
		return
	}
	var due, replaced []*registry.InstanceView
	latest := map[registry.ServiceKey]map[hostPort]uint64{}
	leaving := map[registry.ServiceKey]int{}
	for k, c := range r.since {
		in, ok := l.services[k.Service].Instance(k.ID)
		if !ok || hostsInstances(l.view, in) {
			continue
		}
		left := c.at + in.Instance.GetDeregisterAfter().AsDuration() - now
		if left > removalWindow {
			continue
		}
		if latest[k.Service] == nil {
			latest[k.Service] = latestByAddress(l.services[k.Service].Local())
		}
		// The address stays registered, so the safeguard does not apply. It would keep every instance of a crash loop.
		if in.ModifyRevision < latest[k.Service][addressOf(in)] {
			if left <= 0 {
				replaced = append(replaced, in)
			}
			continue
		}
		leaving[k.Service]++
		leaving[registry.ServiceKey{}]++
		if left <= 0 {
			due = append(due, in)
		}
	}
	due = append(l.limit(due, leaving), replaced...)
	if len(due) == 0 {
		return
	}
	r.busy.Store(true)
	l.tasks.Go(func() {
		defer r.busy.Store(false)
		for _, in := range due {
			l.removeCritical(l.ctx, in)
		}
	})
}

// hostsInstances reports whether in is a catalog node with instances, which its removal would make
// healthy. They are not removed with it, because setting deregister_after requires no right to them.
func hostsInstances(v *registry.View, in *registry.InstanceView) bool {
	if in.IsNode() {
		for range v.NodeInstances(in.Key.Service.In(), in.Key.Scope, in.Key.ID) {
			return true
		}
	}
	return false
}

// hostPort is the IP address or host name of an instance, and its port.
type hostPort struct {
	host string
	port uint32
}

func addressOf(in *registry.InstanceView) hostPort {
	return hostPort{in.Instance.GetAddress(), in.Instance.GetPort()}
}

// latestByAddress returns the revision of the latest registration of each address.
func latestByAddress(instances []*registry.InstanceView) map[hostPort]uint64 {
	latest := make(map[hostPort]uint64, len(instances))
	for _, in := range instances {
		latest[addressOf(in)] = max(latest[addressOf(in)], in.ModifyRevision)
	}
	return latest
}

// limit returns the instances of due that may be removed. It logs each service that it holds back once.
func (l *loop) limit(due []*registry.InstanceView, leaving map[registry.ServiceKey]int) []*registry.InstanceView {
	if len(due) == 0 {
		l.removals.held = nil
		return nil
	}
	all := 0
	for _, sv := range l.services {
		all += len(sv.Local())
	}
	held := map[registry.ServiceKey]bool{}
	tooMany := func(k registry.ServiceKey, of int) bool {
		if n := leaving[k]; n <= unguardedRemovals || 3*n < of {
			return false
		}
		if !held[k] && !l.removals.held[k] {
			l.log.Warn("health: too many critical instances are due for removal at once; removing none", "service", cmp.Or(k.Name, "all services"), "critical", leaving[k], "instances", of)
		}
		held[k] = true
		return true
	}
	whole := tooMany(registry.ServiceKey{}, all)
	due = slices.DeleteFunc(due, func(in *registry.InstanceView) bool {
		return tooMany(in.Key.Service, len(l.services[in.Key.Service].Local())) || whole
	})
	l.removals.held = held
	return due
}

func (l *loop) removeCritical(ctx context.Context, in *registry.InstanceView) {
	after := in.Instance.GetDeregisterAfter().AsDuration()
	op, err := registry.RemoveCriticalOp(in, registry.Write{Writer: record.Writer{
		Time: time.Now().UnixNano(), Actor: "health/" + l.cfg.Node, Message: fmt.Sprintf("critical for %v", after),
	}})
	if err == nil {
		_, err = l.writer.propose(ctx, op)
	}
	switch {
	case err == nil:
		l.log.Info("health: removed an instance that stayed critical", "service", in.Key.Service.Name, "instance", in.Key.ID, "after", after)
	case !lasting(err):
		l.removals.failed.Store(true)
		fallthrough
	default:
		l.log.Debug("health: cannot remove a critical instance", "service", in.Key.Service.Name, "instance", in.Key.ID, "error", err)
	}
}
