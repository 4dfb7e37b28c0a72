package server

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/api/core"
	"supercluster/api/gen"
	"supercluster/api/ofrep"
	"supercluster/api/origin"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/ui"
)

// Bounds of an HTTP request. The body bound leaves room for the base64 of what the largest request may carry.
const (
	maxBody           = 4 << 20
	maxHeaderBytes    = 64 << 10
	readHeaderTimeout = 5 * time.Second
	idleTimeout       = 2 * time.Minute
)

// httpHandler is the one handler of the HTTP listener.
type httpHandler struct {
	s       *Server
	entry   entry
	pages   http.Handler // nil if the web UI is disabled
	gateway http.Handler
	ofrep   http.Handler
	lookup  *unaryMethod // Lookup, answered with encoded JSON
	routes  map[string]*row
}

func (s *Server) newHTTP() (http.Handler, error) {
	gateway, err := s.newGateway()
	if err != nil {
		return nil, err
	}
	h := &httpHandler{s: s, gateway: gateway, ofrep: s.newOFREP(), routes: s.rowsByRoute()}
	h.lookup = s.newLookup()
	h.entry = entry{
		s: s, protocol: protocolNative, warning: "rejected an HTTP request",
		inspect: h.inspect, exempt: h.serveBrowser, require: h.requireCredential, serve: h.route,
		reject: func(x httpExchange, err error) { writeError(x.w, x.r, err, x.call.requestID) },
	}
	if s.cfg.UI {
		h.pages = ui.New(ui.Config{Dir: s.cfg.UIDir, Region: s.cfg.RegionName, Node: s.cfg.Node, Servers: s.guard.Others, Regions: s.cfg.UIRegions})
	}
	return h, nil
}

// ServeHTTP passes a request to the entry of its API. Routing is by hand: a ServeMux would redirect
// paths with dots, and a config entry's name must arrive as it was sent to be refused.
func (h *httpHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.URL.Path, endpoint.Prefix) || strings.HasPrefix(r.URL.Path, "/"+endpoint.Prefix) {
		h.serveConsul(w, r)
		return
	}
	w.Header().Set("Vary", "Origin")
	if ofrep.Serves(r.URL.Path) {
		r = ofrep.WithAPIKey(r)
	}
	h.entry.ServeHTTP(w, r)
}

// serveBrowser answers preflight requests and serves the files of the web UI.
func (h *httpHandler) serveBrowser(x httpExchange) (served bool) {
	if x.member != "" && origin.Allow(x.w, x.r, x.member) {
		return true
	}
	if served = x.foreign == nil && h.isPage(x.r); served {
		h.pages.ServeHTTP(x.w, x.r)
	}
	return served
}

// route serves a request that has passed the checks.
func (h *httpHandler) route(ctx context.Context, x httpExchange) {
	if !isHealthPath(x.r.URL.Path) {
		x.r.Body = http.MaxBytesReader(x.conn, x.r.Body, maxBody)
	}
	w, plain, r, call, id := x.w, x.compressed, x.r.WithContext(ctx), x.call, x.call.requestID
	call.query, call.hasBody = r.URL.RawQuery, r.Method == http.MethodPut || r.Method == http.MethodPost
	switch path := r.URL.Path; {
	case path == "/healthz":
		writeJSON(w, http.StatusOK, map[string]string{"status": "alive"})
	case path == "/readyz":
		h.readyz(w, r)
	case path == "/openapi.yaml" || path == "/api/v1/openapi.yaml":
		h.guarded(w, r, id, access.KindSelf, http.HandlerFunc(openAPI))
	case path == "/metrics" && h.s.cfg.Metrics != nil:
		h.guarded(w, r, id, access.KindCluster, h.s.cfg.Metrics)
	case isWatchPath(path) && r.Method == http.MethodGet:
		h.s.watchHTTP(plain, r)
	case path == subscribePath && r.Method == http.MethodPost:
		h.s.subscribeHTTP(plain, r, call)
	case ofrep.Serves(path):
		h.ofrep.ServeHTTP(w, r)
	case strings.HasPrefix(path, "/api/v1/"):
		if !h.serveLookup(w, plain, r, call) && !h.serveRegistration(w, r, call) {
			h.api(w, r)
		}
	default:
		writeError(w, r, status.UnknownPath(path).
			WithHint("the API is served under /api/v1 and described at /openapi.yaml"), id)
	}
}

// api passes a request to the gateway. HEAD is GET without the body, which net/http leaves out by itself.
func (h *httpHandler) api(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodHead {
		r = r.Clone(r.Context())
		r.Method = http.MethodGet
	}
	if noneMatch := listed(r.Header, "If-None-Match"); noneMatch != "" && r.Method == http.MethodGet {
		w = &notModified{ResponseWriter: w, noneMatch: noneMatch}
	}
	h.gateway.ServeHTTP(w, r)
}

// guarded serves a path that is not a method of the API, to callers who may get a kind.
func (h *httpHandler) guarded(w http.ResponseWriter, r *http.Request, id string, kind access.Thing, next http.Handler) {
	p, err := h.s.cfg.Principal(r.Context())
	if err == nil {
		err = (&core.Caller{Principal: p}).Decide(access.Request{Verb: access.VerbGet, Kind: kind, Name: r.URL.Path})
	}
	if err != nil {
		h.entry.audit(r.Context(), r, id, p, err)
		writeError(w, r, err, id)
		return
	}
	next.ServeHTTP(w, r)
}

// readyz says whether this node takes every request; /readyz?local whether it serves what needs no leader.
func (h *httpHandler) readyz(w http.ResponseWriter, r *http.Request) {
	reasons := h.s.notReady()
	if !r.URL.Query().Has("local") {
		reasons = append(reasons, h.s.leaderless()...)
	}
	if len(reasons) == 0 {
		writeJSON(w, http.StatusOK, map[string]any{"status": "ready"})
		return
	}
	writeJSON(w, http.StatusServiceUnavailable, map[string]any{"status": "not ready", "reasons": reasons})
}

func openAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/yaml")
	// A client that went away needs no answer.
	_, _ = w.Write(gen.OpenAPI)
}

func writeJSON(w http.ResponseWriter, code int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	// A client that went away needs no answer.
	_ = json.NewEncoder(w).Encode(body)
}

// writeError answers with an error in its HTTP form.
func writeError(w http.ResponseWriter, r *http.Request, err error, id string) {
	body := status.NewBody(status.FromGRPC(err), id)
	code := status.HTTP(fault.KindOf(status.FromGRPC(err)))
	if kind, _ := fault.KindNamed(body.Kind); conditionFailed(r, kind) {
		code = http.StatusPreconditionFailed
	}
	if code == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", challenge(r))
	}
	if body.RetryAfterSeconds > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt(body.RetryAfterSeconds, 10))
	}
	writeJSON(w, code, body)
}

// conditionFailed reports whether the error is the answer to a condition in the request's header.
func conditionFailed(r *http.Request, kind fault.Kind) bool {
	return kind == fault.Conflict && r.Header.Get("If-Match") != "" ||
		kind == fault.Exists && r.Header.Get("If-None-Match") != ""
}
