// Package readdress is the leader's task that stores another virtual address for a service whose
// preferred one is taken. It writes nothing in a region without such collisions.
//
// Its writes are conditional, so a former leader may run it concurrently.
package readdress

import (
	"context"
	"log/slog"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/addressing"
)

const retryInterval = 2 * time.Second

// Region is what a Task needs from package region.
type Region interface {
	Leads() (bool, <-chan struct{})
	Propose(ctx context.Context, op record.Op) (record.Result, error)
}

// Views is what a Task needs from package live.
type Views interface {
	Follow(ctx context.Context, fn func(*registry.View, registry.Changes) error) error
}

// Task resolves collisions while this node leads.
type Task struct {
	Region Region
	Views  Views
	Log    *slog.Logger
}

// Run blocks until ctx ends.
func (t Task) Run(ctx context.Context) error {
	leading.While(ctx, t.Region.Leads, func(ctx context.Context) {
		for failing := false; ctx.Err() == nil; lifecycle.Sleep(ctx, retryInterval) {
			err := t.Views.Follow(ctx, func(v *registry.View, c registry.Changes) error {
				err := t.settle(ctx, v, c)
				failing = failing && err != nil
				return err
			})
			if !failing && ctx.Err() == nil {
				t.Log.Warn("cannot store the virtual address of a service; retrying", "error", err)
			}
			failing = true
		}
	})
	return nil
}

// settle proposes one transaction. If it succeeds or loses to another, the pins change, which causes the next call.
func (t Task) settle(ctx context.Context, v *registry.View, c registry.Changes) error {
	if !c.All && !c.Tenancy && len(c.Addresses) == 0 {
		return nil
	}
	op, needed := addressing.SettleOp(v, record.Writer{Time: time.Now().UnixNano(), Actor: "system"})
	if !needed {
		return nil
	}
	res, err := t.Region.Propose(ctx, op)
	if err != nil || res.Status == record.StatusOK {
		return err
	}
	return registry.Outcome(op, res)
}
