package consul

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/agent/consul/resolver"
	"supercluster/api/consul/wire"
)

// The sources of a response.
const (
	sourceLocal  = "local"
	sourceServer = "server"
	sourceCache  = "cache"
	sourceFailed = "failed"
)

// Metrics are the metrics of one agent.
type Metrics struct {
	requests, dns, syncs, reloads metric.Int64Counter
	// agent is nil until it is open.
	agent atomic.Pointer[Agent]
}

// NewMetrics registers the metrics.
func NewMetrics(meter metric.Meter) (*Metrics, error) {
	m := &Metrics{}
	var errs []error
	counter := func(name, description, label string, values ...string) metric.Int64Counter {
		c, err := meter.Int64Counter("supercluster.agent."+name, metric.WithDescription(description))
		if errs = append(errs, err); err == nil {
			for _, value := range values {
				c.Add(context.Background(), 0, labeled(label, value))
			}
		}
		return c
	}
	gauge := func(name, description string, observe func(*Agent, metric.Int64Observer)) {
		_, err := meter.Int64ObservableGauge("supercluster.agent."+name, metric.WithDescription(description),
			metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
				if a := m.agent.Load(); a != nil {
					observe(a, o)
				}
				return nil
			}))
		errs = append(errs, err)
	}
	m.requests = counter("requests", "HTTP requests, by the source of the response.", "source", sourceLocal, sourceServer, sourceCache, sourceFailed)
	m.dns = counter("dns.queries", "DNS queries, by the source of the answer.", "source",
		resolver.FromServer, resolver.FromCache, resolver.FromRecursor, resolver.Failed)
	m.syncs = counter("sync.writes", "Writes to the catalog, by result.", "result", "ok", "error")
	m.reloads = counter("reloads", "Reloads of the definition files, by result.", "result", "ok", "error")
	gauge("registered", "1 if the last heartbeat of the node succeeded.", func(a *Agent, o metric.Int64Observer) {
		o.Observe(map[bool]int64{true: 1}[a.syncer.Member()])
	})
	gauge("sync.rejected", "Changes that the servers reject.", func(a *Agent, o metric.Int64Observer) { o.Observe(int64(a.syncer.Rejections())) })
	gauge("cache.bytes", "Size of the cached responses.", func(a *Agent, o metric.Int64Observer) { o.Observe(int64(a.cache.Size())) })
	gauge("services", "Services of the node.", func(a *Agent, o metric.Int64Observer) { o.Observe(int64(len(a.state.Snapshot().Services))) })
	gauge("checks", "Checks of the node and its services, by status.", observeChecks)
	return m, errors.Join(errs...)
}

func observeChecks(a *Agent, o metric.Int64Observer) {
	counts := map[string]int64{wire.Passing: 0, wire.Warning: 0, wire.Critical: 0}
	for _, c := range a.state.Snapshot().Checks {
		counts[c.Check.Status]++
	}
	for status, n := range counts {
		o.Observe(n, labeled("status", status))
	}
}

func labeled(label, value string) metric.MeasurementOption {
	return metric.WithAttributes(attribute.String(label, value))
}

func resultOf(err error) metric.MeasurementOption {
	if err != nil {
		return labeled("result", "error")
	}
	return labeled("result", "ok")
}

func (m *Metrics) countRequest(source string) {
	m.requests.Add(context.Background(), 1, labeled("source", source))
}

func (m *Metrics) countDNS(source string) {
	m.dns.Add(context.Background(), 1, labeled("source", source))
}

func (m *Metrics) countSync(err error) { m.syncs.Add(context.Background(), 1, resultOf(err)) }

func (m *Metrics) countReload(err error) { m.reloads.Add(context.Background(), 1, resultOf(err)) }
