package server

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"supercluster/api/authn"
	"supercluster/api/consul"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/origin"
	"supercluster/internal/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// consulService is the service of the Consul endpoints in logs, metrics and the audit log.
const consulService = "/consul.v1.Consul/"

var (
	noSniff    = []string{"nosniff"}
	sameOrigin = []string{"same-origin"}
)

// consulHandler serves the Consul API on the HTTP listener, and is the endpoint.Gate of its requests.
type consulHandler struct {
	s        *Server
	guard    *origin.Guard
	api      *consul.API
	handler  *endpoint.Handler
	rows     map[*endpoint.Endpoint]*row
	blocking *blockingQueries
}

// createConsul creates the Consul API, if it is enabled or Consul's DNS names need it.
func (s *Server) createConsul() (err error) {
	cfg := &s.cfg
	if !cfg.Consul && (cfg.DNS == nil || !cfg.DNS.ServesConsul()) {
		return nil
	}
	h := &consulHandler{s: s, guard: s.newGuard(), rows: map[*endpoint.Endpoint]*row{}}
	store, _ := cfg.Region.(keyspace.Region)
	if h.api, err = consul.New(consul.Config{
		Core: s.core, Keys: s.keys, Region: store, Views: cfg.Views, Follower: cfg.Views,
		RegionName: cfg.RegionName, Node: cfg.Node, Log: s.log, Meter: cfg.Meter,
		Servers: func() []wire.Server { return consul.Servers(cfg.RegionName, cfg.Region.Nodes()) },
		Version: cfg.Version, Dev: cfg.Dev, Mesh: cfg.Mesh, DNS: cfg.DNS, Reach: cfg.Reach, Metrics: cfg.Metrics,
	}); err != nil {
		return err
	}
	endpoints := h.api.Endpoints()
	for i := range endpoints {
		r := &row{Method: endpoints[i].Row, fullName: consulService + endpoints[i].Row.Name}
		if r.Verb == "" || r.Name == "" {
			s.missing = append(s.missing, endpoints[i].Verb+" "+endpoints[i].Path)
		}
		h.rows[&endpoints[i]] = r
		s.metrics.add(r.fullName)
	}
	if h.blocking, err = newBlockingQueries(cfg.Limits.BlockingQueries, cfg.Meter); err != nil {
		return err
	}
	policy := "deny"
	if cfg.Dev {
		policy = "allow"
	}
	s.consul = h
	h.handler, err = endpoint.NewHandler(endpoint.Config{
		Endpoints: endpoints, Gate: h, DefaultPolicy: policy, Datacenter: func() string { return cfg.RegionName },
		IsLocal: func(name string) bool { return cfg.Views.View().IsLocalRegion(name) },
		Freshness: func() (bool, time.Duration) {
			return cfg.Region.Leaderless() == 0, time.Duration(cfg.Region.Freshness().AgeNanos)
		},
	})
	return err
}

// ConsulEndpoints returns the endpoints of the Consul API, or nil if it is disabled.
func (s *Server) ConsulEndpoints() []endpoint.Endpoint {
	if s.consul == nil {
		return nil
	}
	return s.consul.api.Endpoints()
}

// tasks returns the background work of the API. h may be nil.
func (h *consulHandler) tasks() []func(context.Context) error {
	if h == nil {
		return nil
	}
	return append([]func(context.Context) error{h.blocking.run}, h.api.Tasks()...)
}

func (h *consulHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	call := &httpCall{requestID: cleanRequestID(r.Header.Get("X-Request-Id")), consul: true}
	if call.requestID == "" {
		call.requestID = core.MintRequestID()
	}
	if h.s.cfg.Tracer != nil { // the conditions and other headers of the native API do not apply
		call.header = http.Header{"Traceparent": r.Header["Traceparent"], "Tracestate": r.Header["Tracestate"]}
	}
	header := w.Header()
	header["X-Request-Id"], header["X-Content-Type-Options"], header["Cross-Origin-Resource-Policy"] = []string{call.requestID}, noSniff, sameOrigin
	authorization := h.authorization(r)
	ctx := h.s.withCredentials(context.WithValue(r.Context(), httpCallKey{}, call), w, r, authorization)
	w = newDeadlineWriter(w, h.s.cfg.Limits.RequestTimeout)
	err := authn.CheckURL(withoutTokenParameter(r.URL))
	if err != nil {
		h.s.failures.Count(ctx, authn.ReasonURL)
	} else if err = h.guard.CheckClient(r, authorization != nil); err != nil {
		h.s.log.Warn("rejected a Consul API request", "host", r.Host, "origin", r.Header.Get("Origin"), "request_id", call.requestID, "error", err)
	}
	if err != nil {
		h.s.auditHTTP(ctx, r, call.requestID, access.Principal{}, err)
		endpoint.WriteError(w, err)
		return
	}
	h.handler.ServeHTTP(w, r.WithContext(ctx))
}

// authorization returns the Authorization header that stands for the token of a request. Like Consul
// without ACLs, `dev` ignores a token of another system: a call without one has full access there.
func (h *consulHandler) authorization(r *http.Request) []string {
	token := endpoint.Token(r)
	if token == "" || h.s.cfg.Dev && !strings.Contains(token, rbac.TokenPrefix) && strings.Count(token, ".") != 2 {
		return nil
	}
	return []string{"Bearer " + token}
}

// withoutTokenParameter removes the one place in a URL where Consul's clients may put a token.
func withoutTokenParameter(u *url.URL) *url.URL {
	if !strings.Contains(u.RawQuery, "token=") {
		return u
	}
	query := u.Query()
	query.Del("token")
	return &url.URL{Path: u.Path, RawQuery: query.Encode()}
}

// Serve is the chain of a Consul request.
func (h *consulHandler) Serve(ctx context.Context, e *endpoint.Endpoint, r *endpoint.Request, handle func(context.Context) error) (err error) {
	s := h.s
	request, err := httpCallFrom(ctx)
	if err != nil {
		return err
	}
	c := newCall(h.rows[e], request)
	ctx, span := s.startSpan(ctx, c)
	defer func() {
		if p := recover(); p != nil {
			err = s.recovered(c, p)
		}
		if err != nil {
			c.audited.target = func() target {
				return target{tenant: r.Namespace.Tenant, namespace: r.Namespace.Namespace, name: r.Rest}
			}
		}
		_ = s.finish(ctx, c, span, err) // the result is the error for gRPC
		if err != nil && r.Token == "" && fault.Is(err, fault.Unauthenticated) {
			err = endpoint.Errorf(http.StatusForbidden, "Permission denied: the request has no token (set CONSUL_HTTP_TOKEN, or send the header X-Consul-Token)")
		}
	}()
	// Until then the view is empty, and clients would take that for the loss of all their services.
	if waits := s.notReady(); len(waits) > 0 && !c.row.Public {
		return fault.New(fault.Unavailable, "this server is starting: %s", strings.Join(waits, ", "))
	}
	version := s.openStreams.Version()
	err = s.admit(ctx, c)
	if r.SetCaller(&c.Caller); err != nil {
		return err
	}
	ctx = core.WithCall(ctx, &c.shared)
	if err := s.reserveAudit(ctx, c); err != nil {
		return err
	}
	if r.Blocks() && !c.row.Public {
		return h.block(ctx, c, r, version, handle)
	}
	return handle(ctx)
}

func (h *httpHandler) serveConsul(w http.ResponseWriter, r *http.Request) {
	if h.s.cfg.Consul {
		h.s.consul.ServeHTTP(w, r)
		return
	}
	endpoint.WriteError(w, endpoint.Errorf(http.StatusNotFound,
		"The Consul API is disabled: set consul.enabled in the server's configuration. The native API is served under /api/v1"))
}
