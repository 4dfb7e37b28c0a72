package endpoint

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/federation/failover"
)

// Prefix is the start of every path of the API.
const Prefix = "/v1/"

// selfPath describes the process that the client talks to, whatever `dc` is. A client that is configured
// for another datacenter, such as `consul lock -datacenter`, reads it first.
const selfPath = "/v1/agent/self"

// Config configures a Handler. Gate is required.
type Config struct {
	// Endpoints are passed to the Gate as pointers into this slice.
	Endpoints []Endpoint
	Gate      Gate
	// Datacenter returns the name of this region. If it is nil or returns "", `dc` is passed on unchecked.
	Datacenter func() string
	// IsLocal reports whether another name also refers to this region. It may be nil.
	IsLocal func(name string) bool
	// Freshness returns whether this node knows a leader, and how long ago it knew that its state was
	// current. If it is nil, the state is always current.
	Freshness func() (knownLeader bool, age time.Duration)
	// DefaultPolicy is sent as X-Consul-Default-ACL-Policy, unless it is empty.
	DefaultPolicy string
	// Forward sends an admitted request to the region r.Datacenter. It may be nil.
	Forward func(ctx context.Context, e *Endpoint, r *Request) (Response, error)
}

// Handler serves a set of endpoints. It is safe for concurrent use.
type Handler struct {
	cfg Config
	// routes has the endpoints of each path and prefix.
	routes     map[string][]*Endpoint
	policy     []string
	cached     cachedQueries
	compressed compressedBodies
}

// NewHandler returns a Handler. It fails if two endpoints have the same method and path.
func NewHandler(cfg Config) (*Handler, error) {
	h := &Handler{cfg: cfg, routes: map[string][]*Endpoint{}}
	if cfg.Freshness == nil {
		h.cfg.Freshness = func() (bool, time.Duration) { return true, 0 }
	}
	if cfg.DefaultPolicy != "" {
		h.policy = []string{cfg.DefaultPolicy}
	}
	for i := range cfg.Endpoints {
		e := &cfg.Endpoints[i]
		if withVerb(h.routes[e.Path], e.Verb) != nil {
			return nil, errors.New("two Consul endpoints serve " + e.Verb + " " + e.Path)
		}
		h.routes[e.Path] = append(h.routes[e.Path], e)
	}
	return h, nil
}

// route returns the endpoints of a path, and the rest of the path after their prefix.
func (h *Handler) route(path string) (endpoints []*Endpoint, rest string) {
	if endpoints, ok := h.routes[path]; ok {
		return endpoints, ""
	}
	const longestPrefix = 128
	for end := min(len(path), longestPrefix); end > 0; end-- {
		if path[end-1] != '/' {
			continue
		}
		if endpoints, ok := h.routes[path[:end]]; ok {
			return endpoints, path[end:]
		}
	}
	return nil, ""
}

// redirect returns the path to which Consul redirects a request, or "": the path without dots and
// repeated slashes, or with the slash at the end of a prefix. Escaped slashes are part of a name.
func (h *Handler) redirect(verb string, u *url.URL) string {
	if strings.Contains(u.Path, "//") || strings.Contains(u.Path, "/.") {
		if endpoints, _ := h.route(u.Path); slices.ContainsFunc(endpoints, func(e *Endpoint) bool { return e.Verb == verb && e.Verbatim }) {
			return ""
		}
		escaped := u.EscapedPath()
		clean := path.Clean(escaped)
		if strings.HasSuffix(escaped, "/") && clean != "/" {
			clean += "/"
		}
		if clean != escaped {
			return clean
		}
	}
	if h.routes[u.Path] == nil && h.routes[u.Path+"/"] != nil {
		return u.Path + "/"
	}
	return ""
}

func withVerb(endpoints []*Endpoint, verb string) *Endpoint {
	for _, e := range endpoints {
		if e.Verb == verb {
			return e
		}
	}
	return nil
}

// exchange is the state of one request. It is one value to save allocations.
type exchange struct {
	h        *Handler
	w        http.ResponseWriter
	endpoint *Endpoint
	request  Request
	// invalid is the error in the parameters. It is reported once the caller is admitted.
	invalid  error
	response Response
	cache    cacheUse
	maxStale time.Duration
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h.policy != nil {
		w.Header()["X-Consul-Default-Acl-Policy"] = h.policy
	}
	if location := h.redirect(r.Method, r.URL); location != "" {
		if r.URL.RawQuery != "" {
			location += "?" + r.URL.RawQuery
		}
		w.Header().Set("Location", location)
		if r.Method == http.MethodPut || r.Method == http.MethodPost {
			// After Consul's 301, some clients repeat the request without its body, and store an empty value.
			w.WriteHeader(http.StatusPermanentRedirect)
		} else {
			w.WriteHeader(http.StatusMovedPermanently)
		}
		return
	}
	endpoints, rest := h.route(r.URL.Path)
	if endpoints == nil {
		WriteError(w, Errorf(http.StatusNotFound, "Invalid URL path: not a recognized HTTP API endpoint"))
		return
	}
	e := withVerb(endpoints, r.Method)
	if e == nil {
		if e = withVerb(endpoints, AnyVerb); e == nil {
			rejectMethod(w, r, endpoints)
			return
		}
	}
	x := &exchange{h: h, w: w, endpoint: e, request: Request{HTTP: r, Rest: rest}}
	x.invalid = x.parse()
	if err := x.serve(); err != nil {
		WriteError(w, err)
	}
}

// serve passes a parsed request through the gate, and writes the response unless it fails.
func (x *exchange) serve() error {
	x.request.exchange = x
	if err := x.h.cfg.Gate.Serve(x.request.HTTP.Context(), x.endpoint, &x.request, x.handle); err != nil {
		return err
	}
	return x.respond()
}

// rejectMethod responds to a method that a path does not have, and to OPTIONS.
func rejectMethod(w http.ResponseWriter, r *http.Request, endpoints []*Endpoint) {
	allowed := []string{http.MethodOptions}
	for _, verb := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		if slices.ContainsFunc(endpoints, func(e *Endpoint) bool { return e.Verb == verb }) {
			allowed = append(allowed, verb)
		}
	}
	w.Header().Set("Allow", strings.Join(allowed, ","))
	if r.Method != http.MethodOptions {
		WriteError(w, Errorf(http.StatusMethodNotAllowed, "method %s not allowed", r.Method))
	}
}

// handle runs the endpoint for an admitted caller.
func (x *exchange) handle(ctx context.Context) (err error) {
	if x.invalid != nil {
		return x.invalid
	}
	r := &x.request
	if x.endpoint.Path == selfPath {
		r.Datacenter = ""
	}
	if r.Datacenter != "" && !x.endpoint.Replicated && x.endpoint.Forwarding == NotForwarded && x.h.datacenter() != "" {
		return Errorf(http.StatusInternalServerError,
			"No path to datacenter %q: this endpoint serves only the region %q; send the request to a server of the other region",
			r.Datacenter, x.h.datacenter())
	}
	if err := x.readBody(); err != nil {
		return err
	}
	if r.Datacenter != "" && x.endpoint.Forwarding == ByParameter {
		x.response, err = r.Forward(ctx)
		return err
	}
	x.useCache()
	handle := func() (err error) {
		x.response, err = x.endpoint.Handle(ctx, r)
		return err
	}
	// An index has no meaning in another store, and the agent of another region must not reach the store of this one.
	if r.Blocks() || r.HTTP.Header.Get(failover.Header) != "" {
		err = handle()
	} else {
		err = core.WhileMoving(ctx, handle)
	}
	if err == nil && x.tooStale() {
		r.Stale, r.Consistent, r.Wait, x.cache.hit = false, true, time.Millisecond, false
		x.response, err = x.endpoint.Handle(ctx, r)
	}
	return err
}

// tooStale reports whether the response to a read is older than `max_stale`. That is not known in advance if it
// comes from the replica of another region, or if the read blocks.
func (x *exchange) tooStale() bool {
	if r := &x.request; x.maxStale <= 0 || r.Consistent || r.HTTP.Method != http.MethodGet {
		return false
	}
	_, age := x.freshness()
	return max(age, x.response.Age) > x.maxStale
}

func (h *Handler) isLocal(name string) bool {
	return strings.EqualFold(name, h.datacenter()) || h.cfg.IsLocal != nil && h.cfg.IsLocal(name)
}

func (h *Handler) datacenter() string {
	if h.cfg.Datacenter == nil {
		return ""
	}
	return h.cfg.Datacenter()
}

// readBody also reads the body of a GET, because net/http notices a disconnect only after that.
func (x *exchange) readBody() (err error) {
	r := x.request.HTTP
	if r.ContentLength == 0 {
		return nil
	}
	limit := int64(x.endpoint.Row.MaxBytes)
	if limit == 0 {
		limit = rpc.Small
	}
	size := r.ContentLength
	if size <= limit {
		x.request.Body, err = io.ReadAll(io.LimitReader(r.Body, limit+1))
		size = int64(len(x.request.Body))
	}
	switch {
	case err != nil:
		return Errorf(http.StatusBadRequest, "Failed to read the request body: %v", err)
	case size > limit:
		return Errorf(http.StatusRequestEntityTooLarge, "Request body(%d bytes) too large, max size: %d bytes", size, limit)
	}
	return nil
}
