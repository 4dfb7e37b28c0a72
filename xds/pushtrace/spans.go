package pushtrace

import (
	"context"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"supercluster/internal/security/redact"
	"supercluster/xds/resources"
)

// detailedWrites is the number of writes of one push that get all spans. The others get only the
// last acknowledgement and the first rejection, so that a burst does not fill the export queue.
const detailedWrites = 16

func (p *Push) createSpans() {
	acked, rejected, gone := p.counts[Acknowledged], p.counts[Rejected], p.counts[Disconnected]
	proxies := acked + rejected + gone + p.awaited
	if proxies == 0 {
		return
	}
	counts := trace.WithAttributes(
		attribute.Int("supercluster.batch", len(p.writes)), attribute.Int("supercluster.xds.proxies", proxies),
		attribute.Int("supercluster.xds.acknowledged", acked), attribute.Int("supercluster.xds.rejected", rejected),
		attribute.Int("supercluster.xds.disconnected", gone), attribute.Int("supercluster.xds.pending", p.awaited),
	)
	acks, nacks := p.acks, p.nacks
	for n, w := range p.writes {
		if n == detailedWrites {
			acks, nacks = acks[max(len(acks)-1, 0):], nacks[:min(len(nacks), 1)]
		}
		ctx, span := p.recorder.tracer.Start(trace.ContextWithSpanContext(context.Background(), w.parent), "xds.push",
			trace.WithTimestamp(p.began), counts, trace.WithAttributes(attribute.Int64("supercluster.revision", int64(w.at.Revision))))
		for _, r := range acks {
			p.responseSpan(ctx, "xds.ack", r)
		}
		for _, r := range nacks {
			p.responseSpan(ctx, "xds.nack", r)
		}
		if rejected > 0 {
			span.SetStatus(codes.Error, fmt.Sprintf("%d of %d proxies rejected the update", rejected, proxies))
		} else if p.awaited > 0 {
			span.SetStatus(codes.Error, fmt.Sprintf("%d of %d proxies did not respond", p.awaited, proxies))
		}
		span.End(trace.WithTimestamp(p.last))
	}
}

// responseSpan creates the span of one proxy. Its ID and its reason are chosen by the client, and
// can contain a token.
func (p *Push) responseSpan(ctx context.Context, name string, r Response) {
	var types []string
	for t := range resources.Type(resources.Types) {
		if r.Types&(1<<t) != 0 {
			types = append(types, t.String())
		}
	}
	_, span := p.recorder.tracer.Start(ctx, name, trace.WithTimestamp(r.Sent), trace.WithAttributes(
		attribute.String("supercluster.proxy", redact.All(r.Proxy)), attribute.StringSlice("supercluster.xds.types", types)))
	if r.Outcome == Rejected {
		span.SetStatus(codes.Error, redact.All(r.Reason))
	}
	span.End(trace.WithTimestamp(r.received))
}
