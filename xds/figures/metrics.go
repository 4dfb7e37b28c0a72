package figures

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/resources"
)

// instruments are read when metrics are collected.
type instruments struct {
	answers, times      [2]metric.Int64ObservableCounter // of services and of routes
	active, connections metric.Int64ObservableGauge
	backends, proxies   metric.Int64ObservableGauge
	dropped             metric.Int64ObservableCounter
}

func (s *Server) measure(m metric.Meter) error {
	if m == nil {
		m = noop.NewMeterProvider().Meter("")
	}
	var (
		i     instruments
		all   []metric.Observable
		wrong error
	)
	counter := func(name, unit, text string) metric.Int64ObservableCounter {
		c, err := m.Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(text))
		all, wrong = append(all, c), errors.Join(wrong, err)
		return c
	}
	gauge := func(name, unit, text string) metric.Int64ObservableGauge {
		g, err := m.Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(text))
		all, wrong = append(all, g), errors.Join(wrong, err)
		return g
	}
	const within = " that Envoy proxies completed within le seconds, for histogram_quantile, by "
	i.answers[0] = counter("supercluster.traffic.requests", "{request}", "Requests that Envoy proxies completed, by service and status class.")
	i.answers[1] = counter("supercluster.traffic.route.requests", "{request}", "Requests that Envoy proxies completed, by route and status class.")
	i.times[0] = counter("supercluster.traffic.requests.within", "{request}", "Requests"+within+"service.")
	i.times[1] = counter("supercluster.traffic.route.requests.within", "{request}", "Requests"+within+"route.")
	i.active = gauge("supercluster.traffic.active", "{request}", "Requests in flight in Envoy proxies, by service.")
	i.connections = gauge("supercluster.traffic.connections", "{connection}", "Connections from Envoy proxies to instances, by service.")
	i.backends = gauge("supercluster.traffic.backends", "{instance}",
		"Instances of services that receive requests, by state. healthy: all instances eligible for requests; ejected: the largest number that a single Envoy has ejected for failures.")
	i.proxies = gauge("supercluster.traffic.proxies", "{proxy}", "Envoy proxies that send their metrics to this node.")
	i.dropped = counter("supercluster.traffic.dropped", "{figure}", "Envoy metrics dropped because they exceeded a limit, and reports skipped for lack of CPU time.")
	_, err := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s.observe(o, &i)
		return nil
	}, all...)
	return errors.Join(wrong, err)
}

func (s *Server) observe(o metric.Observer, i *instruments) {
	for _, t := range s.namedServices() {
		at := attributes(of(t))
		o.ObserveInt64(i.active, int64(t.GetActiveRequests()), at)
		o.ObserveInt64(i.connections, int64(t.GetConnections()), at)
		o.ObserveInt64(i.backends, int64(t.GetEjectedBackends()), at, metric.WithAttributes(attribute.String("state", "ejected")))
		if t.HealthyBackends != nil {
			o.ObserveInt64(i.backends, int64(t.GetHealthyBackends()), at, metric.WithAttributes(attribute.String("state", "healthy")))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o.ObserveInt64(i.proxies, int64(len(s.table.proxies)))
	o.ObserveInt64(i.dropped, s.table.dropped+s.skipped.Load())
	for w, x := range s.table.names {
		at, n := attributes(w), 0
		if w.route {
			n = 1
		}
		for class, count := range x.answers {
			o.ObserveInt64(i.answers[n], int64(count), at, metric.WithAttributes(attribute.String("code", fmt.Sprintf("%dxx", class+1))))
		}
		below := 0.0
		for b, count := range x.times {
			below += count
			o.ObserveInt64(i.times[n], int64(below), at, metric.WithAttributes(attribute.String("le", bound(b))))
		}
	}
}

// namedServices returns the traffic of at most Limits.Named services. Those that the counters name come first, and the
// others are chosen by name, so that the same series appear in each collection.
func (s *Server) namedServices() []*pb.Traffic {
	all := s.Traffic(pb.TrafficBy_TRAFFIC_BY_SERVICE)
	if len(all) <= s.limits.Named {
		return all
	}
	var named, others []*pb.Traffic
	s.mu.Lock()
	for _, t := range all {
		if s.table.names[of(t)] != nil {
			named = append(named, t)
		} else {
			others = append(others, t)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(others, func(a, b *pb.Traffic) int { return of(a).compare(of(b)) })
	return append(named, others...)[:s.limits.Named]
}

func (w who) compare(o who) int {
	return cmp.Or(cmp.Compare(w.tenant, o.tenant), cmp.Compare(w.namespace, o.namespace), cmp.Compare(w.name, o.name), cmp.Compare(w.port, o.port))
}

func attributes(w who) metric.MeasurementOption {
	kind := "service"
	if w.route {
		kind = "route"
	}
	all := []attribute.KeyValue{attribute.String("tenant", w.tenant), attribute.String("namespace", w.namespace), attribute.String(kind, w.name)}
	if w.port != "" {
		all = append(all, attribute.String("port", w.port))
	}
	return metric.WithAttributes(all...)
}

// bound is the upper one of a bucket in seconds.
func bound(bucket int) string {
	if bucket == len(resources.FigureBounds) {
		return "+Inf"
	}
	return strconv.FormatFloat(resources.FigureBounds[bucket]/1000, 'g', -1, 64)
}
