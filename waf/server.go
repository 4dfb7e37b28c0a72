// Package waf is the web application firewall. Envoy calls a Server in another process, and the built-in
// proxy uses an Inspector. Both are safe for concurrent use.
package waf

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/fault"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// Config configures a Server or an Inspector. A zero field means its default.
type Config struct {
	// Files are the rule sets by their names.
	Files map[string]*rules.Set
	// Event is called for each request that is refused or suspect; nil: nobody listens. It must not block.
	Event func(Event)
	// AtOnce is how many requests are judged at a time; default one for each processor.
	AtOnce int
	// Waiting is how many more of one tenant may wait; default 100 for each of those. Others are answered at once that the firewall is busy, and the policy
	// says what becomes of them.
	Waiting int
	// Turn is how long an inspection keeps other tenants waiting. After that, AtOnce counts it only for its own tenant.
	// The default is no limit.
	Turn  time.Duration
	Log   *slog.Logger
	Meter metric.Meter // nil: none
}

// Event is a request that is refused or suspect.
type Event struct {
	Time              time.Time
	Tenant, Namespace string // where the event is listed
	Policy            string
	Refused           bool
	Status            int
	Client, Method    string
	Host, Path        string // without the query, which may have secrets
	RequestID         string
	Matches           []engine.Match
}

// Server answers proxies.
type Server struct {
	authv3.UnimplementedAuthorizationServer

	inspector *Inspector
	judged    metric.Float64Histogram
}

// New creates a Server. An error is of its metric alone: without it the server works.
func New(cfg Config) (*Server, error) {
	if cfg.Meter == nil {
		cfg.Meter = noop.Meter{}
	}
	judged, err := cfg.Meter.Float64Histogram("supercluster.waf.duration", metric.WithUnit("s"),
		metric.WithDescription("Time that proxies waited for the firewall, by tenant and result."),
		metric.WithExplicitBucketBoundaries(DurationBuckets()...))
	s := &Server{inspector: NewInspector(cfg), judged: judged}
	_, _ = s.inspector.engines.of("") // compiles the core rules, for which the first requests would wait longer than their timeout
	return s, err
}

// SetRuleSets replaces the rule sets. Requests in flight finish with the previous ones.
func (s *Server) SetRuleSets(files map[string]*rules.Set) { s.inspector.SetRuleSets(files) }

// Register adds the service to a gRPC server.
func (s *Server) Register(g *grpc.Server) { authv3.RegisterAuthorizationServer(g, s) }

// Check judges a request. An error lets the policy decide what becomes of it.
func (s *Server) Check(ctx context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	about, _ := metadata.FromIncomingContext(ctx)
	policy, name := policyOf(about), about.Get(rules.NameMetadata)
	if policy == "" || len(name) != 1 {
		return nil, fault.New(fault.Invalid, "the call has no policy: configure proxies to use the firewall with a policy of kind waf")
	}
	r := requestOf(in)
	if client := about.Get(rules.ClientMetadata); len(client) == 1 && net.ParseIP(client[0]) != nil {
		r.Client = client[0] // the call itself has only the peer of the connection
	}
	r.Call = len(about.Get(rules.CallMetadata)) > 0
	tenant, rest, _ := strings.Cut(name[0], "/")
	p, began := Policy{Tenant: tenant, encoded: policy}, time.Now()
	p.Namespace, p.Name, _ = strings.Cut(rest, "/")
	result, code, err := s.inspector.Inspect(ctx, p, r)
	s.judged.Record(ctx, time.Since(began).Seconds(), metric.WithAttributes(attribute.String("tenant", cut(tenant, 63)), attribute.String("result", string(result))))
	switch {
	case err != nil:
		return nil, err
	case result == Refused:
		return denial(code, r.BlockedText()), nil
	}
	return &authv3.CheckResponse{Status: &status.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: &authv3.OkHttpResponse{}}}, nil
}

// policyOf returns the encoded policy of a call; empty if it has none.
func policyOf(about metadata.MD) string {
	if whole := about.Get(rules.Metadata); len(whole) == 1 {
		return whole[0]
	}
	var joined strings.Builder
	for n := 0; len(about.Get(rules.PartMetadata(n))) == 1; n++ {
		joined.WriteString(about.Get(rules.PartMetadata(n))[0])
	}
	return joined.String()
}

func denial(code int, text string) *authv3.CheckResponse {
	return &authv3.CheckResponse{
		Status: &status.Status{Code: int32(codes.PermissionDenied)},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status:  &typev3.HttpStatus{Code: typev3.StatusCode(code)},
			Headers: []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: "content-type", Value: "text/plain"}}},
			Body:    text,
		}},
	}
}

// idOf is the number of a request in logs, and in the service: x-request-id.
func idOf(in *authv3.CheckRequest) string {
	for _, h := range in.GetAttributes().GetRequest().GetHttp().GetHeaderMap().GetHeaders() {
		if h.GetKey() == "x-request-id" {
			return cmp.Or(string(h.GetRawValue()), h.GetValue())
		}
	}
	return in.GetAttributes().GetRequest().GetHttp().GetId()
}

// requestOf takes what the engine looks at from a call.
func requestOf(in *authv3.CheckRequest) *Request {
	from := in.GetAttributes().GetRequest().GetHttp()
	r := &Request{ID: idOf(in), Request: engine.Request{
		Client: in.GetAttributes().GetSource().GetAddress().GetSocketAddress().GetAddress(),
		Method: from.GetMethod(), URI: from.GetPath(), Protocol: from.GetProtocol(), Host: from.GetHost(), Body: from.GetRawBody(),
	}}
	for _, h := range from.GetHeaderMap().GetHeaders() {
		r.Headers = append(r.Headers, [2]string{h.GetKey(), cmp.Or(string(h.GetRawValue()), h.GetValue())})
	}
	return r
}
