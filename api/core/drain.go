package core

import (
	"context"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// drains removes draining instances when their deadline passes. The node that marked an instance
// removes it on time. If that node fails, the other nodes remove it drainGrace later. The deadline is
// stored in the record, and the removal is conditional on the revision in the view, so a second
// attempt is harmless.
type drains struct {
	cfg    Config
	writes *Writes
	// warned is when removeOne last logged a node that it cannot remove.
	warned time.Time

	mu     sync.Mutex
	mine   map[registry.InstanceKey]time.Time // marked here
	wakeup chan struct{}
}

const (
	// drainGrace is how long a node waits past the deadline of an instance that another node marked.
	// It also covers small clock differences.
	drainGrace = 2 * time.Second
	// drainRetry is the pause after a removal that failed, for example because there is no leader.
	drainRetry = time.Second
	// drainTimeout bounds one removal.
	drainTimeout = 5 * time.Second
)

func newDrains(cfg Config, writes *Writes) *drains {
	return &drains{cfg: cfg, writes: writes, mine: map[registry.InstanceKey]time.Time{}, wakeup: make(chan struct{}, 1)}
}

// own records that this node marked an instance.
func (d *drains) own(k registry.InstanceKey, until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// Another node has removed instances that were due long ago. Drop them to keep the map small.
	for key, t := range d.mine {
		if time.Since(t) > maxDrain {
			delete(d.mine, key)
		}
	}
	d.mine[k] = until
	d.wake()
}

func (d *drains) wake() {
	lifecycle.Wake(d.wakeup)
}

// due returns the time at which this node removes an instance.
func (d *drains) due(in *registry.InstanceView) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.mine[in.Key]; ok {
		return in.DrainUntil
	}
	return in.DrainUntil.Add(drainGrace)
}

// run follows the view until ctx ends. It tracks only the services that have a draining instance.
func (d *drains) run(ctx context.Context, views Follower) error {
	var wait sync.WaitGroup
	defer wait.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	draining := map[registry.ServiceKey]struct{}{}
	wait.Go(func() { d.remove(ctx, &mu, draining) })
	return views.Follow(ctx, func(v *registry.View, c registry.Changes) error {
		mu.Lock()
		defer mu.Unlock()
		concerned := c.All
		if c.All {
			clear(draining)
			for sv := range v.AllServices() {
				trackDraining(draining, sv.Key, sv)
			}
		}
		for key := range c.Services {
			sv, _ := v.Service(key)
			concerned = trackDraining(draining, key, sv) || concerned
		}
		if concerned {
			d.wake()
		}
		return nil
	})
}

// trackDraining keeps a service in the set while it has a draining local instance. It reports
// whether the service is or was in the set.
func trackDraining(draining map[registry.ServiceKey]struct{}, key registry.ServiceKey, sv *registry.ServiceView) bool {
	if sv != nil {
		for _, in := range sv.Local() {
			if !in.DrainUntil.IsZero() {
				draining[key] = struct{}{}
				return true
			}
		}
	}
	_, had := draining[key]
	delete(draining, key)
	return had
}

// remove deletes the instances that are due, then sleeps until the next deadline or a change of the set.
func (d *drains) remove(ctx context.Context, mu *sync.Mutex, draining map[registry.ServiceKey]struct{}) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		mu.Lock()
		v := d.cfg.Views.View()
		var expired []*registry.InstanceView
		next := time.Now().Add(time.Hour)
		for key := range draining {
			sv, ok := v.Service(key)
			if !ok {
				continue
			}
			for _, in := range sv.Local() {
				if in.DrainUntil.IsZero() {
					continue
				}
				if at := d.due(in); !at.After(time.Now()) {
					expired = append(expired, in)
				} else if at.Before(next) {
					next = at
				}
			}
		}
		mu.Unlock()
		for _, in := range expired {
			if err := d.removeOne(ctx, in); err != nil {
				next = time.Now().Add(drainRetry)
			}
		}
		timer.Reset(time.Until(next))
		select {
		case <-ctx.Done():
			return
		case <-d.wakeup:
		case <-timer.C:
		}
	}
}

// removeOne removes one instance. It succeeds if the instance was deleted or changed meanwhile.
func (d *drains) removeOne(ctx context.Context, in *registry.InstanceView) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	with := registry.Write{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: "node " + d.cfg.Node, Message: "drained"}}
	write := d.writes.Write // it waits for the view, or the next pass would find the instance again
	if in.IsNode() {
		write = nodeRemoval{writes: d.writes, node: in.Key, with: with, drained: in.DrainRevision}.run
	}
	_, err := write(ctx, func(*registry.View) (record.Op, error) { return registry.RemoveDrainedOp(in, with) })
	if in.IsNode() && fault.Is(err, fault.Conflict) {
		if time.Since(d.warned) > time.Minute {
			d.warned = time.Now()
			d.cfg.Log.Warn("cannot remove a drained node; deregister it again", "node", in.Key.ID, "error", err)
		}
		return err // the node is still due if it was one of its instances that changed
	}
	if err == nil || fault.Is(err, fault.NotFound) || fault.Is(err, fault.Conflict) {
		d.mu.Lock()
		delete(d.mine, in.Key)
		d.mu.Unlock()
		return nil
	}
	d.cfg.Log.Warn("cannot remove a drained instance", "service", in.Key.Service.Name, "instance", in.Key.ID, "error", err)
	return err
}
