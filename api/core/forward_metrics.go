package core

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/api/status"
)

// forwardMetrics counts calls that were handed to other regions.
type forwardMetrics struct {
	out     metric.Int64Counter
	seconds metric.Float64Histogram
}

func newForwardMetrics(meter metric.Meter) (m forwardMetrics, err error) {
	if m.out, err = meter.Int64Counter("supercluster.api.forwards",
		metric.WithDescription("Calls forwarded to another region, by home, kind and outcome.")); err != nil {
		return m, err
	}
	m.seconds, err = meter.Float64Histogram("supercluster.api.forward.duration", metric.WithUnit("s"),
		metric.WithDescription("Time from forwarding a call to another region until its response arrives."))
	return m, err
}

// OutcomeOf is how a call ended, for metrics.
func OutcomeOf(err error) attribute.KeyValue {
	if err == nil {
		return attribute.String("outcome", "ok")
	}
	return attribute.String("outcome", status.Public(err).Kind.String())
}

func (m forwardMetrics) count(ctx context.Context, home string, write bool, err error, took time.Duration) {
	kind := "read"
	if write {
		kind = "write"
	}
	set := metric.WithAttributes(attribute.String("home", home), attribute.String("kind", kind), OutcomeOf(err))
	m.out.Add(ctx, 1, set)
	m.seconds.Record(ctx, took.Seconds(), set)
}
