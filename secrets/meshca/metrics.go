package meshca

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

type metrics struct{ issued metric.Int64Counter }

func newMetrics(m metric.Meter, current func() *snapshot) (*metrics, error) {
	issued, err1 := m.Int64Counter("supercluster.mesh.certificates",
		metric.WithDescription("Requests to this node for a workload certificate, by outcome: issued or failed."))
	waited, err2 := m.Int64ObservableGauge("supercluster.mesh.ca.rotation_wait", metric.WithUnit("s"),
		metric.WithDescription("Seconds for which a new root of the workload CA has waited for proxies and peers; 0 if none is waiting."))
	unconfirmed, err3 := m.Int64ObservableGauge("supercluster.mesh.ca.unconfirmed",
		metric.WithDescription("1 while the workload CA signs with a root that some proxies or peers have not acknowledged; otherwise 0."))
	rejected, err4 := m.Int64ObservableGauge("supercluster.mesh.ca.rejected_peers",
		metric.WithDescription("Number of peers that publish a trust domain or a root that this region does not accept."))
	_, err5 := m.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		s := current()
		var seconds, early, peers int64
		if next := inState(s.ca, published); next != nil {
			seconds = int64(time.Since(next.GetAuthority().GetSince().AsTime()).Seconds())
		}
		if inState(s.ca, active).GetUnconfirmed() {
			early = 1
		}
		for _, p := range s.peers {
			if p.problem != "" {
				peers++
			}
		}
		o.ObserveInt64(waited, seconds)
		o.ObserveInt64(unconfirmed, early)
		o.ObserveInt64(rejected, peers)
		return nil
	}, waited, unconfirmed, rejected)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the metrics of the workload CA")
	}
	for _, outcome := range []metric.AddOption{outcomeIssued, outcomeFailed} {
		issued.Add(context.Background(), 0, outcome) // so that an alert sees the first failure as an increase
	}
	return &metrics{issued}, nil
}

var (
	outcomeIssued = metric.WithAttributes(attribute.String("outcome", "issued"))
	outcomeFailed = metric.WithAttributes(attribute.String("outcome", "failed"))
)

func (m *metrics) countIssue(ctx context.Context, err error) {
	if err == nil {
		m.issued.Add(ctx, 1, outcomeIssued)
	} else if ctx.Err() == nil && !fault.Is(err, fault.Invalid) {
		m.issued.Add(ctx, 1, outcomeFailed)
	}
}

// Validity returns the validity period of the certificate that signs, and false if there is none.
func (a *Authority) Validity() (from, until time.Time, ok bool) {
	s := inState(a.current.Load().ca, active)
	return s.GetAuthority().GetNotBefore().AsTime(), expiry(s), s != nil
}
