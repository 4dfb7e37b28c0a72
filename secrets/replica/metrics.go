package replica

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

var (
	directionSent     = metric.WithAttributes(attribute.String("direction", "sent"))
	directionReceived = metric.WithAttributes(attribute.String("direction", "received"))
)

type metrics struct {
	versions          metric.Int64Counter
	secrets, problems metric.Int64ObservableGauge
}

func newMetrics(meter metric.Meter, current func() *term) (*metrics, error) {
	m := &metrics{}
	var errs [4]error
	m.versions, errs[0] = meter.Int64Counter("supercluster.secrets.replication.versions",
		metric.WithDescription("Versions of secrets that were encrypted for other regions or stored in a copy, by direction: sent or received."))
	m.secrets, errs[1] = meter.Int64ObservableGauge("supercluster.secrets.replication.secrets",
		metric.WithDescription("Secrets that name other regions (direction sent) and read-only copies (direction received). Reported by the leader."))
	m.problems, errs[2] = meter.Int64ObservableGauge("supercluster.secrets.replication.problems",
		metric.WithDescription("Secrets that are not replicated as configured, by reason: unsent, unstored, collision, detached, contested or restored. Reported by the leader."))
	_, errs[3] = meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		if t := current(); t != nil {
			m.observe(o, t)
		}
		return nil
	}, m.secrets, m.problems)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the metrics of secret replication")
	}
	m.versions.Add(context.Background(), 0, directionSent)
	m.versions.Add(context.Background(), 0, directionReceived)
	return m, nil
}

func (m *metrics) observe(o metric.Observer, t *term) {
	var sent, copied int64
	problems := map[string]int64{}
	t.mu.Lock()
	for _, s := range t.tracked {
		if s.sent {
			sent++
		}
		if s.copied {
			copied++
		}
		problems[s.problem.reason]++
	}
	t.mu.Unlock()
	o.ObserveInt64(m.secrets, sent, directionSent)
	o.ObserveInt64(m.secrets, copied, directionReceived)
	for _, reason := range []string{reasonUnsent, reasonUnstored, reasonCollision, reasonDetached, reasonRestored, reasonContested} {
		if (reason == reasonRestored || reason == reasonContested) && problems[reason] == 0 {
			continue // most regions are never restored or taken over
		}
		o.ObserveInt64(m.problems, problems[reason], metric.WithAttributes(attribute.String("reason", reason)))
	}
}
