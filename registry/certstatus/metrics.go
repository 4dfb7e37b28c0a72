package certstatus

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxSeries bounds the certificates in the metrics.
const maxSeries = 1000

type sample struct {
	in                         registry.NamespaceKey
	name                       string
	expires, expiring, failing int64
	// expired is 1 if the certificate has expired and a gateway names it.
	expired int64
	// rank is the number of more urgent certificates of the tenant.
	rank int
}

func (s sample) labels() metric.ObserveOption {
	return metric.WithAttributes(attribute.String("tenant", s.in.Tenant), attribute.String("namespace", s.in.Namespace), attribute.String("name", s.name))
}

// Measure registers the metrics of the certificates in the current view.
func Measure(m metric.Meter, view func() *registry.View) error {
	expiry, err1 := m.Int64ObservableGauge("supercluster.gateway.certificate.expiry", metric.WithUnit("s"), metric.WithDescription(
		"Expiry time of a stored certificate in seconds since the Unix epoch, by tenant, namespace and name. Only the 1,000 most urgent certificates are reported."))
	expiring, err2 := m.Int64ObservableGauge("supercluster.gateway.certificate.expiring", metric.WithDescription(
		"1 if a stored certificate has expired, or has less than 14 days and less than a fifth of its lifetime left; otherwise 0."))
	failed, err3 := m.Int64ObservableGauge("supercluster.gateway.certificate.failing", metric.WithDescription(
		"1 if a certificate with ACME waits for its order to start, its renewal is overdue, or its last order failed; otherwise 0."))
	expired, err4 := m.Int64ObservableGauge("supercluster.gateway.certificate.expired", metric.WithDescription(
		"1 if a stored certificate has expired and a gateway names it; otherwise 0."))
	missing, err5 := m.Int64ObservableGauge("supercluster.gateway.certificate.missing", metric.WithDescription(
		"1 for each gateway that names a certificate that this region does not have or that it must not use, by tenant, namespace and name of the gateway."))
	_, err6 := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		v := view()
		uses := Uses(v)
		for _, s := range mostUrgent(incompleteGateways(v, uses)) {
			o.ObserveInt64(missing, 1, s.labels())
		}
		for _, s := range mostUrgent(samples(v, uses, time.Now())) {
			labels := s.labels()
			if s.expires != 0 {
				o.ObserveInt64(expiry, s.expires, labels)
			}
			o.ObserveInt64(expiring, s.expiring, labels)
			o.ObserveInt64(expired, s.expired, labels)
			o.ObserveInt64(failed, s.failing, labels)
		}
		return nil
	}, expiry, expiring, failed, expired, missing)
	if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics of gateway certificates")
	}
	return nil
}

// incompleteGateways returns a sample for each gateway that names a missing certificate, or one that it must not use.
func incompleteGateways(v *registry.View, uses map[registry.Ref][]registry.GatewayKey) (all []sample) {
	var keys []registry.GatewayKey
	for ref, gateways := range uses {
		c, exists := v.Certificate(ref.NamespaceKey, ref.Name)
		for _, g := range gateways {
			name := strings.TrimPrefix(ref.Tenant+"/"+ref.Namespace+"/"+ref.Name, g.Tenant+"/")
			if !exists || g.NamespaceKey != ref.NamespaceKey && c.Message.GetChain() != "" && registry.WhyUnused(v, g, name) != "" {
				keys = append(keys, g)
			}
		}
	}
	slices.SortFunc(keys, registry.GatewayKey.Compare)
	for _, k := range slices.Compact(keys) {
		all = append(all, sample{in: k.NamespaceKey, name: k.Name})
	}
	return all
}

func samples(v *registry.View, uses map[registry.Ref][]registry.GatewayKey, now time.Time) (all []sample) {
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			in := registry.NamespaceOf(tenant.GetName(), namespace.GetName())
			for _, r := range v.ProxyRecords(in, []record.Kind{record.KindCertificate}) {
				if c, ok := v.Certificate(in, r.Name); ok {
					all = append(all, sampleOf(in, r.Name, c.Message, len(uses[registry.CertificateRef(in, r.Name)]) > 0, now))
				}
			}
		}
	}
	return all
}

func sampleOf(in registry.NamespaceKey, name string, c *pb.TLSCertificate, used bool, now time.Time) sample {
	s := sample{in: in, name: name, expires: c.GetExpires().GetSeconds()}
	if v := ValidityOf(c, now); v == Expiring || v == Expired {
		s.expiring = 1
		if used && v == Expired {
			s.expired = 1
		}
	}
	if failing(c, now) {
		s.failing = 1
	}
	return s
}

// mostUrgent prefers certificates with a problem, and takes turns among tenants so that one cannot hide the alerts of others.
func mostUrgent(all []sample) []sample {
	slices.SortStableFunc(all, func(a, b sample) int {
		return cmp.Or(cmp.Compare(b.expired, a.expired), cmp.Compare(b.expiring, a.expiring), cmp.Compare(b.failing, a.failing), cmp.Compare(a.expires, b.expires))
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
