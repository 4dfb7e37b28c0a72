package accesslog

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"supercluster/proxy/internal/message"
	"supercluster/registry/policy"
)

// The default fields of JSON and OTLP. They exclude the query and the headers that may have secrets.
const (
	connectionFields = "time flags bytes received duration upstream service tenant client server_name"
	requestFields    = connectionFields + " method path protocol host status grpc_status route request_id trace_id user_agent"
)

// entry is a request or a connection while it is being logged.
type entry struct {
	Connection
	request      *message.Request // noRequest for a connection
	response     *message.Response
	route        *message.RouteInfo
	tenant       string
	duration     time.Duration
	out, scratch []byte
}

var (
	entries = sync.Pool{New: func() any { return new(entry) }}

	noRequest  = new(message.Request)
	noResponse = new(message.Response)
	noRoute    = new(message.RouteInfo)
)

// field is a variable of a template.
type field struct {
	value     func(b []byte, e *entry) []byte
	number    bool
	untrusted bool // a client or a backend chooses the text
}

func text(get func(*entry) string) field {
	return field{value: func(b []byte, e *entry) []byte { return append(b, get(e)...) }}
}

func untrusted(get func(*entry) string) field { return field{value: text(get).value, untrusted: true} }

func number(get func(*entry) int64) field {
	return field{number: true, value: func(b []byte, e *entry) []byte { return strconv.AppendInt(b, get(e), 10) }}
}

func startTime(layout string) field {
	return field{value: func(b []byte, e *entry) []byte { return e.Start.UTC().AppendFormat(b, layout) }}
}

func requestHeader(name string) field {
	if name == "host" {
		return untrusted(func(e *entry) string { return e.request.Authority })
	}
	return header(name, func(e *entry) (message.Header, int64) { return e.request.Header, e.request.Length })
}

// header joins the values of a repeated header with commas.
func header(name string, of func(*entry) (h message.Header, length int64)) field {
	return field{untrusted: true, value: func(b []byte, e *entry) []byte {
		h, length := of(e)
		if name == "content-length" && length >= 0 {
			return strconv.AppendInt(b, length, 10)
		}
		separator := ""
		for _, f := range h {
			if f.Name == name {
				b, separator = append(append(b, separator...), f.Value...), ","
			}
		}
		return b
	}}
}

var fields = map[string]field{
	"time":        startTime("2006-01-02T15:04:05.000Z"),
	"method":      untrusted(func(e *entry) string { return e.request.Method }),
	"path":        untrusted((*entry).path),
	"query":       untrusted((*entry).query),
	"protocol":    text(func(e *entry) string { return e.request.Protocol }),
	"host":        untrusted(func(e *entry) string { return cmp.Or(e.request.OriginalAuthority, e.request.Authority) }),
	"status":      number(func(e *entry) int64 { return int64(e.response.Status) }),
	"grpc_status": text((*entry).grpcStatusName),
	"flags":       text(func(e *entry) string { return cmp.Or(e.Failure, "-") }),
	"bytes":       number(func(e *entry) int64 { return e.Sent }),
	"received":    number(func(e *entry) int64 { return e.Received }),
	"duration":    number(func(e *entry) int64 { return e.duration.Milliseconds() }),
	"upstream":    text(func(e *entry) string { return e.Endpoint }),
	"route":       text(func(e *entry) string { return e.route.Name }),
	"service":     text(func(e *entry) string { return e.Service }),
	"tenant":      text(func(e *entry) string { return e.tenant }),
	"request_id":  requestHeader("x-request-id"),
	"trace_id":    text(func(e *entry) string { return e.request.TraceID }),
	"user_agent":  requestHeader("user-agent"),
	"referer":     requestHeader("referer"),
	"client":      {value: appendClient},
	"server_name": untrusted(func(e *entry) string { return e.ServerName }),
}

// fieldNamed returns the zero value for an unknown name.
func fieldNamed(name string) field {
	if h, ok := strings.CutPrefix(name, policy.LogRequestHeader); ok {
		return requestHeader(strings.ToLower(h))
	}
	if h, ok := strings.CutPrefix(name, policy.LogResponseHeader); ok {
		return header(strings.ToLower(h), func(e *entry) (message.Header, int64) { return e.response.Header, e.response.Length })
	}
	return fields[name]
}

func (e *entry) path() string {
	path, _, _ := strings.Cut(cmp.Or(e.request.OriginalTarget, e.request.Target), "?")
	return path
}

func (e *entry) query() string {
	_, query, _ := strings.Cut(e.request.Target, "?")
	return query
}

func appendClient(b []byte, e *entry) []byte {
	client := e.request.Client.Addr()
	if !client.IsValid() && e.Conn != nil {
		client = e.Conn.Remote.Addr()
	}
	return client.WithZone("").AppendTo(b) // a zone can be any text
}

// impliedStatus is gRPC's mapping for responses without a status of their own.
var impliedStatus = map[int]codes.Code{
	http.StatusBadRequest: codes.Internal, http.StatusUnauthorized: codes.Unauthenticated, http.StatusForbidden: codes.PermissionDenied,
	http.StatusNotFound: codes.Unimplemented, http.StatusTooManyRequests: codes.Unavailable, http.StatusBadGateway: codes.Unavailable,
	http.StatusServiceUnavailable: codes.Unavailable, http.StatusGatewayTimeout: codes.Unavailable,
}

// GRPCStatus returns the status of a finished gRPC call whose response has passed WatchCall.
func GRPCStatus(r *message.Request, res *message.Response) (code codes.Code, isCall bool) {
	if !r.IsGRPC() {
		return 0, false
	}
	status := res.Header.Get("grpc-status")
	if body, ok := res.Body.(*callBody); ok {
		status = cmp.Or(body.status, status)
	}
	if n, err := strconv.ParseUint(status, 10, 32); err == nil {
		return codes.Code(n), true
	}
	return cmp.Or(impliedStatus[res.Status], codes.Unknown), true
}

func (e *entry) grpcStatusName() string {
	if code, isCall := GRPCStatus(e.request, e.response); isCall {
		return code.String()
	}
	return ""
}
