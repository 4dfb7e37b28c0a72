package gateways

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

var (
	translationSeconds = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: "supercluster_controller_translation_duration_seconds", Help: "The time to translate all gateways and routes.",
		Buckets: prometheus.ExponentialBuckets(0.001, 4, 8),
	})
	gatewayCount = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "supercluster_controller_gateways", Help: "The Gateways and IngressClasses that are served, by whether they are programmed.",
	}, []string{"programmed"})
	clusterWrites = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "supercluster_controller_kubernetes_writes_total", Help: "Writes of statuses and of the objects of gateways to Kubernetes, by kind and result.",
	}, []string{"kind", "result"})
)

// Metrics returns the metrics of the package.
func Metrics() []prometheus.Collector {
	return []prometheus.Collector{translationSeconds, gatewayCount, clusterWrites}
}

// counted counts a write to Kubernetes, and returns its error.
func counted(kind string, err error) error {
	result := "ok"
	if reason := apierrors.ReasonForError(err); reason != "" {
		result = strings.ToLower(string(reason))
	} else if err != nil {
		result = "unavailable"
	}
	clusterWrites.WithLabelValues(kind, result).Inc()
	return err
}
