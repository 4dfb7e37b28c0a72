// Package endpoint describes the endpoints of the Consul API, and does the HTTP work that they share:
// routing, the common query parameters and headers, filters, and errors.
//
// The server and the agent both use it. Each supplies a Gate that admits requests.
package endpoint

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"time"

	"supercluster/api/consul/filter"
	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/region/record"
	"supercluster/registry"
)

// AnyVerb is the Verb of an endpoint that serves all methods for which its path has no other.
const AnyVerb = "*"

// Endpoint is one method on one path, with its authorization row.
type Endpoint struct {
	// Verb is the HTTP method, or AnyVerb.
	Verb string
	// Path matches exactly, unless it ends in a slash. It is then a prefix, and the longest one wins.
	Path string
	// Row has the name of the endpoint in logs and metrics, such as KVGet, the permission that it
	// requires, and the size limit of its body. Handle authorizes again for the specific resource.
	Row rpc.Method
	// Replicated marks an endpoint that serves `?dc=` from this region's replica of the other region.
	Replicated bool
	// Forwarding lets the other region serve `?dc=`. An endpoint with neither field rejects other regions.
	Forwarding Forwarding
	// Verbatim marks an endpoint whose path ends in an ID. Repeated slashes and dots in it cause no redirect.
	Verbatim bool
	// LastIndex returns the highest index that a response can have had at some positions. If it is nil, that is the data revision.
	LastIndex func(r *Request, at record.Positions) uint64
	// Freshness, if set, replaces Config.Freshness, for data that can be in another store.
	Freshness func(r *Request) (knownLeader bool, age time.Duration)
	Handle    func(ctx context.Context, r *Request) (Response, error)
}

// Request is a request with its common parameters parsed.
type Request struct {
	HTTP *http.Request
	// Caller is nil in the agent, whose servers authorize with Token.
	Caller *core.Caller
	Token  string
	// Rest is the unescaped path after the endpoint's prefix.
	Rest string
	// Query lacks the parameter `token`.
	Query url.Values
	Body  []byte
	// Namespace is the tenant and namespace, from `partition` and `ns`, their headers, or the credential.
	Namespace registry.NamespaceKey
	// Datacenter is the value of `dc`. It is empty for this region.
	Datacenter string
	// Index is that of a blocking query, or 0. Wait includes the default, the limit and the jitter.
	Index uint64
	Wait  time.Duration
	// Stale allows a read from this node's state without asking the leader. It is set by `stale` and `cached`.
	Stale bool
	// Consistent requires a linearizable read.
	Consistent bool
	// Origin is set if another region has forwarded the request.
	Origin *Origin

	exchange *exchange
	// selected is the tenant and namespace as the request names them. Either can be empty.
	selected registry.NamespaceKey
	// filter is the `filter` expression, compiled for the type filtered.
	filter   *filter.Filter
	filtered reflect.Type
}

// Response is the result of an endpoint. The zero value is status 200 without a body.
type Response struct {
	// Status is 0 for 200.
	Status int
	// Value is encoded as JSON, unless Encoded is set. Use Null for the body `null`.
	Value any
	// Encoded is the body. It is not changed, so many responses can share it.
	Encoded []byte
	// ContentType is empty for JSON.
	ContentType string
	// Index is sent as X-Consul-Index, together with the other headers of a read, unless it is 0.
	Index uint64
	// Age is how long ago the data was known to be current.
	Age    time.Duration
	Header http.Header
}

// Null is the Value of a response whose body is `null`.
var Null = (*struct{})(nil)

// Error is an error with the status and the text that Consul has for it. Other errors are converted by
// their kind.
type Error struct {
	Status int
	Text   string
}

func (e *Error) Error() string { return e.Text }

// Errorf returns an Error.
func Errorf(status int, format string, args ...any) error {
	return &Error{Status: status, Text: fmt.Sprintf(format, args...)}
}

// Gate admits requests.
type Gate interface {
	// Serve authenticates a request, enforces the endpoint's row, and calls r.SetCaller. It then calls
	// handle, and logs, counts and audits the result. The context of handle ends when the client
	// disconnects, the caller loses its access or the node stops.
	Serve(ctx context.Context, e *Endpoint, r *Request, handle func(ctx context.Context) error) error
}
