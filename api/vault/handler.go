package vault

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/logins"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Gate authenticates and authorizes requests. It records its rejections in the audit log.
type Gate interface {
	// Authenticate returns the caller of a request.
	Authenticate(r *http.Request) (access.Principal, error)
	// Admit reports whether a caller may call a method, given by its full name, for a resource.
	Admit(r *http.Request, caller access.Principal, method string, want access.Request) error
	// Serve runs handle as a call of one of Methods, if the caller has a permission.
	Serve(r *http.Request, m *Method, want access.Request, handle func(context.Context) error) error
	// Delegate makes the further calls of a request act as a principal.
	Delegate(r *http.Request, p *access.Principal) error
}

// Handler serves the API. The clients are called with the context of the HTTP request.
//
// All fields are required except Engines, EnginesOf and InGroup.
type Handler struct {
	Gate      Gate
	Secrets   pb.SecretServiceClient
	Resources pb.ResourceServiceClient
	RBAC      pb.RBACServiceClient
	// Engines is nil if the server does not store secrets.
	Engines *vaultengines.Engines
	// EnginesOf, if set, replaces Engines. It returns those of the store that has a namespace.
	EnginesOf func(registry.NamespaceKey) (*vaultengines.Engines, error)
	// Author describes the caller of the call that a context of Gate.Serve belongs to.
	Author func(ctx context.Context) vaultengines.Author
	// Revoke revokes the token of the request that a context belongs to.
	Revoke func(ctx context.Context) error
	// HasNamespace reports whether a namespace exists.
	HasNamespace func(tenant, namespace string) bool
	// Sealed reports whether this node cannot decrypt secrets.
	Sealed func(ctx context.Context) bool
	// InGroup, if set, reports whether the group has a namespace and this node cannot decrypt it, or cannot reach the group's leader.
	InGroup func(registry.NamespaceKey) (sealed, unavailable bool)
	// Ready reports whether this node has caught up with its region and knows a leader.
	Ready  func() bool
	Region string
	Logins *logins.Service
}

const (
	mount = vaultengines.BuiltIn
	// methodList is the HTTP method that lists a folder.
	methodList = "LIST"
)

// operation serves one method of an endpoint.
type operation func(*Handler, *request) (response, error)

// endpoint is a path of the API, or the paths below a prefix.
type endpoint struct {
	read, write, patch, remove, list operation
	// public endpoints require no token.
	public bool
	// query lists the parameters that the endpoint uses.
	query []string
}

var healthQuery = []string{
	"activecode", "sealedcode", "uninitcode", "standbyok", "standbycode", "perfstandbyok", "performancestandbycode", "drsecondarycode",
	"haunhealthycode", "removedcode",
}

var fixedPaths = map[string]*endpoint{
	"sys/health":             {read: (*Handler).health, public: true, query: healthQuery},
	"sys/seal-status":        {read: (*Handler).sealStatus, public: true},
	"sys/init":               {read: (*Handler).initStatus, public: true},
	"sys/leader":             {read: (*Handler).leader, public: true},
	"sys/mounts":             {read: (*Handler).listMounts},
	"sys/internal/ui/mounts": {read: (*Handler).visibleMounts},
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req := &request{http: r, ctx: r.Context()}
	resp, err := h.serve(req)
	if err != nil {
		resp = req.explain(req.noteInvalidToken(failure(err), err))
	}
	if req.noCopy != "" && resp.data != nil { // an outage must not change the status 204, which some clients require
		req.warnings = append(req.warnings, req.noCopy)
	}
	resp.send(w, req.warnings)
}

func (h *Handler) serve(req *request) (response, error) {
	r := req.http
	var ok bool
	if req.path, ok = pathOf(r.URL.Path); !ok {
		return response{}, fault.New(fault.NotFound, "this listener serves only the Vault API, under /v1/")
	}
	e, name, err := route(req.path)
	if err != nil {
		return response{}, err
	}
	if req.query, err = url.ParseQuery(r.URL.RawQuery); err != nil {
		return response{}, fault.New(fault.Invalid, "the query of the URL is malformed")
	}
	req.capability = capabilityOf(r.Method, req.query)
	op := e.operation(req.capability)
	if op == nil {
		return unsupportedOperation, nil
	}
	if e.public {
		return op(h, req)
	}
	if err := h.authenticate(req); err != nil {
		return response{}, err
	}
	if req.name = name; e != mounted {
		req.checkQuery(e)
	}
	return op(h, req)
}

// Vault's capabilities.
const (
	capCreate = "create"
	capRead   = "read"
	capUpdate = "update"
	capPatch  = "patch"
	capDelete = "delete"
	capList   = "list"
	capSudo   = "sudo"
)

var unsupportedOperation = errorResponse(http.StatusMethodNotAllowed, "unsupported operation")

// capabilityOf returns the capability that a method needs unless it creates something, or "".
func capabilityOf(method string, query url.Values) string {
	switch method {
	case http.MethodGet, http.MethodHead:
		if isTrue(query.Get("list")) {
			return capList
		}
		return capRead
	case methodList:
		return capList
	case http.MethodPost, http.MethodPut:
		return capUpdate
	case http.MethodPatch:
		return capPatch
	case http.MethodDelete:
		return capDelete
	}
	return ""
}

// operation returns the operation of a capability, or nil.
func (e *endpoint) operation(capability string) operation {
	switch capability {
	case capRead:
		return e.read
	case capList:
		return e.list
	case capUpdate:
		return e.write
	case capPatch:
		return e.patch
	case capDelete:
		return e.remove
	}
	return nil
}

// pathOf returns the part of a path that follows /v1/. Repeated slashes count as one, because clients
// join paths carelessly and Vault redirects them.
func pathOf(path string) (string, bool) {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	return strings.CutPrefix(path, "/v1/")
}

// route returns the endpoint of a path below /v1/, and the name in it.
func route(path string) (e *endpoint, name string, err error) {
	if e, ok := fixedPaths[strings.TrimSuffix(path, "/")]; ok {
		return e, "", nil
	}
	if isAuthPath(path) {
		return authEndpoint, "", nil
	}
	if first, _, _ := strings.Cut(path, "/"); first != "sys" {
		return mounted, "", nil
	}
	if e, name := routeSys(path); e != nil {
		return e, name, nil
	}
	// The status is 400, because clients report a 404 as a missing secret and discard the message.
	return nil, "", fault.New(fault.Unsupported, "this system endpoint is not supported by SuperCluster's Vault API").WithHint("see docs/reference/vault-api.md")
}

// onMount returns the part of a path that follows the built-in mount.
func onMount(path string) (string, bool) {
	if path+"/" == mount {
		return "", true
	}
	return strings.CutPrefix(path, mount)
}
