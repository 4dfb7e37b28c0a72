package health

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// The attribute sets are created once, to save an allocation per heartbeat and probe.
var (
	fromClient = metric.WithAttributeSet(attribute.NewSet(attribute.String("from", "client")))
	fromNode   = metric.WithAttributeSet(attribute.NewSet(attribute.String("from", "node")))
)

// metrics are the instruments of this package. An instrument that cannot be created is a no-op, and the meter logs
// the reason.
type metrics struct {
	probes      metric.Int64Counter
	delay       metric.Float64Histogram
	transitions metric.Int64Counter
	writes      metric.Int64Counter
	heartbeats  metric.Int64Counter
	held        metric.Int64Counter
	results     map[pb.CheckType]map[pb.Health]metric.MeasurementOption
}

func newMetrics(m metric.Meter, r *Runner) *metrics {
	counter := func(name, what string) metric.Int64Counter {
		c, _ := m.Int64Counter("supercluster.health."+name, metric.WithDescription(what))
		return c
	}
	out := &metrics{
		probes:      counter("probes", "Completed probes, by check type and result."),
		transitions: counter("transitions", "Health transitions written, by new health status."),
		writes:      counter("writes", "Write operations proposed and applied. One operation can contain several transitions."),
		heartbeats:  counter("heartbeats", "Heartbeats received, from clients and from other nodes."),
		held:        counter("expiries.held", "TTL check expirations that were postponed by one TTL."),
		results:     map[pb.CheckType]map[pb.Health]metric.MeasurementOption{},
	}
	out.delay, _ = m.Float64Histogram("supercluster.health.probe.delay", metric.WithUnit("s"),
		metric.WithDescription("Delay between the scheduled and the actual start of a probe."), metric.WithExplicitBucketBoundaries(0.001, 0.01, 0.1, 0.5, 1, 5))
	for kind := range pb.CheckType_name {
		byHealth := map[pb.Health]metric.MeasurementOption{}
		for h := range pb.Health_name {
			byHealth[pb.Health(h)] = metric.WithAttributeSet(attribute.NewSet(
				attribute.String("type", word(pb.CheckType(kind).String(), "CHECK_TYPE_")),
				attribute.String("result", word(pb.Health(h).String(), "HEALTH_"))))
		}
		out.results[pb.CheckType(kind)] = byHealth
	}
	out.zero()
	_, _ = m.Int64ObservableGauge("supercluster.health.sessions",
		metric.WithDescription("TTL checks assigned to this node."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			count, _ := r.sessions.counts()
			o.Observe(int64(count))
			return nil
		}))
	_, _ = m.Int64ObservableGauge("supercluster.health.checks",
		metric.WithDescription("Active checks assigned to this node."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(r.active.Load())
			return nil
		}))
	return out
}

// zero creates every counter with the value 0. Prometheus does not count the first sample of a series as an increase.
func (m *metrics) zero() {
	ctx := context.Background()
	m.writes.Add(ctx, 0)
	m.held.Add(ctx, 0)
	m.heartbeats.Add(ctx, 0, fromClient)
	m.heartbeats.Add(ctx, 0, fromNode)
	for _, h := range []pb.Health{pb.Health_HEALTH_PASSING, pb.Health_HEALTH_WARNING, pb.Health_HEALTH_CRITICAL} {
		m.transitions.Add(ctx, 0, transitionTo(h))
		for kind := range pb.CheckType_name {
			if kind := pb.CheckType(kind); registry.Probes(kind) {
				m.probes.Add(ctx, 0, m.results[kind][h])
			}
		}
	}
}

func transitionTo(h pb.Health) metric.MeasurementOption {
	return metric.WithAttributes(attribute.String("health", word(h.String(), "HEALTH_")))
}

func (m *metrics) probed(ctx context.Context, kind pb.CheckType, h pb.Health) {
	if attrs, ok := m.results[kind][h]; ok {
		m.probes.Add(ctx, 1, attrs)
	}
}

func (m *metrics) wrote(ctx context.Context, items []item) {
	m.writes.Add(ctx, 1)
	for _, it := range items {
		if !it.sameHealth {
			m.transitions.Add(ctx, 1, transitionTo(it.state.Health))
		}
	}
}

func word(name, prefix string) string { return strings.ToLower(strings.TrimPrefix(name, prefix)) }
