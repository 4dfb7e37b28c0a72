package live

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/metric"
)

// meters are the metrics of the view.
type meters struct {
	lag      metric.Float64Histogram
	rebuilds metric.Int64Counter
	loads    int
	gauges   metric.Registration
}

// measure creates the instruments. Call stop at the end.
func (r *Runner) measure() (*meters, error) {
	var (
		m   meters
		err error
	)
	if m.lag, err = r.cfg.Meter.Float64Histogram("supercluster.view.lag", metric.WithUnit("s"),
		metric.WithDescription("Time from proposing a write until it appears in the view, including clock skew between nodes."),
	); err != nil {
		return nil, err
	}
	if m.rebuilds, err = r.cfg.Meter.Int64Counter("supercluster.view.rebuilds",
		metric.WithDescription("Number of times the view was rebuilt from the store, excluding the initial load.")); err != nil {
		return nil, err
	}
	m.rebuilds.Add(context.Background(), 0)
	instances, err := r.cfg.Meter.Int64ObservableGauge("supercluster.view.instances",
		metric.WithDescription("Number of instances in the view."))
	if err != nil {
		return nil, err
	}
	undecodable, err := r.cfg.Meter.Int64ObservableGauge("supercluster.view.undecodable",
		metric.WithDescription("Number of records that are excluded from the view because they cannot be decoded."))
	if err != nil {
		return nil, err
	}
	revision, err := r.cfg.Meter.Int64ObservableGauge("supercluster.view.revision",
		metric.WithDescription("Revision of the data shard that the view reflects."))
	if err != nil {
		return nil, err
	}
	m.gauges, err = r.cfg.Meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		v := r.View()
		o.ObserveInt64(instances, int64(v.InstanceCount()))
		o.ObserveInt64(undecodable, int64(v.Undecodable()))
		o.ObserveInt64(revision, int64(v.At().Data))
		return nil
	}, instances, undecodable, revision)
	return &m, err
}

func (m *meters) stop() {
	// The meter may be closed already at shutdown.
	_ = m.gauges.Unregister()
}

func (m *meters) loaded(ctx context.Context) {
	if m.loads++; m.loads > 1 {
		m.rebuilds.Add(ctx, 1)
	}
}

// moved records the age of the newest write when its view is published.
func (m *meters) moved(ctx context.Context, proposed int64) {
	if proposed > 0 {
		m.lag.Record(ctx, max(time.Since(time.Unix(0, proposed)).Seconds(), 0))
	}
}
