package xds

import (
	"context"
	"fmt"
	"strings"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/xds/pushtrace"
)

// tracedTrial publishes every change as a traced write.
type tracedTrial struct {
	*trial
	spans *tracetest.SpanRecorder
}

func newTracedTrial(t failer) tracedTrial {
	x := tracedTrial{newTrial(t), tracetest.NewSpanRecorder()}
	x.variants.pushes = pushtrace.New(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(x.spans)).Tracer("test"))
	return x
}

func (x tracedTrial) publishTraced() {
	at := record.Position{Shard: record.ShardData, Revision: x.registry.View().At().Data}
	x.variants.pushes.Expect(at, trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}, TraceFlags: trace.FlagsSampled,
	}))
	x.publish()
}

// expectSpans ends the open pushes and compares their spans, one per line.
func (x tracedTrial) expectSpans(want ...string) {
	x.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	x.variants.pushes.Run(ctx)
	var got []string
	for _, s := range x.spans.Ended() {
		line := s.Name()
		for _, a := range s.Attributes() {
			if name, ok := strings.CutPrefix(string(a.Key), "supercluster.xds."); ok && name == "types" {
				line += fmt.Sprint(" ", a.Value.AsStringSlice())
			} else if ok && name != "proxies" && a.Value.AsInt64() > 0 {
				line += fmt.Sprintf(" %s=%d", name, a.Value.AsInt64())
			}
		}
		got = append(got, line)
	}
	x.spans.Reset()
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		x.t.Fatalf("spans %q, want %q", got, want)
	}
}

func TestTrace_EndsWithTheLastAcknowledgement(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			x := newTracedTrial(t)
			d, hosts := x.edge(protocol, 1), "route"
			if protocol == "hosts" {
				hosts = "host"
			}
			x.registry.Register(t, "cart", 9003)
			x.registry.Route(t, "cart", "cart.example", "/", "cart")
			x.publishTraced()
			d.settle()
			x.expectSpans("xds.ack [cluster "+hosts+"]", "xds.push acknowledged=1")

			// The push does not wait for the removal of the cluster.
			x.limits.Linger = x.limits.Acknowledge
			x.registry.DeleteRoute(t, "cart")
			x.publishTraced()
			d.settle()
			x.expectSpans("xds.ack ["+hosts+"]", "xds.push acknowledged=1")

			x.registry.Register(t, "unrouted", 9004)
			x.publishTraced()
			d.settle()
			x.expectSpans()
			if d.s.deliveries != nil {
				t.Errorf("the stream keeps %d deliveries", len(d.s.deliveries))
			}
		})
	}
}

func TestTrace_Outcomes(t *testing.T) {
	x := newTracedTrial(t)
	accepts, rejects, leaves, stalls := x.edge("hosts", 1), x.edge("hosts", 2), x.edge("hosts", 3), x.edge("hosts", 4)
	x.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
	x.publishTraced()
	accepts.settle()
	rejects.expect("cluster [web]")
	rejects.nack(cds)
	leaves.disconnect()
	stalls.expect("cluster [web]")
	if trace.SpanContextFromContext(rejects.s.reporter.push.Context()).TraceID() != (trace.TraceID{1}) {
		t.Error("the log record of the rejection has no trace")
	}
	x.expectSpans("xds.ack [cluster host]", "xds.nack [cluster]", "xds.push acknowledged=1 rejected=1 disconnected=1 pending=1")

	x.registry.Route(t, "more", "more.example", "/", "web")
	x.publishTraced()
	if len(stalls.s.deliveries) != 1 {
		t.Errorf("a stalled stream keeps %d deliveries, want only that of the open push", len(stalls.s.deliveries))
	}
}

// The answer to a response that was sent before a write says nothing about that write.
func TestTrace_IgnoresAnswersToEarlierResponses(t *testing.T) {
	x := newTracedTrial(t)
	d := x.edge("hosts", 1)
	d.send(eds, add("web"))
	d.settle()
	for _, tt := range []struct {
		answer func()
		want   []string
	}{
		{func() { d.ack(eds) }, []string{"xds.push pending=1"}},
		{func() { d.nack(eds); d.settle() }, []string{"xds.ack [endpoint]", "xds.push acknowledged=1"}},
	} {
		x.registry.Register(t, "web", 9100+int(x.registry.View().At().Data))
		x.publish()
		d.expect("endpoint [web]")
		x.registry.Register(t, "web", 9100+int(x.registry.View().At().Data))
		x.publishTraced()
		tt.answer()
		x.expectSpans(tt.want...)
		d.settle()
	}
}

// BenchmarkTracedPush compares a change that 1,000 proxies acknowledge, with and without a trace.
func BenchmarkTracedPush(b *testing.B) {
	for _, traced := range []bool{false, true} {
		b.Run(fmt.Sprint("traced=", traced), func(b *testing.B) {
			x := newTracedTrial(b)
			for key := range uint64(1000) {
				d := x.edge("hosts", key)
				d.send(eds, add("web"))
				d.settle()
			}
			go x.variants.pushes.Run(b.Context())
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				x.registry.Register(b, "web", 9001, func(in *pb.Instance) { in.Port += uint32(1 + n%2) })
				if traced {
					x.publishTraced()
				} else {
					x.publish()
				}
				for _, d := range x.clients {
					d.settle()
				}
			}
		})
	}
}
