// Package message has the requests and responses of the built-in proxy, in a form that is the same for
// every version of HTTP.
//
// Only the pieces of a body refer to pooled buffers. Everything else belongs to one exchange and is never
// reused, so a mirror or a log may keep it. Unless stated otherwise, nothing is safe for concurrent use.
package message

import (
	"io"
	"net/netip"
	"time"
)

// Handler responds to requests.
type Handler interface {
	// Serve returns the response as soon as its headers are known. It never returns nil.
	Serve(r *Request) *Response
	// Finish is called once the response has been sent or has failed, and its body is closed.
	Finish(r *Request, res *Response)
}

// Body is a stream of bytes. It is not safe for concurrent use.
type Body interface {
	// Next waits for the next piece, which is valid until the next call. The last piece may come
	// together with io.EOF.
	Next() ([]byte, error)
	// Ready reports whether Next is known to return without waiting.
	Ready() bool
	// Trailer returns the trailers, after Next has returned io.EOF.
	Trailer() Header
}

// UnknownLength is the length of a body that is streamed without a Content-Length.
const UnknownLength = -1

// Request is a request of a client.
type Request struct {
	Conn *Conn
	// Protocol is HTTP/1.0, HTTP/1.1, HTTP/2 or HTTP/3.
	Protocol string
	// Target is the path with the query.
	Method, Authority, Target string
	// Header has no Host, Content-Length or hop-by-hop headers, except for `te: trailers`.
	Header Header
	// Length is the Content-Length, or UnknownLength.
	Length int64
	// Body is nil if there is none. With Upgrade, it is the bytes that the client sends through the
	// tunnel, and must not be read before the backend has agreed.
	Body Body
	// Upgrade is the protocol to which the client wants to switch.
	Upgrade string
	// Offer is a protocol other than WebSocket to which an HTTP/1.1 client would switch. Such a request is an ordinary
	// one, unless its route allows the protocol and calls Switch.
	Offer string
	// Preamble is the body of a request with Upgrade, which precedes the tunnel. It is nil if there is none.
	Preamble Body
	// Spellings is nil unless the listener keeps the case of header names.
	Spellings Spellings
	Start     time.Time

	Lifetime
	Facts
	onFinish []func(*Response)
}

// OnFinish calls f once the response has been sent or has failed.
func (r *Request) OnFinish(f func(*Response)) { r.onFinish = append(r.onFinish, f) }

// Finished calls the functions that were passed to OnFinish.
func (r *Request) Finished(res *Response) {
	for _, f := range r.onFinish {
		f(res)
	}
}

// Caller is whom an access policy has verified.
type Caller struct {
	Consumer, Plan string
	// Claims are shared between requests, and must not be changed.
	Claims map[string]any
}

// Caller returns whom the access policy at a position has verified, or the zero value.
func (r *Request) Caller(level int) Caller {
	if level < 0 || level >= len(r.Callers) {
		return Caller{}
	}
	return r.Callers[level]
}

// Facts are what the proxy has learned about a request, for templates, statistics and logs.
type Facts struct {
	// Client is the address of the client, which a trusted proxy may have stated without a port.
	Client netip.AddrPort
	// OriginalAuthority and OriginalTarget are the values before a rewrite.
	OriginalAuthority, OriginalTarget string
	// OriginalHeader is the header before a transform. It is nil unless it has changed and a template reads it.
	OriginalHeader Header
	// Path is the normalized path that routes see, without the query.
	Path string
	// Listener is the name of the listener in its gateway.
	Listener string
	// Callers has an entry for each access policy, up to the last that has verified someone.
	Callers []Caller
	TraceID string
	// Span is nil unless the trace is sampled.
	Span Span
	// CacheStatus is empty unless the request has reached a cache.
	CacheStatus string
	// Unfiltered is the header before access policies and transforms. It is set only on routes with a cache.
	Unfiltered Header
	// KeepAnswer is set once the request has reached an answer that no error page replaces.
	KeepAnswer bool
	// VirtualHost is the name of the most specific host for the request. It may have inherited Route from another.
	VirtualHost string
	// Route is nil if none matched.
	Route *RouteInfo
	// Service is the name of the cluster in statistics, and Endpoint the address of the last attempt.
	Service, Endpoint string
	Attempts          int
	// Delivered is set for a request without a response of a backend, if one may have received all of it.
	Delivered bool
	// TrailerCode is the grpc-status in the trailers of the backend's response, once they have been read.
	TrailerCode uint8
	// Failure is Envoy's response flag for what went wrong, such as UF. It is empty if nothing did.
	Failure string
	// Cause is nil unless the proxy has responded with status 502, 503 or 504.
	Cause *Cause
	// Received and Sent count the bytes of the bodies. They are set before Finish.
	Received, Sent int64
}

// RouteName returns the name of the route, or "" if none matched.
func (f *Facts) RouteName() string {
	if f.Route == nil {
		return ""
	}
	return f.Route.Name
}

// RouteInfo describes a route to logs and statistics.
type RouteInfo struct {
	Name string
	// Tenant and Namespace are empty for a route of the proxy's own namespace.
	Tenant, Namespace string
	// Unlogged is set if a policy disables the access log for the route.
	Unlogged bool
	// TracePercent, if set, replaces the listener's share of traced requests.
	TracePercent *float64
	// Verdict is the *inbound.Verdict of a request to a sidecar's application, and otherwise nil.
	Verdict any
	// Counts is nil for a route without statistics.
	Counts interface {
		Observe(status int, d time.Duration)
	}
}

// Response is a final response.
type Response struct {
	Status int
	Reason Reason
	// Header has no Content-Length or hop-by-hop headers.
	Header Header
	// Length is the Content-Length, or UnknownLength. Responses to HEAD can have one without a body.
	Length int64
	// Body is nil if there is none. With status 101, it is the bytes of the tunnel.
	Body Body
	// Source, if set, must be closed after the last use of Body.
	Source io.Closer
	// Disconnect ends an HTTP/1 connection after the response, and Leave drains an HTTP/2 connection.
	Disconnect, Leave bool
	// Private is set if the response came over a connection with a login, and must not be given to another client.
	Private bool
	// Local is set if the proxy has made the response itself, and Signed once it has set the Date and Server headers.
	Local, Signed bool
	// OriginalServer is the Server header before the response was signed.
	OriginalServer string
	// Spellings is nil unless the service keeps the case of header names.
	Spellings Spellings
}

// Reason is the reason phrase of an HTTP/1 backend. It no longer applies once the response has another status.
type Reason struct {
	Status int
	Text   string
}

// Close releases the source of the response.
func (r *Response) Close() {
	if r.Source != nil {
		_ = r.Source.Close()
		r.Source = nil
	}
}

// Bytes is a body that is already complete. Each call of Next returns all of it.
type Bytes []byte

// Next implements Body.
func (b Bytes) Next() ([]byte, error) { return b, io.EOF }

// Ready implements Body.
func (Bytes) Ready() bool { return true }

// Trailer implements Body.
func (Bytes) Trailer() Header { return nil }
