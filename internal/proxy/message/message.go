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
	Start   time.Time

	Lifetime
	Facts
}

// Facts are what the proxy has learned about a request, for templates, statistics and logs.
type Facts struct {
	// Client is the address of the client, which a trusted proxy may have stated without a port.
	Client netip.AddrPort
	// OriginalAuthority and OriginalTarget are the values before a rewrite.
	OriginalAuthority, OriginalTarget string
	// Route is nil if none matched.
	Route *RouteInfo
	// Service is the name of the cluster in statistics, and Endpoint the address of the last attempt.
	Service, Endpoint string
	Attempts          int
	// Failure is Envoy's response flag for what went wrong, such as UF. It is empty if nothing did.
	Failure string
	// Received and Sent count the bytes of the bodies. They are set before Finish.
	Received, Sent int64
}

// RouteInfo describes a route to logs and statistics.
type RouteInfo struct {
	Name string
	// Tenant and Namespace are empty for a route of the proxy's own namespace.
	Tenant, Namespace string
	// Unlogged is set if a policy disables the access log for the route.
	Unlogged bool
	// Counts is nil for a route without statistics.
	Counts interface {
		Observe(status int, d time.Duration)
	}
}

// Response is a final response.
type Response struct {
	Status int
	// Header has no Content-Length or hop-by-hop headers.
	Header Header
	// Length is the Content-Length, or UnknownLength. Responses to HEAD can have one without a body.
	Length int64
	// Body is nil if there is none. With status 101, it is the bytes of the tunnel.
	Body Body
	// Source, if set, must be closed after the last use of Body.
	Source io.Closer
	// Disconnect ends an HTTP/1 connection after the response.
	Disconnect bool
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
