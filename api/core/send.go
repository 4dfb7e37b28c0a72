package core

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/propagation"

	"supercluster/federation"
	"supercluster/registry"
)

// Send makes a call that another API has authorized and encoded in another region, with the trace and
// the metrics of a forwarded call. It does not repeat the call.
func (f *Forwards) Send(ctx context.Context, to *registry.RegionView, call *federation.ForwardedCall, write bool) ([]byte, error) {
	call.TraceParent = f.traceParent(ctx)
	began := time.Now()
	answer, err := f.cfg.Homes.Forward(ctx, to.ID, call)
	f.metrics.count(ctx, to.Name, write, err, time.Since(began))
	return answer, err
}

// traceParent returns the header that continues the trace of a call, or "" if traces are off.
func (f *Forwards) traceParent(ctx context.Context) string {
	if !f.cfg.Traced {
		return ""
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	return carrier.Get("traceparent")
}
