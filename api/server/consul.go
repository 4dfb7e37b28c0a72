package server

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"supercluster/api/consul"
	"supercluster/api/consul/crossdc"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// consulService is the service of the Consul endpoints in logs, metrics and the audit log.
const consulService = "/consul.v1.Consul/"

// consulHandler serves the Consul API on the HTTP listener, and is the endpoint.Gate of its requests.
type consulHandler struct {
	s        *Server
	entry    entry
	api      *consul.API
	handler  *endpoint.Handler
	rows     map[*endpoint.Endpoint]*row
	blocking *blockingQueries
	sender   *crossdc.Sender
	receiver *crossdc.Receiver
}

// createConsul creates the Consul API, if it is enabled or Consul's DNS names need it.
func (s *Server) createConsul() (err error) {
	cfg := &s.cfg
	if !cfg.Consul && (cfg.DNS == nil || !cfg.DNS.ServesConsul()) {
		return nil
	}
	h := &consulHandler{s: s, rows: map[*endpoint.Endpoint]*row{}}
	store, _ := cfg.Region.(keyspace.Region)
	if h.api, err = consul.New(consul.Config{
		Core: s.core, Keys: s.keys, Region: store, Views: cfg.Views, Follower: cfg.Views,
		RegionName: cfg.RegionName, Node: cfg.Node, Log: s.log, Meter: cfg.Meter,
		Servers: func() []wire.Server { return consul.Servers(cfg.RegionName, cfg.Region.Nodes()) },
		Version: cfg.Version, Mesh: cfg.Mesh, DNS: cfg.DNS, Reach: cfg.Reach, ReachChanged: cfg.ReachChanged, Metrics: cfg.Metrics,
		DeadNodeTimeout: cfg.Limits.DeadNodeTimeout, Logins: s.logins,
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
	h.entry = entry{
		s: s, protocol: protocolConsul, warning: "rejected a Consul API request", inspect: h.inspect,
		reject: func(x httpExchange, err error) { endpoint.WriteError(x.w, err) },
		serve: func(ctx context.Context, x httpExchange) {
			h.handler.ServeHTTP(x.w, x.r.WithContext(withVisit(ctx, x)))
		},
	}
	h.sender, h.receiver = crossdc.NewSender(s.core, cfg.Views, cfg.Homes, h.api.InRegion), crossdc.NewReceiver(h)
	s.consul = h
	h.handler, err = endpoint.NewHandler(endpoint.Config{
		Endpoints: endpoints, Gate: h, DefaultPolicy: policy, Datacenter: func() string { return cfg.RegionName },
		Forward: h.sender.Forward,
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
	return append([]func(context.Context) error{h.blocking.run, h.sender.Run, h.receiver.Run}, h.api.Tasks()...)
}

// inspect finds the token of a request. Like Consul without ACLs, `dev` ignores a token that it does not
// know: a call without one has full access there.
func (h *consulHandler) inspect(r *http.Request) inspection {
	in, token := inspection{url: withoutTokenParameter(r.URL)}, endpoint.Token(r)
	if token != "" && (!h.s.cfg.Dev || strings.Contains(token, rbac.TokenPrefix) || strings.Count(token, ".") == 2 ||
		h.s.maybeToken(token)) {
		in.authorization = []string{"Bearer " + token}
	}
	in.foreign = h.s.guard.CheckClient(r, in.authorization != nil)
	if token == "" && h.lacksCredential(r) {
		if anonymous := h.api.AnonymousToken(); anonymous != "" {
			in.authorization = []string{"Bearer " + anonymous}
		}
	}
	return in
}

// lacksCredential reports whether a request without a token has neither a certificate nor the rights of loopback.
func (h *consulHandler) lacksCredential(r *http.Request) bool {
	if r.TLS != nil {
		return !h.s.cfg.Dev && len(r.TLS.PeerCertificates) == 0
	}
	return !h.s.cfg.Dev && h.s.cfg.Views.View().Policy().Initialized()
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

// Serve passes a Consul request through the chain.
func (h *consulHandler) Serve(ctx context.Context, e *endpoint.Endpoint, r *endpoint.Request, handle func(context.Context) error) error {
	request, err := httpCallFrom(ctx)
	if err != nil {
		return err
	}
	c, version := newCall(h.rows[e], request), h.s.openStreams.Version()
	if c.Forwarded() {
		c.Admission = func() string { return admissionOf(c) }
	}
	describe := func(admitted bool) {
		if !admitted {
			r.SetCaller(&c.Caller)
		}
		c.audited.target = func() target {
			return target{tenant: r.Namespace.Tenant, namespace: r.Namespace.Namespace, name: h.auditedName(e, r.Rest)}
		}
	}
	err = h.s.chain(ctx, c, describe, func(ctx context.Context) error {
		r.SetCaller(&c.Caller)
		defer func() {
			if e.Forwarding != endpoint.NotForwarded && r.Datacenter != "" {
				if to, ok := h.s.cfg.Views.View().RegionNamed(r.Datacenter); ok {
					c.audited.home = to.Name
				}
				describe(true)
			}
		}()
		if err := h.s.reserveAudit(ctx, c); err != nil {
			return err
		}
		handle := h.guardVisit(c, e, r, h.guardRead(e, r, handle))
		if r.Blocks() && !c.row.Public {
			return h.block(ctx, c, r, version, handle)
		}
		return handle(ctx)
	})
	if err != nil && r.Token == "" && fault.Is(err, fault.Unauthenticated) {
		return endpoint.Errorf(http.StatusForbidden, "Permission denied: the request has no token (set CONSUL_HTTP_TOKEN, or send the header X-Consul-Token)")
	}
	return err
}

// auditedName hides the secret of a token in the path of an ACL endpoint. Legacy clients put it there, and so does
// anyone who takes a SecretID for an AccessorID.
func (h *consulHandler) auditedName(e *endpoint.Endpoint, rest string) string {
	if e.Path != "/v1/acl/" && e.Path != "/v1/acl/token/" {
		return rest
	}
	parts := strings.SplitN(rest, "/", 3)
	for i, part := range parts {
		if rbac.IsUUID(part) && h.s.maybeToken(part) || h.s.cfg.Views.View().Policy().Lookup(part) != nil {
			parts[i] = "<hidden>"
		}
	}
	return strings.Join(parts, "/")
}

func (h *httpHandler) serveConsul(w http.ResponseWriter, r *http.Request) {
	if h.s.cfg.Consul {
		h.s.consul.entry.ServeHTTP(w, r)
		return
	}
	endpoint.WriteError(w, endpoint.Errorf(http.StatusNotFound,
		"The Consul API is disabled: set consul.enabled in the server's configuration. The native API is served under /api/v1"))
}
