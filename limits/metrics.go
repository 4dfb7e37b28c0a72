package limits

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

type metrics struct {
	decisions metric.Int64Counter
	evicted   atomic.Int64
}

func (s *Service) measure(m metric.Meter) error {
	value := func(n interface{ Load() int64 }) metric.Int64ObservableOption {
		return metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error { o.Observe(n.Load()); return nil })
	}
	var errs [4]error
	s.metrics.decisions, errs[0] = m.Int64Counter("supercluster.limits.decisions",
		metric.WithDescription("Requests that this node counted for global limits, by tenant, namespace, policy, unit (requests, connections) and result (admitted, refused, failed)."))
	_, errs[1] = m.Int64ObservableGauge("supercluster.limits.keys", value(&s.keys),
		metric.WithDescription("Global limit keys that this node is tracking."))
	_, errs[2] = m.Int64ObservableGauge("supercluster.limits.connections", value(&s.streams),
		metric.WithDescription("Open connections that this node is tracking for connection limits."))
	_, errs[3] = m.Int64ObservableCounter("supercluster.limits.evicted", value(&s.metrics.evicted),
		metric.WithDescription("Global limit keys evicted to make room for new keys."))
	return errors.Join(errs[:]...)
}

// The values of the attribute result.
const (
	resultAdmitted = "admitted"
	resultRefused  = "refused"
	resultFailed   = "failed"
)

// count counts a request once for each policy of some limits.
func (m *metrics) count(all []charge, admitted bool, err error) {
	result := resultRefused
	if err != nil {
		result = resultFailed
	} else if admitted {
		result = resultAdmitted
	}
	var last [3]string // the rates of a policy follow each other
	for _, x := range all {
		if policy := [3]string{x.rule.Tenant, x.rule.Namespace, x.rule.Policy}; policy != last {
			last = policy
			m.add(x.table, result, 1)
		}
	}
}

func (m *metrics) add(t *table, result string, requests uint32) {
	if requests == 0 {
		return
	}
	unit := "connections"
	if t.rule.IsRate() {
		unit = "requests"
	}
	m.decisions.Add(context.Background(), int64(requests), metric.WithAttributes(
		attribute.String("namespace", t.rule.Namespace), attribute.String("policy", t.rule.Policy), attribute.String("result", result),
		attribute.String("tenant", t.rule.Tenant), attribute.String("unit", unit)))
}
