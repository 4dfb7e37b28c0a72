package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/certstatus"
	"supercluster/secrets/meshca"
	"supercluster/secrets/tlsfiles"
)

// newTLSFiles reloads the certificate of this node, and reports when it and the region's CAs expire.
func newTLSFiles(e env, authority *meshca.Authority, api *pendingAPI) feature {
	report := expiryReport{e, authority}
	return feature{
		parts: []lifecycle.Part{{Name: "TLS files", Run: e.followTLS}},
		api:   func(c *server.Config) { c.TLS, c.Certificates = e.openTLS(), report.describeCertificates },
		err:   report.measureCertificates(api.serving),
	}
}

// loadTLS reads the certificate of this node. One that no other node could accept is refused, now and when its files change.
func (p *process) loadTLS(now time.Time) (err error) {
	if p.tlsFiles, err = loadTLS(p.config, now); err != nil || p.tlsFiles == nil {
		return err
	}
	p.tlsFiles.Accept = func(next *tlsfiles.Identity) error {
		certain, likely := misfits(p.config, next, time.Now())
		if certain == nil && likely != nil {
			p.telemetry.Log().Warn("other nodes may reject this node's certificate", "error", likely)
		}
		return certain
	}
	return p.tlsFiles.Accept(p.tlsFiles)
}

// followTLS keeps the certificate of this node that of its files.
func (p *process) followTLS(ctx context.Context) error {
	if p.tlsFiles == nil {
		<-ctx.Done()
		return nil
	}
	return p.tlsFiles.Run(ctx, p.telemetry.Log())
}

func (p *process) serverTLS() *tls.Config {
	if p.tlsFiles == nil {
		return nil
	}
	return p.tlsFiles.Server()
}

// openTLS is that of the API, which tells who has no certificate whether this node is well.
func (p *process) openTLS() *tls.Config {
	if p.tlsFiles == nil {
		return nil
	}
	return p.tlsFiles.OpenServer()
}

func (p *process) clientTLS() *tls.Config {
	if p.tlsFiles == nil {
		return nil
	}
	return p.tlsFiles.Client()
}

func (p *process) nodeCAs() func() *x509.CertPool {
	if p.tlsFiles == nil {
		return nil
	}
	return p.tlsFiles.CAs
}

// certificate is one that ends some day, and what it is for.
type certificate struct {
	use string
	tlsfiles.Ends
}

// expiryReport shows the validity of certificates in the API and in metrics.
type expiryReport struct {
	env
	authority *meshca.Authority
}

// certificates lists those that somebody has to renew.
func (r expiryReport) certificates() (all []certificate) {
	if r.tlsFiles != nil {
		all = append(all, certificate{"server", r.tlsFiles.Certificate()}, certificate{"client-ca", r.tlsFiles.CA()})
	}
	if r.identity != nil {
		all = append(all, certificate{"identity-ca", tlsfiles.Ends{From: r.identity.Root.NotBefore, Until: r.identity.Root.NotAfter}})
	}
	if from, until, ok := r.authority.Validity(); ok {
		all = append(all, certificate{"workload-ca", tlsfiles.Ends{From: from, Until: until}})
	}
	return all
}

// describeCertificates is certificates in the form of the API.
func (r expiryReport) describeCertificates() (all []*pb.Certificate) {
	for _, c := range r.certificates() {
		d := &pb.Certificate{Use: c.use, NotAfter: timestamppb.New(c.Until), EndsSoon: c.Soon(time.Now())}
		if c.use == "server" {
			if err := r.tlsFiles.Refused(); err != nil {
				d.Problem = err.Error()
			}
		}
		all = append(all, d)
	}
	return all
}

// measureCertificates makes the metrics of certificates.
func (r expiryReport) measureCertificates(serving <-chan struct{}) error {
	m := r.telemetry.Meter("certificates")
	until, err1 := m.Int64ObservableGauge("supercluster.certificate.expiry", metric.WithUnit("s"), metric.WithDescription(
		"Certificate expiry time in seconds since the Unix epoch, by use: server (tls.cert), client-ca (tls.client-ca), identity-ca, workload-ca."))
	life, err2 := m.Int64ObservableGauge("supercluster.certificate.lifetime", metric.WithUnit("s"),
		metric.WithDescription("Total validity period of a certificate in seconds, by use."))
	refused, err3 := m.Int64ObservableGauge("supercluster.certificate.refused",
		metric.WithDescription("1 if the tls.* files changed but cannot be loaded, so the previous certificate is still in use; otherwise 0."))
	_, err4 := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		for _, c := range r.certificates() {
			use := metric.WithAttributes(attribute.String("use", c.use))
			o.ObserveInt64(until, c.Until.Unix(), use)
			o.ObserveInt64(life, int64(c.Until.Sub(c.From)/time.Second), use)
		}
		if r.tlsFiles != nil {
			var bad int64
			if r.tlsFiles.Refused() != nil {
				bad = 1
			}
			o.ObserveInt64(refused, bad)
		}
		return nil
	}, until, life, refused)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the certificate metrics")
	}
	return certstatus.Measure(m, func() *registry.View {
		select {
		case <-serving:
			return r.live.View()
		default:
			return registry.Empty("")
		}
	})
}
