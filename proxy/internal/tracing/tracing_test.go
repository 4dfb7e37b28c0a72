package tracing

import (
	"fmt"
	"strings"
	"testing"

	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
)

const trace, parent = "0123456789abcdef0123456789abcdef", "fedcba9876543210"

type recorder struct {
	exporter
	spans []*tracev1.Span
}

func (r *recorder) ExportSpan(_, _ string, s *tracev1.Span) { r.spans = append(r.spans, s) }

func traced(percent float64, r *message.Request, body message.Body) []*tracev1.Span {
	out := &recorder{}
	r.Conn = &message.Conn{}
	res := (&Set{out: out}).Listener(&pb.BuiltinTracing{Percent: percent, Tenant: "own"})(r, func(*message.Request) *message.Response {
		return &message.Response{Status: 200, Body: body}
	})
	if body != nil {
		_, _ = res.Body.Next()
	}
	r.Finished(res)
	return out.spans
}

func TestListener_FollowsOnlyAValidParent(t *testing.T) {
	const ids = "-" + trace + "-" + parent
	for want, headers := range map[string][]string{
		"continued true, spans 1": {"00" + ids + "-01", "00" + ids + "-03", "01" + ids + "-01-more"},
		"continued true, spans 0": {"00" + ids + "-00", "00" + ids + "-02"},
		"continued false, spans 0": {
			"", "\xff", "ff" + ids + "-01", "00" + ids + "-01-", "01" + ids + "-011", "00" + ids + "-0g", strings.ToUpper("00" + ids + "-01"),
			"00-" + trace + "-0000000000000000-01", "00-" + strings.Repeat("0", 32) + "-" + parent + "-01", "00" + ids + "-01 00" + ids + "-01",
		},
	} {
		for _, values := range headers {
			r := &message.Request{Header: message.Header{{Name: "tracestate", Value: "a=b"}, {Name: "x-client-trace-id", Value: "1"}}}
			for value := range strings.FieldsSeq(values) {
				r.Header.Add(traceparent, value)
			}
			spans := traced(0, r, nil)
			if got := fmt.Sprintf("continued %t, spans %d", r.TraceID == trace, len(spans)); got != want {
				t.Errorf("%q: %s, want %s", values, got, want)
			}
			if at, valid := parsePosition(r.Header.Get(traceparent)); !valid || len(r.Header) != 1 || at.sampled != (len(spans) > 0) {
				t.Errorf("%q: the service receives %v", values, r.Header)
			}
		}
	}
}

func TestListener_Samples(t *testing.T) {
	for _, c := range []struct {
		listener    float64
		route       *float64
		least, most int
	}{{100, nil, 1000, 1000}, {100, new(0.0), 0, 0}, {0, new(30.0), 200, 400}} {
		n := 0
		for range 1000 {
			n += len(traced(c.listener, &message.Request{Facts: message.Facts{Route: &message.RouteInfo{TracePercent: c.route}}}, nil))
		}
		if n < c.least || n > c.most {
			t.Errorf("%+v: %d of 1000 requests were traced", c, n)
		}
	}
}

type failedCall struct{ message.Bytes }

func (failedCall) Trailer() message.Header { return message.Header{{Name: "grpc-status", Value: "14"}} }

func TestSpan_OfAFailedCallWithBadText(t *testing.T) {
	r := &message.Request{Method: "\xff\n", Header: message.Header{{Name: "content-type", Value: "application/grpc"}}}
	r.OriginalTarget, r.Route = "/\xffa"+strings.Repeat("é", 30_000), &message.RouteInfo{Name: "web", Tenant: "acme"}
	s := traced(100, r, failedCall{})[0]
	if encoded, err := proto.Marshal(s); err != nil || len(encoded) > 2*maxText {
		t.Errorf("the span has %d bytes: %v", len(encoded), err)
	}
	if s.GetName() != "?? web" || s.GetParentSpanId() != nil || s.GetStatus().GetCode() != tracev1.Status_STATUS_CODE_ERROR || !strings.Contains(s.String(), "acme") {
		t.Errorf("got %v", s)
	}
}

func FuzzParsePosition(f *testing.F) {
	f.Add("00-" + trace + "-" + parent + "-01")
	f.Fuzz(func(t *testing.T, text string) {
		if at, valid := parsePosition(text); valid && at.String()[2:53] != text[2:53] {
			t.Errorf("got %s", at)
		}
	})
}
