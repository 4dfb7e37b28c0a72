package pushtrace

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/goleak"

	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// recording runs a test with a running Recorder and a fake clock.
func recording(t *testing.T, test func(t *testing.T, r *Recorder, ended func() []sdktrace.ReadOnlySpan)) {
	bubble.Test(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		r := New(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans), sdktrace.WithSampler(sdktrace.AlwaysSample())).Tracer("test"))
		go r.Run(t.Context())
		test(t, r, func() []sdktrace.ReadOnlySpan { synctest.Wait(); return spans.Ended() })
	})
}

func expect(r *Recorder, revision uint64) {
	r.Expect(record.Position{Shard: record.ShardData, Revision: revision}, trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID{1, byte(revision)}, SpanID: trace.SpanID{2}, TraceFlags: trace.FlagsSampled,
	}))
}

func begin(r *Recorder, revision uint64, proxies int) *Push {
	p := r.Begin(record.Positions{Data: revision})
	for range proxies {
		p.Await()
	}
	p.Published()
	return p
}

func value(span sdktrace.ReadOnlySpan, key attribute.Key) attribute.Value {
	set := attribute.NewSet(span.Attributes()...)
	v, _ := set.Value(key)
	return v
}

func TestPush_SpansAreBoundedWithTenThousandProxies(t *testing.T) {
	recording(t, func(t *testing.T, r *Recorder, ended func() []sdktrace.ReadOnlySpan) {
		const proxies, jwt = 10_000, "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJhIn0.c2lnbmF0dXJl"
		for revision := range uint64(detailedWrites + 1) {
			expect(r, revision+1)
		}
		p, sent := begin(r, 100, proxies), time.Now()
		for n := range proxies {
			response := Response{Outcome: Acknowledged, Proxy: fmt.Sprint("edge-", n), Sent: sent}
			if n%100 == 50 {
				response.Outcome, response.Proxy, response.Reason = Rejected, jwt, "invalid "+jwt
			}
			time.Sleep(time.Millisecond)
			p.Respond(response)
		}
		byTrace := map[byte][]sdktrace.ReadOnlySpan{}
		for _, s := range ended() {
			byTrace[s.SpanContext().TraceID()[1]] = append(byTrace[s.SpanContext().TraceID()[1]], s)
		}
		spans := byTrace[1]
		if len(spans) != MaxSpans || len(byTrace[detailedWrites+1]) != 3 {
			t.Fatalf("the first write has %d spans, the last %d", len(spans), len(byTrace[detailedWrites+1]))
		}
		push, slowest, nack := spans[MaxSpans-1], spans[keptAcks], spans[keptAcks+1]
		if push.Status().Description != "100 of 10000 proxies rejected the update" || value(push, "supercluster.xds.acknowledged").AsInt64() != 9900 {
			t.Errorf("%s: %v %v", push.Name(), push.Status(), push.Attributes())
		}
		if value(slowest, "supercluster.proxy").AsString() != "edge-9999" || slowest.EndTime().Sub(sent) != 10*time.Second || !push.EndTime().Equal(slowest.EndTime()) {
			t.Errorf("the slowest proxy is %v after %v", slowest.Attributes(), slowest.EndTime().Sub(sent))
		}
		if nack.Status().Description != "invalid [redacted]" || strings.Contains(value(nack, "supercluster.proxy").AsString(), "eyJ") {
			t.Errorf("%s: %v %v", nack.Name(), nack.Status(), nack.Attributes())
		}
	})
}

func TestPush_TimesOut(t *testing.T) {
	recording(t, func(t *testing.T, r *Recorder, ended func() []sdktrace.ReadOnlySpan) {
		for revision := range uint64(3) {
			expect(r, revision+1)
		}
		begin(r, 1, 0) // affects nobody
		p := begin(r, 2, 1)
		time.Sleep(Timeout - 1)
		if n := len(ended()); n != 0 {
			t.Fatalf("%d spans before the timeout", n)
		}
		time.Sleep(time.Nanosecond)
		spans := ended()
		if len(spans) != 1 || spans[0].Status().Description != "1 of 1 proxies did not respond" || value(spans[0], "supercluster.revision").AsInt64() != 2 {
			t.Fatalf("spans after the timeout: %v", spans)
		}
		p.Respond(Response{Outcome: Acknowledged})
		if len(ended()) != 1 || r.awaited.Load() != 0 || r.writes != 1 {
			t.Errorf("after a late response: %d spans, %d awaited, %d writes", len(ended()), r.awaited.Load(), r.writes)
		}
	})
}

func TestRecorder_BoundsItsMemory(t *testing.T) {
	recording(t, func(t *testing.T, r *Recorder, _ func() []sdktrace.ReadOnlySpan) {
		for revision := range uint64(2 * maxWrites) {
			expect(r, revision+1)
		}
		begin(r, 1, maxAwaited)
		if len(r.waiting) != maxWrites-1 || begin(r, 2, 0) != nil {
			t.Errorf("%d writes wait; want %d, and no further push", len(r.waiting), maxWrites-1)
		}
		time.Sleep(Timeout + 1)
		if begin(r, 3, 0) == nil {
			t.Error("no push begins after the timeout")
		}
	})
}

func TestRecorder_DisabledAllocatesNothing(t *testing.T) {
	r := New(nil)
	r.Run(context.Background())
	if n := testing.AllocsPerRun(10, func() { expect(r, 1); begin(r, 1, 0) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
