package overrides

import (
	"context"
	"log/slog"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
)

// expiryInterval is how often the leader looks for expired overrides in its view.
const expiryInterval = time.Second

// Region is what an Expirer needs from package region.
type Region interface {
	Leads() (bool, <-chan struct{})
	Propose(ctx context.Context, op record.Op) (record.Result, error)
}

// Expirer deletes expired overrides while this node leads, and exports their number on every node.
type Expirer struct {
	Region Region
	Views  Views
	Log    *slog.Logger
	Meter  metric.Meter
}

// Run blocks until ctx ends.
func (e Expirer) Run(ctx context.Context) error {
	_, err := e.Meter.Int64ObservableGauge("supercluster.overrides.active",
		metric.WithDescription("Config entries and flags that have an override in this region. Absent if there are none."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			var n int64
			for range registry.Overrides(e.Views.View()) {
				n++
			}
			if n > 0 {
				o.Observe(n)
			}
			return nil
		}))
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics of overrides")
	}
	leading.While(ctx, e.Region.Leads, func(ctx context.Context) {
		for failing := false; ctx.Err() == nil; lifecycle.Sleep(ctx, expiryInterval) {
			err := e.expire(ctx, e.Views.View(), time.Now())
			if err != nil && !failing && ctx.Err() == nil {
				e.Log.Warn("cannot remove an expired override; retrying", "error", err)
			}
			failing = err != nil
		}
	})
	return nil
}

// expire deletes the overrides of a view that have expired, unless they have been replaced since.
func (e Expirer) expire(ctx context.Context, v *registry.View, now time.Time) error {
	w := registry.Write{Writer: record.Writer{Time: now.UnixNano(), Actor: "system", Message: "the override expired"}}
	for o := range registry.Overrides(v) {
		if now.Before(o.Expires) {
			continue
		}
		op, err := registry.DeleteOverrideOp(o.Target, o.Revision, w)
		if err != nil {
			return err
		}
		res, err := e.Region.Propose(ctx, op)
		if err != nil {
			return err
		}
		if registry.Outcome(op, res) == nil {
			in, _ := v.NamespaceNamed(o.Target.Tenant, o.Target.Namespace)
			e.Log.Info("an override expired", "tenant", in.Tenant, "namespace", in.Namespace, "kind", o.Target.Kind.Name(), "name", o.Target.Name)
		}
	}
	return nil
}
