package health

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// A node that cannot commit receives no results from the other nodes. It therefore runs all active checks itself, and adds
// their results to a private view. TTL checks keep their stored health, because their heartbeats may go elsewhere.

// commitWithin is how long those results still apply after commits resume, so that their owners can write them.
const commitWithin = 10 * time.Second

// uncommitted are the results that differ from the stored ones.
type uncommitted struct {
	events   []record.Event
	services map[registry.ServiceKey]struct{}

	mu           sync.Mutex
	stored, view *registry.View // the last argument and result of applyTo
}

// applyTo adds the results to a view. u may be nil.
func (u *uncommitted) applyTo(v *registry.View) *registry.View {
	if u == nil {
		return v
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.stored != v {
		u.stored = v
		u.view, _ = v.NextWithLate(nil, u.events)
	}
	return u.view
}

// Observed returns views that include the results which this node cannot commit. Those do not change the revision, so the
// views suit only clients that take the endpoints of a service as a whole, such as those of DNS, xDS and lookups.
func (r *Runner) Observed() Views { return observedViews{r} }

type observedViews struct{ r *Runner }

func (o observedViews) View() *registry.View {
	return o.r.observed.Load().applyTo(o.r.cfg.Views.View())
}

func (o observedViews) Follow(ctx context.Context, fn func(*registry.View, registry.Changes) error) error {
	var mu sync.Mutex
	var stored *registry.View
	var shown *uncommitted
	deliver := func(v *registry.View, c registry.Changes) error {
		mu.Lock()
		defer mu.Unlock()
		stored = cmp.Or(v, stored)
		next := o.r.observed.Load()
		if stored == nil || v == nil && next == shown {
			return nil
		}
		for _, u := range []*uncommitted{shown, next} {
			if u != nil {
				c.Merge(registry.Changes{Services: u.services})
			}
		}
		shown = next
		return fn(next.applyTo(stored), c)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return o.r.cfg.Views.Follow(ctx, deliver) })
	g.Go(func() error {
		for {
			changed := o.r.observedChanged.wait()
			if err := deliver(nil, registry.Changes{}); err != nil || !lifecycle.Await(ctx, changed) {
				return err
			}
		}
	})
	return g.Wait()
}

// followCommits reassigns the active checks when commits stop or resume, and keeps the uncommitted results up to date.
func (l *loop) followCommits(now time.Duration) {
	stalled := l.cfg.CanCommit != nil && !l.cfg.CanCommit()
	if stalled {
		l.stalledAt = now
	}
	stalled = stalled || l.observed.Load() != nil && now-l.stalledAt < commitWithin
	if stalled != l.stalled {
		l.stalled, l.unobserved = stalled, true
		for _, sv := range l.services {
			l.update(sv, sv, spread)
		}
	}
	if !l.unobserved {
		return
	}
	l.unobserved = false
	if next := l.observe(); l.observed.Swap(next) != next {
		l.observedChanged.broadcast()
	}
}

// observe returns the uncommitted results, or nil. It skips a service that would be left without a healthy
// instance, because the fault may be in this node's network.
func (l *loop) observe() *uncommitted {
	if !l.stalled {
		return nil
	}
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
	all, changes := l.view.NextWithLate(nil, slices.Concat(slices.Collect(maps.Values(events))...))
	u := &uncommitted{services: changes.Services}
	for k, some := range events {
		if s, ok := all.Service(k); ok && s.Counts.Passing+s.Counts.Warning > 0 {
			u.events = append(u.events, some...)
		}
	}
	if len(u.events) == 0 {
		return nil
	}
	return u
}
