package limit

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// The values of the label unit, as in the servers' metrics.
const (
	unitRequests    = "requests"
	unitConnections = "connections"
)

type metrics struct {
	waiting           *prometheus.GaugeVec
	rejected, evicted *prometheus.CounterVec
}

func newMetrics(r prometheus.Registerer) metrics {
	return metrics{
		waiting: promauto.With(r).NewGaugeVec(prometheus.GaugeOpts{
			Name: "supercluster_proxy_limit_waiting_requests", Help: "Requests that a limit policy is delaying or queueing.",
		}, []string{"tenant", "unit"}),
		rejected: promauto.With(r).NewCounterVec(prometheus.CounterOpts{
			Name: "supercluster_proxy_limit_rejected_total", Help: "Requests that exceeded a limit policy.",
		}, []string{"tenant", "unit"}),
		evicted: promauto.With(r).NewCounterVec(prometheus.CounterOpts{
			Name: "supercluster_proxy_limit_evicted_keys_total", Help: "Keys of rates evicted to make room for new keys.",
		}, []string{"tenant"}),
	}
}

// beginWait counts a waiting request until end is called.
func (m *metrics) beginWait(tenant, unit string) (end func()) {
	g := m.waiting.WithLabelValues(tenant, unit)
	g.Inc()
	return g.Dec
}
