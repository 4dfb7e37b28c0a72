package discovery

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

// metrics has counters for the node, and gauges for each provider, which disappear with it.
type metrics struct {
	writes, changes, errors            metric.Int64Counter
	instances, held, problems, failing metric.Int64ObservableGauge
	lag                                metric.Float64ObservableGauge
}

func newMetrics(meter metric.Meter, current func() *term) (*metrics, error) {
	var errs []error
	counter := func(name, description string) metric.Int64Counter {
		c, err := meter.Int64Counter(name, metric.WithDescription(description))
		if errs = append(errs, err); err == nil {
			c.Add(context.Background(), 0)
		}
		return c
	}
	gauge := func(name, description string) metric.Int64ObservableGauge {
		g, err := meter.Int64ObservableGauge(name, metric.WithDescription(description+" Reported by the leader."))
		errs = append(errs, err)
		return g
	}
	lag, err := meter.Float64ObservableGauge("supercluster.discovery.lag", metric.WithUnit("s"),
		metric.WithDescription("Seconds for which the registry may be behind the source of a provider. Reported by the leader."))
	m := &metrics{
		writes:    counter("supercluster.discovery.writes", "Transactions in which discovery providers have written instances."),
		changes:   counter("supercluster.discovery.changes", "Instances that discovery providers have added, changed or removed."),
		errors:    counter("supercluster.discovery.errors", "Failed attempts of discovery providers to reach their sources or to write."),
		instances: gauge("supercluster.discovery.instances", "Imported instances, by tenant, namespace and discovery resource."),
		held:      gauge("supercluster.discovery.held_instances", "Instances whose removal the guard of a provider is holding back."),
		problems:  gauge("supercluster.discovery.problems", "Objects of a source that are not imported, or only in part."),
		failing:   gauge("supercluster.discovery.failing", "1 while a provider has an error, and otherwise 0."),
		lag:       lag,
	}
	_, callbackErr := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		if t := current(); t != nil {
			m.observe(o, t)
		}
		return nil
	}, m.instances, m.held, m.problems, m.failing, m.lag)
	if err := errors.Join(append(errs, err, callbackErr)...); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the discovery metrics")
	}
	return m, nil
}

func (m *metrics) wrote(ctx context.Context, instances int) {
	m.writes.Add(ctx, 1)
	m.changes.Add(ctx, int64(instances))
}

func (m *metrics) observe(o metric.Observer, t *term) {
	for _, w := range t.allWorkers() {
		s := w.status(time.Now())
		if s == nil {
			continue
		}
		var failing int64
		if s.GetState() == stateFailing {
			failing = 1
		}
		labels := metric.WithAttributes(
			attribute.String("tenant", w.ref.Tenant), attribute.String("namespace", w.ref.Namespace), attribute.String("discovery", w.ref.Name))
		o.ObserveInt64(m.instances, int64(s.GetInstances()), labels)
		o.ObserveInt64(m.held, int64(s.GetHeld()), labels)
		o.ObserveInt64(m.problems, int64(s.GetProblemCount()), labels)
		o.ObserveInt64(m.failing, failing, labels)
		o.ObserveFloat64(m.lag, s.GetLag().AsDuration().Seconds(), labels)
	}
}
