package callgraph

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/registry"
	"supercluster/xds/sidecar"
)

// total counts the calls to a destination for the metrics.
type total struct {
	allowed, denied, audited uint64
	last                     time.Time
}

func (t *total) add(o *tally, now time.Time) {
	t.allowed, t.denied, t.audited, t.last = t.allowed+o.allowed, t.denied+o.denied, t.audited+o.audited, now
}

// totalOf finds or creates a total. Destinations beyond the limit share a series with empty labels.
func (s *Store) totalOf(destination registry.ServiceKey) *total {
	if s.totals[destination] == nil && len(s.totals) >= s.cfg.Limits.Named {
		destination = registry.ServiceKey{}
	}
	if s.totals[destination] == nil {
		s.totals[destination] = &total{}
	}
	return s.totals[destination]
}

func (s *Store) measure(m metric.Meter) error {
	if m == nil {
		return nil
	}
	calls, err1 := m.Int64ObservableCounter("supercluster.mesh.calls", metric.WithUnit("{call}"),
		metric.WithDescription("Requests and TCP connections in the service graph, by destination and outcome: allowed, audited or denied."))
	edges, err2 := m.Int64ObservableGauge("supercluster.mesh.graph.edges", metric.WithUnit("{edge}"),
		metric.WithDescription("Edges of the service graph that this node holds."))
	dropped, err3 := m.Int64ObservableCounter("supercluster.mesh.graph.dropped", metric.WithUnit("{edge}"),
		metric.WithDescription("Reported edges that were left out of the service graph because of a limit."))
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		o.ObserveInt64(edges, int64(s.size))
		o.ObserveInt64(dropped, s.dropped)
		for k, t := range s.totals {
			for outcome, n := range [...]uint64{sidecar.Allowed: t.allowed - t.audited, sidecar.Audited: t.audited, sidecar.Denied: t.denied} {
				o.ObserveInt64(calls, int64(n), metric.WithAttributes(attribute.String("tenant", k.Tenant), attribute.String("namespace", k.Namespace),
					attribute.String("service", k.Name), attribute.String("outcome", sidecar.Outcome(outcome).String())))
			}
		}
		return nil
	}, calls, edges, dropped)
	return errors.Join(err1, err2, err3, err)
}
