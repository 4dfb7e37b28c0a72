package tracing

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/message"
	"supercluster/xds/envoyconf"
)

// maxText bounds a name or an attribute, so that a few large requests cannot fill the queue.
const maxText = 1024

// requestSpan implements message.Span.
type requestSpan struct {
	set         *Set
	settings    *pb.BuiltinTracing
	request     *message.Request
	parent, own position
	attempts    atomic.Int64
}

func (s *requestSpan) ID() []byte { return s.own.span[:] }

func (s *requestSpan) Attempt(service, endpoint string) (string, func(int, string)) {
	at := s.own.child()
	out := newSpan(s.own, at, tracev1.Span_SPAN_KIND_CLIENT, "router "+service+" egress", time.Now())
	out.add("upstream_address", endpoint)
	out.add("peer.address", endpoint)
	if earlier := s.attempts.Add(1) - 1; earlier > 0 {
		out.addNumber("retry.count", earlier)
	}
	return at.String(), func(status int, flag string) { s.export(out, service, status, flag) }
}

func (s *requestSpan) finish(res *message.Response) {
	r, route := s.request, "-"
	if r.Route != nil {
		route = cmp.Or(r.Route.Name, route)
	}
	out := newSpan(s.parent, s.own, tracev1.Span_SPAN_KIND_SERVER, r.Method+" "+route, r.Start)
	out.add("node_id", s.set.proxyID)
	out.add("guid:x-request-id", r.Header.Get(envoyconf.RequestID))
	out.add("http.method", r.Method)
	out.add("http.protocol", r.Protocol)
	if r.Conn.Peer.IsValid() {
		out.add("peer.address", r.Conn.Peer.Addr().String())
	}
	out.addNumber("request_size", r.Received)
	out.addNumber("response_size", r.Sent)
	if code, isCall := accesslog.GRPCStatus(r, res); isCall {
		out.addNumber("grpc.status_code", int64(code))
		out.failed = accesslog.ServerFailure(code)
	}
	s.export(out, r.Service, res.Status, r.Failure)
}

// export adds the attributes that both kinds of span have. The status is 0 if there was no response.
func (s *requestSpan) export(out span, service string, status int, flag string) {
	r, tenant := s.request, s.settings.GetTenant()
	if r.Route != nil {
		tenant = cmp.Or(r.Route.Tenant, tenant)
	}
	path, _, _ := strings.Cut(r.OriginalTarget, "?")
	out.add("http.url", r.Scheme()+"://"+r.OriginalAuthority+path)
	out.add("component", "proxy")
	out.add("tenant", tenant)
	out.add("upstream_cluster", service)
	out.add("upstream_cluster.name", service)
	out.addNumber("http.status_code", int64(status))
	out.add("response_flags", cmp.Or(flag, "-"))
	if out.failed || status == 0 || status >= http.StatusInternalServerError {
		out.add("error", "true")
		out.Status = &tracev1.Status{Code: tracev1.Status_STATUS_CODE_ERROR}
	}
	out.EndTimeUnixNano = out.StartTimeUnixNano + uint64(time.Since(out.start))
	s.set.out.ExportSpan(s.settings.GetCluster(), s.settings.GetSource(), out.Span)
}

// span is a span that has not ended.
type span struct {
	*tracev1.Span
	start  time.Time
	failed bool
}

func newSpan(parent, own position, kind tracev1.Span_SpanKind, name string, start time.Time) span {
	m := &tracev1.Span{TraceId: own.trace[:], SpanId: own.span[:], Kind: kind, Name: legible(name), StartTimeUnixNano: uint64(start.UnixNano())}
	if parent.span != [8]byte{} {
		m.ParentSpanId = parent.span[:]
	}
	return span{Span: m, start: start}
}

// add omits an empty value.
func (s span) add(key, value string) {
	if value != "" {
		text := &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: legible(value)}}
		s.Attributes = append(s.Attributes, &commonv1.KeyValue{Key: key, Value: text})
	}
}

// addNumber adds a number as text, as Envoy does.
func (s span) addNumber(key string, n int64) { s.add(key, strconv.FormatInt(n, 10)) }

// legible shortens a text, and replaces control characters and invalid UTF-8, which OTLP cannot encode.
func legible(text string) string {
	return strings.Map(func(c rune) rune {
		if c == unicode.ReplacementChar || unicode.IsControl(c) {
			return '?'
		}
		return c
	}, text[:min(len(text), maxText)])
}
