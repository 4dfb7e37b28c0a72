package health

import (
	"maps"
	"slices"

	"supercluster/region/record"
	"supercluster/registry"
)

// A node that cannot commit receives no results from the other nodes. It therefore runs all active checks itself, and adds
// their results to a private view. TTL checks keep their stored health, because their heartbeats may go elsewhere.

// observedView is a stored view with the results that this node cannot commit.
type observedView struct{ stored, view *registry.View }

// ObservedView returns the current view. While this node cannot commit, it includes the results of its active checks at an
// unchanged revision, so it suits only clients that do not follow revisions, such as those of DNS.
func (r *Runner) ObservedView() *registry.View {
	v := r.cfg.Views.View()
	if o := r.observed.Load(); o != nil && o.stored == v {
		return o.view
	}
	return v
}

// followCommits reassigns the active checks when commits stop or resume, and keeps the observed view up to date.
func (l *loop) followCommits() {
	if stalled := l.cfg.CanCommit != nil && !l.cfg.CanCommit(); stalled != l.stalled {
		l.stalled = stalled
		l.observed.Store(nil)
		for _, sv := range l.services {
			l.update(sv, sv, spread)
		}
	}
	if o := l.observed.Load(); l.stalled && (l.unobserved || o == nil || o.stored != l.view) {
		l.unobserved = false
		l.observed.Store(&observedView{l.view, l.observe()})
	}
}

// observe applies the results that differ from the stored ones. It skips a service that would be left without a healthy
// instance, because the fault may be in this node's network.
func (l *loop) observe() *registry.View {
	events := map[registry.ServiceKey][]record.Event{}
	for key, j := range l.jobs {
		if j.state.Health == j.written {
			continue
		}
		in, ok := l.view.Instance(key.Instance)
		if !ok {
			continue
		}
		op, err := registry.CheckStatusOp(in, j.state.Status(key.ID, l.cfg.Node), registry.Write{})
		if err != nil {
			continue // the check has no result yet
		}
		put, service := op.Txn.Then[0], key.Instance.Service
		status := record.Record{Key: put.Key, Value: put.Value, Attributes: put.Attributes, ModifyRevision: l.view.At().Data}
		events[service] = append(events[service], record.Event{Type: record.EventPut, Record: status})
	}
	apply := func() *registry.View {
		v, _ := l.view.NextWithLate(nil, slices.Concat(slices.Collect(maps.Values(events))...))
		return v
	}
	all := apply()
	maps.DeleteFunc(events, func(k registry.ServiceKey, _ []record.Event) bool {
		s, ok := all.Service(k)
		return !ok || s.Counts.Passing+s.Counts.Warning == 0
	})
	return apply()
}
