// Package waf is the web application firewall: a program beside the proxies that they ask about requests.
package waf

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strconv"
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

	"supercluster/internal/fairqueue"
	"supercluster/internal/fault"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// Config configures a Server. A zero field means its default.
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
	Log     *slog.Logger
	Meter   metric.Meter // nil: none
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

	cfg     Config
	engines engines
	places  *fairqueue.Places
	judged  metric.Float64Histogram
}

// What became of a request, as the metric says it.
const (
	passed  = "passed"
	refused = "refused"
	failed  = "failed" // it could not be judged
	busy    = "busy"   // too many waited
)

// New creates a Server. An error is of its metric alone: without it the server works.
func New(cfg Config) (*Server, error) {
	if cfg.AtOnce <= 0 {
		cfg.AtOnce = runtime.GOMAXPROCS(0)
	}
	if cfg.Waiting <= 0 {
		cfg.Waiting = 100 * cfg.AtOnce
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Meter == nil {
		cfg.Meter = noop.Meter{}
	}
	judged, err := cfg.Meter.Float64Histogram("supercluster.waf.duration", metric.WithUnit("s"),
		metric.WithDescription("Time that proxies waited for the firewall, by tenant and result."),
		metric.WithExplicitBucketBoundaries(.0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1))
	s := &Server{
		cfg: cfg, judged: judged, engines: engines{files: cfg.Files, all: map[string]*made{}},
		places: fairqueue.New(cfg.AtOnce, cfg.Waiting),
	}
	_, _ = s.engines.of("") // compiles the core rules, for which the first requests would wait longer than their time-out
	return s, err
}

// SetRuleSets replaces the rule sets. Requests in flight finish with the previous ones.
func (s *Server) SetRuleSets(files map[string]*rules.Set) { s.engines.setFiles(files) }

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
	if len(about.Get(rules.CallMetadata)) > 0 { // rules would refuse the type of a body that they do not get
		r.Headers = slices.DeleteFunc(r.Headers, func(h [2]string) bool { return h[0] == "content-type" || h[0] == "content-length" })
	}
	tenant, _, _ := strings.Cut(name[0], "/")
	began, became := time.Now(), busy
	var answer *authv3.CheckResponse
	err := s.places.With(ctx, tenant, func() (err error) {
		answer, became, err = s.check(ctx, policy, name[0], in, r)
		return err
	})
	s.judged.Record(ctx, time.Since(began).Seconds(), metric.WithAttributes(attribute.String("tenant", cut(tenant, 63)), attribute.String("result", became)))
	return answer, err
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

func (s *Server) check(ctx context.Context, policy, name string, in *authv3.CheckRequest, r *engine.Request) (answer *authv3.CheckResponse, became string, err error) {
	e, err := s.engines.of(policy)
	if err != nil {
		s.cfg.Log.Error("waf: cannot load a policy", "policy", name, "error", err)
		return nil, failed, fault.Wrap(fault.Unavailable, err, "cannot load policy %s", name)
	}
	v, err := e.Judge(ctx, r)
	if err != nil {
		return nil, failed, fault.Wrap(fault.Internal, err, "cannot inspect the request")
	}
	s.tell(name, in, r, v)
	if !v.Refused {
		return &authv3.CheckResponse{Status: &status.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: &authv3.OkHttpResponse{}}}, passed, nil
	}
	return &authv3.CheckResponse{
		Status: &status.Status{Code: int32(codes.PermissionDenied)},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status:  &typev3.HttpStatus{Code: typev3.StatusCode(v.Status)},
			Headers: []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: "content-type", Value: "text/plain"}}},
			Body:    "The request was blocked. Request ID: " + idOf(in) + ".\n",
		}},
	}, refused, nil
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
func requestOf(in *authv3.CheckRequest) *engine.Request {
	from := in.GetAttributes().GetRequest().GetHttp()
	r := &engine.Request{
		Client: in.GetAttributes().GetSource().GetAddress().GetSocketAddress().GetAddress(),
		Method: from.GetMethod(), URI: from.GetPath(), Protocol: from.GetProtocol(), Host: from.GetHost(), Body: from.GetRawBody(),
	}
	if host, _, err := net.SplitHostPort(r.Host); err == nil {
		r.Host = host
	}
	for _, h := range from.GetHeaderMap().GetHeaders() {
		if strings.HasPrefix(h.GetKey(), ":") || strings.HasPrefix(h.GetKey(), "x-envoy-") {
			continue // of HTTP/2, and of the proxy
		}
		value := h.GetValue()
		if len(h.GetRawValue()) > 0 {
			value = string(h.GetRawValue())
		}
		r.Headers = append(r.Headers, [2]string{h.GetKey(), value})
	}
	r.Headers = append(r.Headers, [2]string{"host", from.GetHost()})
	if len(r.Body) > 0 && !has(r.Headers, "content-length") {
		r.Headers = append(r.Headers, [2]string{"content-length", strconv.Itoa(len(r.Body))}) // it came in chunks, and is whole
	}
	return r
}

func has(headers [][2]string, name string) bool {
	for _, h := range headers {
		if h[0] == name {
			return true
		}
	}
	return false
}

// tell tells of a request that is refused, or would be if the policy did more than detect.
func (s *Server) tell(policy string, in *authv3.CheckRequest, r *engine.Request, v engine.Verdict) {
	if s.cfg.Event == nil || !v.Refused && !v.Suspect {
		return
	}
	e := Event{
		Time: time.Now(), Refused: v.Refused, Status: v.Status, Client: r.Client, Method: r.Method, Host: r.Host, RequestID: idOf(in), Matches: v.Matches,
	}
	if parts := strings.SplitN(policy, "/", 3); len(parts) == 3 {
		e.Tenant, e.Namespace, e.Policy = parts[0], parts[1], parts[2]
	}
	e.Path, _, _ = strings.Cut(r.URI, "?")
	s.cfg.Event(e)
}
