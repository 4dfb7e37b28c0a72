package server

import (
	"context"
	"net/http"
	"strings"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"supercluster/api/core"
	"supercluster/api/internal/visitor"
	"supercluster/federation/failover"
	"supercluster/internal/security/redact"
	"supercluster/registry"
	"supercluster/registry/access"
)

// call is the state of one call in the chain.
type call struct {
	core.Caller
	// shared is the part that handlers read from the context. It is a field to save an allocation.
	shared core.Call
	row    *row
	// http is the HTTP request behind the call, or nil for gRPC.
	http *httpCall
	in   envelope
	// tried is set for a delete of a record whose home is another region, which is tried here first.
	tried   *core.Away
	audited audited
	// routed is set for a call about the secrets or certificates of namespace.
	routed    bool
	namespace registry.NamespaceKey
	// visit is nil unless the client lists several servers, and does not know that this one is of its region.
	visit *visitor.Visit
	// before is the view from before a write in a federated region, and rejoining is Server.rejoining at that time.
	before    *registry.View
	rejoining bool
}

// httpCall holds the parts of an HTTP request that the chain uses.
type httpCall struct {
	protocol  string
	requestID string
	header    http.Header
	// response has the headers of the response. It is set only in the native API.
	response http.Header
	// origin is the region that forwarded the call.
	origin string
	// query is the query string of a request to the native API, and hasBody is true if its fields are in its body.
	query   string
	hasBody bool
	// forwarded is who made the call, of a call that another region handed to this one; such a call has no other header
	// than that of its trace.
	forwarded *access.Principal
	// listing says what would let that caller in.
	listing func() string
	// again, if set, authenticates that caller under the current policy.
	again func() (access.Principal, error)
	// charged is set after the first call of a request to the Vault API, which makes its calls in turn.
	charged bool
	// delegated, if set, is the principal of the calls that a permission on a path of the Vault API allows.
	delegated *access.Principal
	// unauthenticated, if set, rejects every call of the request.
	unauthenticated error
	// identified is set once the caller of the etcd gateway is authenticated.
	identified bool
}

// newCall starts a call. h is nil for gRPC.
func newCall(r *row, h *httpCall) *call {
	c := &call{row: r, http: h, Caller: core.Caller{Began: time.Now()}}
	c.shared = core.Call{Caller: &c.Caller, Method: r.fullName, Wish: wishOf}
	if h != nil {
		c.RequestID, c.Admission = h.requestID, h.listing
	}
	return c
}

// uses reports whether a call arrived over HTTP in a protocol.
func (c *call) uses(protocol string) bool { return c.http != nil && c.http.protocol == protocol }

// Caller returns the principal of a call, for services that are registered with RegisterService.
func Caller(ctx context.Context) access.Principal { return core.CallFrom(ctx).Principal }

// requestIDHeader carries the request id in both directions, over HTTP and as gRPC metadata.
const requestIDHeader = "x-request-id"

// maxRequestID bounds a request id that a client brings.
const maxRequestID = 64

// cleanRequestID gives the id if it may go into logs and headers, else "".
func cleanRequestID(id string) string {
	if id == "" || len(id) > maxRequestID || redact.All(id) != id {
		return ""
	}
	for i := range len(id) {
		if id[i] <= ' ' || id[i] > '~' || id[i] == '"' {
			return ""
		}
	}
	return id
}

// takeRequestID keeps the id that the client brought, if any.
func (c *call) takeRequestID(ctx context.Context) {
	if c.http != nil {
		return
	}
	if ids := metadata.ValueFromIncomingContext(ctx, requestIDHeader); len(ids) > 0 {
		c.RequestID = cleanRequestID(ids[0])
	}
}

// forwardHeader says, over HTTP and as gRPC metadata, what becomes of a call that another region would answer: "never" and "ask" are the
// wishes of package core; without it, or with another value, the call is forwarded.
const forwardHeader = core.WishField

// wishOf reads forwardHeader from the request that a context belongs to.
func wishOf(ctx context.Context) core.Wish {
	var value string
	if h, ok := ctx.Value(httpCallKey{}).(*httpCall); ok {
		value = h.header.Get(forwardHeader)
	} else if v := metadata.ValueFromIncomingContext(ctx, forwardHeader); len(v) > 0 {
		value = v[0]
	}
	switch strings.ToLower(value) {
	case "never":
		return core.WishNever
	case "ask":
		return core.WishAsk
	default:
		return core.WishForward
	}
}

// The headers of package failover as keys of an http.Header.
var failoverHeader, namespaceHeader = http.CanonicalHeaderKey(failover.Header), http.CanonicalHeaderKey(failover.NamespaceHeader)

// beginVisit tells a client whether this is its region, if it asks, and rejects a method that it may not call here.
func (c *call) beginVisit(ctx context.Context, guard *visitor.Guard) (err error) {
	header := c.requestHeader(ctx, failover.Header, failoverHeader)
	if len(header) == 0 || c.row.discovery { // package xds admits the proxies of other regions
		return nil
	}
	revisions := len(metadata.ValueFromIncomingContext(ctx, failover.RevisionsHeader)) > 0
	if c.visit, err = guard.Begin(header[0], revisions, &c.Principal); err != nil {
		return err
	}
	c.shared.Visitor = c.visit.Visitor
	c.tell(ctx, failover.Header, c.visit.Verdict)
	if asked := c.requestHeader(ctx, failover.NamespaceHeader, namespaceHeader); len(asked) > 0 {
		if state := c.visit.GroupState(ctx, asked[0]); state != "" {
			c.tell(ctx, failover.GroupHeader, state)
		}
	}
	return c.visit.CheckMethod(c.row.fullName)
}

// requestHeader returns a header of a call to the native API, which has one key in gRPC and another in HTTP.
func (c *call) requestHeader(ctx context.Context, key, httpKey string) []string {
	if c.http == nil {
		return metadata.ValueFromIncomingContext(ctx, key)
	}
	if c.http.response == nil {
		return nil
	}
	return c.http.header[httpKey]
}

// tell sets a header of an HTTP response, or a trailer of a gRPC call.
func (c *call) tell(ctx context.Context, key, value string) {
	if c.http != nil {
		c.http.response.Set(key, value)
	} else {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(key, value)) // fails only if the client has left
	}
}

// startSpan starts the span of a call when traces are on, as a child of the caller's.
func (s *Server) startSpan(ctx context.Context, c *call) (context.Context, trace.Span) {
	if s.cfg.Tracer == nil {
		return ctx, nil
	}
	var carrier propagation.TextMapCarrier
	if c.http != nil {
		carrier = propagation.HeaderCarrier(c.http.header)
	} else {
		md, _ := metadata.FromIncomingContext(ctx)
		carrier = mdCarrier(md)
	}
	ctx = propagation.TraceContext{}.Extract(ctx, carrier)
	if state := carrier.Get("tracestate"); redact.All(state) != state { // it is exported with each span
		ctx = trace.ContextWithRemoteSpanContext(ctx, trace.SpanContextFromContext(ctx).WithTraceState(trace.TraceState{}))
	}
	return s.cfg.Tracer.Start(ctx, c.row.fullName, trace.WithSpanKind(trace.SpanKindServer))
}

// mdCarrier lets trace propagation read gRPC metadata.
type mdCarrier metadata.MD

func (m mdCarrier) Get(key string) string {
	if v := metadata.MD(m).Get(key); len(v) > 0 {
		return v[0]
	}
	return ""
}

func (m mdCarrier) Set(key, value string) { metadata.MD(m).Set(key, value) }

func (m mdCarrier) Keys() []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	return keys
}
