package stats

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var responses = [kinds]*prometheus.Desc{
	listenerKind: describe("supercluster_proxy_listener_responses_total", "Responses sent to clients.", "listener", "class"),
	serviceKind:  describe("supercluster_proxy_service_responses_total", "Responses of a service.", "service", "class"),
	routeKind:    describe("supercluster_proxy_route_responses_total", "Responses of a route.", "route", "class"),
}

var durations = [kinds]*prometheus.Desc{
	listenerKind: describe("supercluster_proxy_listener_duration_seconds", "Duration of the requests of clients.", "listener"),
	serviceKind:  describe("supercluster_proxy_service_duration_seconds", "Duration of the requests to a service.", "service"),
	routeKind:    describe("supercluster_proxy_route_duration_seconds", "Duration of the requests of a route.", "route"),
}

var (
	listenerConnections = describe("supercluster_proxy_listener_connections", "Open client connections.", "listener")
	listenerRejected    = describe("supercluster_proxy_listener_rejected_total", "Rejected client connections.", "listener")
	serviceActive       = describe("supercluster_proxy_service_active_requests", "Requests and TCP sessions in flight.", "service")
	serviceConnections  = describe("supercluster_proxy_service_connections", "Open connections to a service.", "service")
	serviceEjected      = describe("supercluster_proxy_service_ejected_endpoints", "Endpoints that are ejected.", "service")
	serviceQueued       = describe("supercluster_proxy_service_queued_requests", "Requests and TCP sessions in the queue of a service.", "service")
	serviceRejected     = describe("supercluster_proxy_service_rejected_total", "Attempts and sessions that exceeded the bounds of a service.", "service")
	serviceRetries      = describe("supercluster_proxy_service_retries_total", "Retries of requests to a service.", "service")
)

// Describe implements prometheus.Collector.
func (*Registry) Describe(to chan<- *prometheus.Desc) {
	for k := range kinds {
		to <- responses[k]
		to <- durations[k]
	}
	for _, d := range []*prometheus.Desc{listenerConnections, listenerRejected, serviceActive, serviceConnections, serviceEjected, serviceQueued, serviceRejected, serviceRetries} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (r *Registry) Collect(to chan<- prometheus.Metric) {
	for _, s := range r.list() {
		value := func(d *prometheus.Desc, t prometheus.ValueType, n *atomic.Int64) {
			to <- prometheus.MustNewConstMetric(d, t, float64(n.Load()), s.name)
		}
		switch s.kind {
		case listenerKind:
			value(listenerConnections, prometheus.GaugeValue, &s.connections)
			value(listenerRejected, prometheus.CounterValue, &s.rejected)
		case serviceKind:
			value(serviceActive, prometheus.GaugeValue, &s.active)
			value(serviceConnections, prometheus.GaugeValue, &s.connections)
			value(serviceEjected, prometheus.GaugeValue, &s.ejected)
			value(serviceQueued, prometheus.GaugeValue, &s.queued)
			value(serviceRejected, prometheus.CounterValue, &s.rejected)
			value(serviceRetries, prometheus.CounterValue, &s.retries)
		}
		s.collectResponses(to)
	}
}

// collectResponses omits a series before its first response, so that unused routes add nothing to a scrape.
func (s *series) collectResponses(to chan<- prometheus.Metric) {
	t := s.totals()
	if t == (totals{}) {
		return
	}
	for i, class := range classNames {
		to <- prometheus.MustNewConstMetric(responses[s.kind], prometheus.CounterValue, float64(t.classes[i]), s.name, class)
	}
	var count uint64
	buckets := make(map[float64]uint64, len(bounds))
	for i, n := range t.buckets {
		if count += n; i < len(bounds) {
			buckets[bounds[i].Seconds()] = count
		}
	}
	to <- prometheus.MustNewConstHistogram(durations[s.kind], count, float64(s.micros.Load())/1e6, buckets, s.name)
}
