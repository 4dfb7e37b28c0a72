package testotlp

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	coltrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"

	"supercluster/test/testutil/testgrpc"
)

// TraceCollector takes spans as an OTLP collector does and remembers which trace each belongs to.
type TraceCollector struct {
	coltrace.UnimplementedTraceServiceServer
	mu     sync.Mutex
	Traces map[string][]string // trace id -> region and name of each span
}

// Export implements the trace service.
func (c *TraceCollector) Export(_ context.Context, r *coltrace.ExportTraceServiceRequest) (*coltrace.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, rs := range r.ResourceSpans {
		region := ""
		for _, a := range rs.GetResource().GetAttributes() {
			if a.GetKey() == "supercluster.region" {
				region = a.GetValue().GetStringValue()
			}
		}
		for _, ss := range rs.ScopeSpans {
			for _, s := range ss.Spans {
				c.Traces[string(s.TraceId)] = append(c.Traces[string(s.TraceId)], region+":"+s.Name)
			}
		}
	}
	return &coltrace.ExportTraceServiceResponse{}, nil
}

// Joined reports whether one trace has a span of each name.
func (c *TraceCollector) Joined(names ...string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, spans := range c.Traces {
		all := strings.Join(spans, " ") + " "
		if !slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(all, name+" ") }) {
			return true
		}
	}
	return false
}

// CollectTraces runs a TraceCollector and gives its URL.
func CollectTraces(t *testing.T) (*TraceCollector, string) {
	t.Helper()
	c := &TraceCollector{Traces: map[string][]string{}}
	server := grpc.NewServer()
	coltrace.RegisterTraceServiceServer(server, c)
	return c, "http://" + testgrpc.Serve(t, server).String()
}
