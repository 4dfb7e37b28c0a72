package webhook

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

var (
	outcomeAccepted   = metric.WithAttributes(attribute.String("outcome", "accepted"))
	outcomeRejected   = metric.WithAttributes(attribute.String("outcome", "rejected"))
	outcomeUnanswered = metric.WithAttributes(attribute.String("outcome", "unanswered"))
)

// metrics has counters for the node, and gauges for each webhook, which disappear with it.
type metrics struct {
	requests, delivered metric.Int64Counter
	lag                 metric.Int64ObservableGauge
	failing, lastGap    metric.Float64ObservableGauge
}

func newMetrics(meter metric.Meter, current func() *term) (*metrics, error) {
	m := &metrics{}
	var errs [6]error
	m.requests, errs[0] = meter.Int64Counter("supercluster.webhook.requests",
		metric.WithDescription("Requests to the receivers of webhooks, by outcome: accepted (2xx), rejected (any other status) or unanswered."))
	m.delivered, errs[1] = meter.Int64Counter("supercluster.webhook.events",
		metric.WithDescription("Changes that the receivers of webhooks have accepted."))
	m.lag, errs[2] = meter.Int64ObservableGauge("supercluster.webhook.lag_revisions",
		metric.WithDescription("Revisions that a webhook has not processed yet, by tenant, namespace and webhook. Reported by the leader."))
	m.failing, errs[3] = meter.Float64ObservableGauge("supercluster.webhook.failing", metric.WithUnit("s"),
		metric.WithDescription("Seconds for which a webhook has been failing or disabled; 0 if it works or is paused. Reported by the leader."))
	m.lastGap, errs[4] = meter.Float64ObservableGauge("supercluster.webhook.last_gap_time", metric.WithUnit("s"), metric.WithDescription(
		"Unix time in seconds at which a webhook last reported missed changes, or the present time while a report is due; 0 if it has missed none. Reported by the leader."))
	_, errs[5] = meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		if t := current(); t != nil {
			m.observe(o, t)
		}
		return nil
	}, m.lag, m.failing, m.lastGap)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the webhook metrics")
	}
	m.delivered.Add(context.Background(), 0)
	for _, outcome := range []metric.AddOption{outcomeAccepted, outcomeRejected, outcomeUnanswered} {
		m.requests.Add(context.Background(), 0, outcome)
	}
	return m, nil
}

func (m *metrics) count(ctx context.Context, res result) {
	switch {
	case res.problem == "":
		m.requests.Add(ctx, 1, outcomeAccepted)
	case res.status != 0:
		m.requests.Add(ctx, 1, outcomeRejected)
	default:
		m.requests.Add(ctx, 1, outcomeUnanswered)
	}
}

func (m *metrics) observe(o metric.Observer, t *term) {
	head, oldest, now := t.head(), t.cfg.Oldest(), time.Now()
	for _, w := range t.running() {
		s := w.status(head, oldest)
		var failing, lastGap float64
		if since := s.GetFailingSince(); since != nil {
			failing = now.Sub(since.AsTime()).Seconds()
		}
		lastGap = float64(s.GetLastGap().GetReported().GetSeconds())
		if s.GetLastGap() != nil && lastGap == 0 && s.GetState() != statePaused {
			lastGap = float64(now.Unix())
		}
		labels := metric.WithAttributes(
			attribute.String("tenant", s.GetTenant()), attribute.String("namespace", s.GetNamespace()), attribute.String("webhook", s.GetName()))
		o.ObserveInt64(m.lag, int64(s.GetLag()), labels)
		o.ObserveFloat64(m.failing, failing, labels)
		o.ObserveFloat64(m.lastGap, lastGap, labels)
	}
}
