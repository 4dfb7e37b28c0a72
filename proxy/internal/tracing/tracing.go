// Package tracing continues or starts a W3C trace for each request of the built-in proxy, and exports the
// sampled spans over OTLP: one for the request, and one for each attempt to reach an endpoint.
//
// Spans have the names and attributes that Envoy gives them, without the query and the user agent. They use
// the bounded queues of package accesslog, so a request never waits for a collector. Everything is safe for
// concurrent use.
package tracing

import (
	"context"
	"encoding/hex"
	"math/rand/v2"

	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
)

// exporter is implemented by accesslog.Set.
type exporter interface {
	ExportSpan(cluster, source string, span *tracev1.Span)
	Run(ctx context.Context) error
}

// Set traces the listeners of a proxy.
type Set struct {
	proxyID string
	out     exporter
}

// New returns a set, which costs nothing until a span is sampled.
func New(env filter.Env) *Set {
	return &Set{proxyID: env.ID, out: accesslog.NewSet(env.Clusters, env.Log)}
}

// Run waits until ctx ends, and then exports the remaining spans.
func (s *Set) Run(ctx context.Context) error { return s.out.Run(ctx) }

// Listener returns the filter for a listener, or nil if it has no tracing. It must run once the route is known.
func (s *Set) Listener(m *pb.BuiltinTracing) filter.Filter {
	if m == nil {
		return nil
	}
	return func(r *message.Request, next filter.Next) *message.Response {
		text, _ := r.Header.Lookup(traceparent)
		parent, valid := parsePosition(text)
		if !valid {
			parent = newTrace(sample(m, r.Route))
		}
		own := parent.child()
		r.Header.Del("tracestate")
		r.Header.Del("x-client-trace-id")
		r.Header.Set(traceparent, own.String())
		if r.TraceID = hex.EncodeToString(own.trace[:]); !own.sampled {
			return next(r)
		}
		span := &requestSpan{set: s, settings: m, request: r, parent: parent, own: own}
		r.Span = span
		r.OnFinish(span.finish)
		res := next(r)
		accesslog.WatchCall(r, res)
		return res
	}
}

func sample(m *pb.BuiltinTracing, route *message.RouteInfo) bool {
	percent := m.GetPercent()
	if route != nil && route.TracePercent != nil {
		percent = *route.TracePercent
	}
	return rand.Float64() < percent/100
}
