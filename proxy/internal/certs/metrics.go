package certs

import (
	"crypto/tls"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

var expiryDesc = prometheus.NewDesc("supercluster_proxy_certificate_expiry_seconds",
	"Expiry time of a loaded certificate in seconds since the Unix epoch.", []string{"secret", "host"}, nil)

// Describe implements prometheus.Collector.
func (s *Store) Describe(out chan<- *prometheus.Desc) { out <- expiryDesc }

// Collect implements prometheus.Collector.
func (s *Store) Collect(out chan<- prometheus.Metric) {
	for name, secret := range s.secrets.Range {
		pair, ok := secret.(*tls.Certificate)
		if !ok {
			continue
		}
		host := pair.Leaf.Subject.CommonName
		if len(pair.Leaf.DNSNames) > 0 {
			host = pair.Leaf.DNSNames[0]
		}
		out <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(pair.Leaf.NotAfter.Unix()), name.(string), strings.ToValidUTF8(host, "?"))
	}
}
