package vault

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry/access"
)

// Gate authenticates and authorizes requests. It records its rejections in the audit log.
type Gate interface {
	// Authenticate returns the caller of a request.
	Authenticate(r *http.Request) (access.Principal, error)
	// Admit reports whether a caller may call a method, given by its full name, for a resource.
	Admit(r *http.Request, caller access.Principal, method string, want access.Request) error
}

// Handler serves the API. All fields are required. The clients are called with the context of the
// HTTP request.
type Handler struct {
	Gate      Gate
	Secrets   pb.SecretServiceClient
	Resources pb.ResourceServiceClient
	RBAC      pb.RBACServiceClient
	// Revoke revokes the token of the request that a context belongs to.
	Revoke func(ctx context.Context) error
	// HasNamespace reports whether a namespace exists.
	HasNamespace func(tenant, namespace string) bool
	// Sealed reports whether this node cannot decrypt secrets.
	Sealed func(ctx context.Context) bool
	// Ready reports whether this node has caught up with its region and knows a leader.
	Ready  func() bool
	Region string
}

const (
	mount = "secret/"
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
	"secret/config":          {read: (*Handler).readConfig, write: (*Handler).writeConfig},
	"sys/health":             {read: (*Handler).health, public: true, query: healthQuery},
	"sys/seal-status":        {read: (*Handler).sealStatus, public: true},
	"sys/init":               {read: (*Handler).initStatus, public: true},
	"sys/leader":             {read: (*Handler).leader, public: true},
	"sys/mounts":             {read: (*Handler).listMounts},
	"sys/mounts/secret":      {read: (*Handler).readMount},
	"sys/mounts/secret/tune": {read: (*Handler).readTuning, write: (*Handler).writeTuning},
	"sys/internal/ui/mounts": {read: (*Handler).visibleMounts},
	"sys/capabilities-self":  {write: (*Handler).capabilities},
	"auth/token/lookup-self": {read: (*Handler).lookupSelf, write: (*Handler).lookupSelf},
	"auth/token/renew-self":  {write: (*Handler).renewSelf},
	"auth/token/revoke-self": {write: (*Handler).revokeSelf},
}

// secretPaths has the endpoints secret/KEY/NAME.
var secretPaths = map[string]*endpoint{
	"data": {
		read: (*Handler).readData, write: (*Handler).writeData, patch: (*Handler).patchData, remove: (*Handler).deleteCurrent,
		query: []string{"version"},
	},
	"metadata": {
		read: (*Handler).readMetadata, write: (*Handler).writeMetadata, patch: (*Handler).patchMetadata, remove: (*Handler).deleteSecret,
		list: (*Handler).listFolder,
	},
	"delete":   {write: (*Handler).deleteVersions},
	"undelete": {write: (*Handler).undeleteVersions},
	"destroy":  {write: (*Handler).destroyVersions},
	"subkeys":  {read: (*Handler).readSubkeys, query: []string{"version", "depth"}},
}

var (
	mountOfPath = &endpoint{read: (*Handler).readMount}
	unversioned = &endpoint{read: wrongPath, write: wrongPath, patch: wrongPath, remove: wrongPath, list: wrongPath}
)

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req := &request{http: r, ctx: r.Context()}
	resp, err := h.serve(req)
	if err != nil {
		resp = req.explain(req.noteInvalidToken(failure(err), err))
	}
	resp.send(w, req.warnings)
}

func (h *Handler) serve(req *request) (response, error) {
	r := req.http
	e, name, err := route(r.URL.Path)
	if err != nil {
		return response{}, err
	}
	if req.query, err = url.ParseQuery(r.URL.RawQuery); err != nil {
		return response{}, fault.New(fault.Invalid, "the query of the URL is malformed")
	}
	op := e.operation(r.Method, req.query)
	if op == nil {
		return errorResponse(http.StatusMethodNotAllowed, "unsupported operation"), nil
	}
	if e.public {
		return op(h, req)
	}
	if req.caller, err = h.Gate.Authenticate(r); err != nil {
		return response{}, err
	}
	if err := req.readHeaders(h.HasNamespace); err != nil {
		return response{}, err
	}
	req.name = name
	warnUnknown(req, req.query, append([]string{"list"}, e.query...)...)
	return op(h, req)
}

// operation returns the operation of a method, or nil.
func (e *endpoint) operation(method string, query url.Values) operation {
	switch method {
	case http.MethodGet, http.MethodHead:
		if isTrue(query.Get("list")) {
			return e.list
		}
		return e.read
	case methodList:
		return e.list
	case http.MethodPost, http.MethodPut:
		return e.write
	case http.MethodPatch:
		return e.patch
	case http.MethodDelete:
		return e.remove
	}
	return nil
}

// route returns the endpoint of a path, and the name of the secret or folder in it. Repeated slashes
// count as one, because clients join paths carelessly and Vault redirects them.
func route(path string) (e *endpoint, name string, err error) {
	for strings.Contains(path, "//") {
		path = strings.ReplaceAll(path, "//", "/")
	}
	path, ok := strings.CutPrefix(path, "/v1/")
	if !ok {
		return nil, "", fault.New(fault.NotFound, "this listener serves only Vault's KV version 2 API, under /v1/")
	}
	if e, ok := fixedPaths[strings.TrimSuffix(path, "/")]; ok {
		return e, "", nil
	}
	if rest, ok := onMount(path); ok {
		key, name, _ := strings.Cut(rest, "/")
		if e, ok := secretPaths[key]; ok {
			return e, name, nil
		}
		return unversioned, "", nil
	}
	path, lookup := strings.CutPrefix(path, "sys/internal/ui/mounts/")
	if _, ok := onMount(path); ok && lookup {
		return mountOfPath, "", nil
	}
	return nil, "", unsupported(path)
}

// onMount returns the part of a path that follows the mount.
func onMount(path string) (string, bool) {
	if path+"/" == mount {
		return "", true
	}
	return strings.CutPrefix(path, mount)
}

// unsupported describes a path that belongs to another part of Vault. Its status is 400, because
// clients report a 404 as a missing secret and discard the message.
func unsupported(path string) error {
	first, _, _ := strings.Cut(path, "/")
	switch {
	case strings.HasPrefix(path, "auth/token/create"):
		return fault.New(fault.Unsupported, "creating tokens is not supported by SuperCluster's Vault API").
			WithHint("use `supercluster token create`; in Terraform, set skip_child_token = true")
	case first == "auth":
		return fault.New(fault.Unsupported, "this auth method or operation is not supported by SuperCluster's Vault API").
			WithHint("use token authentication, with a token from `supercluster token create` or `supercluster login`")
	case first == "sys":
		return fault.New(fault.Unsupported, "this system endpoint is not supported by SuperCluster's Vault API").
			WithHint("the only secrets engine is KV version 2, at %s; see docs/reference/vault-api.md", mount)
	}
	return fault.New(fault.Unsupported, "the secrets engine at %.64q is not supported by SuperCluster's Vault API", first+"/").
		WithHint("the only secrets engine is KV version 2, at %s", mount)
}

// wrongPath responds to a client that uses the paths of KV version 1. Clients show the warning.
func wrongPath(_ *Handler, req *request) (response, error) {
	req.warn("Invalid path for a versioned K/V secrets engine. Use secret/data/NAME and secret/metadata/NAME, or the `vault kv` commands.")
	return response{status: http.StatusNotFound}, nil
}
