package certstatus

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxSeries bounds the certificates in the metrics.
const maxSeries = 1000

type sample struct {
	in                         registry.NamespaceKey
	name                       string
	expires, expiring, failing int64
	// rank is the number of more urgent certificates of the tenant.
	rank int
}

// Measure registers the metrics of the certificates in the current view.
func Measure(m metric.Meter, view func() *registry.View) error {
	expiry, err1 := m.Int64ObservableGauge("supercluster.gateway.certificate.expiry", metric.WithUnit("s"), metric.WithDescription(
		"Expiry time of a stored certificate in seconds since the Unix epoch, by tenant, namespace and name. Only the 1,000 most urgent certificates are reported."))
	expiring, err2 := m.Int64ObservableGauge("supercluster.gateway.certificate.expiring", metric.WithDescription(
		"1 if a stored certificate has expired, or has less than 14 days and less than a fifth of its lifetime left; otherwise 0."))
	failed, err3 := m.Int64ObservableGauge("supercluster.gateway.certificate.failing", metric.WithDescription(
		"1 if a certificate with ACME has not been issued yet, its renewal is overdue, or its last order failed; otherwise 0."))
	_, err4 := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for _, s := range mostUrgent(samples(view(), time.Now())) {
			labels := metric.WithAttributes(attribute.String("tenant", s.in.Tenant), attribute.String("namespace", s.in.Namespace), attribute.String("name", s.name))
			if s.expires != 0 {
				o.ObserveInt64(expiry, s.expires, labels)
			}
			o.ObserveInt64(expiring, s.expiring, labels)
			o.ObserveInt64(failed, s.failing, labels)
		}
		return nil
	}, expiry, expiring, failed)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics of gateway certificates")
	}
	return nil
}

func samples(v *registry.View, now time.Time) (all []sample) {
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			in := registry.NamespaceOf(tenant.GetName(), namespace.GetName())
			for _, r := range v.ProxyRecords(in, []record.Kind{record.KindCertificate}) {
				if c, ok := v.Certificate(in, r.Name); ok {
					all = append(all, sampleOf(in, r.Name, c.Message, now))
				}
			}
		}
	}
	return all
}

func sampleOf(in registry.NamespaceKey, name string, c *pb.TLSCertificate, now time.Time) sample {
	s := sample{in: in, name: name, expires: c.GetExpires().GetSeconds()}
	if v := ValidityOf(c, now); v == Expiring || v == Expired {
		s.expiring = 1
	}
	if failing(c, now) {
		s.failing = 1
	}
	return s
}

// mostUrgent prefers certificates with a problem, and takes turns among tenants so that one cannot hide the alerts of others.
func mostUrgent(all []sample) []sample {
	slices.SortStableFunc(all, func(a, b sample) int {
		return cmp.Or(cmp.Compare(b.expiring, a.expiring), cmp.Compare(b.failing, a.failing), cmp.Compare(a.expires, b.expires))
	})
	counts := map[string]int{}
	for i, s := range all {
		all[i].rank = counts[s.in.Tenant]
		counts[s.in.Tenant]++
	}
	slices.SortStableFunc(all, func(a, b sample) int {
		return cmp.Or(cmp.Compare(b.expiring|b.failing, a.expiring|a.failing), cmp.Compare(a.rank, b.rank))
	})
	return all[:min(len(all), maxSeries)]
}
