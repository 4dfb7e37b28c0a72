package server

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

// callMetrics counts and times calls. The attributes of successful calls are made once: making them for
// each call would cost more than counting it.
type callMetrics struct {
	seconds metric.Float64Histogram
	ok      map[string][]metric.RecordOption
}

func newCallMetrics(meter metric.Meter) (*callMetrics, error) {
	m := &callMetrics{ok: map[string][]metric.RecordOption{}}
	var err error
	m.seconds, err = meter.Float64Histogram("supercluster.api.duration", metric.WithUnit("s"),
		metric.WithDescription("Time from decoding the request headers to the response, by method and outcome."),
		metric.WithExplicitBucketBoundaries(0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.5, 2.5, 10))
	if err != nil {
		return nil, err
	}
	return m, nil
}

// add prepares the attributes of a method.
func (m *callMetrics) add(method string) {
	m.ok[method] = recordOption(method, "ok")
}

func recordOption(method, outcome string) []metric.RecordOption {
	set := attribute.NewSet(attribute.String("method", method), attribute.String("outcome", outcome))
	return []metric.RecordOption{metric.WithAttributeSet(set)}
}

func (m *callMetrics) record(ctx context.Context, r *row, kind *fault.Kind, elapsed time.Duration) {
	if !m.seconds.Enabled(ctx) {
		return
	}
	opts := m.ok[r.fullName]
	if kind != nil {
		opts = recordOption(r.fullName, kind.String())
	}
	m.seconds.Record(ctx, elapsed.Seconds(), opts...)
}
