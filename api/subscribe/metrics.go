package subscribe

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// cause is why a config or flag target receives its whole state.
type cause string

const (
	causeNew       cause = "new"
	causeCompacted cause = "compacted"
	causeRestored  cause = "restored"
	causeNamespace cause = "namespace"
)

type metrics struct {
	open     metric.Int64UpDownCounter
	replaces metric.Int64Counter
}

func newMetrics(meter metric.Meter) (*metrics, error) {
	open, openErr := meter.Int64UpDownCounter("supercluster.api.subscriptions", metric.WithDescription("Open subscriptions."))
	replaces, err := meter.Int64Counter("supercluster.api.subscription_replaces",
		metric.WithDescription("Config and flag targets of subscriptions that were sent in full, by cause."))
	if err = errors.Join(openErr, err); err != nil {
		return nil, err
	}
	m := &metrics{open: open, replaces: replaces}
	open.Add(context.Background(), 0)
	for _, why := range []cause{causeNew, causeCompacted, causeRestored, causeNamespace} {
		m.replaced(context.Background(), why, 0)
	}
	return m, nil
}

func (m *metrics) replaced(ctx context.Context, why cause, n int64) {
	m.replaces.Add(ctx, n, metric.WithAttributes(attribute.String("cause", string(why))))
}
