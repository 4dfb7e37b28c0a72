package vault

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"supercluster/api/core"
	"supercluster/api/status"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	tokenHeader     = "X-Vault-Token"
	namespaceHeader = "X-Vault-Namespace"
	wrapHeader      = "X-Vault-Wrap-Ttl"

	// rootNamespace is Vault's name for the default namespace.
	rootNamespace = "root"

	// MaxBody limits a request body. It fits the largest secret with every byte escaped as \u00XX.
	MaxBody = 8 << 20
	// maxUnknown limits the unknown parameters that a warning names.
	maxUnknown = 16
)

// Token returns the token of a request, or "" if it has none. As in Vault, X-Vault-Token takes
// precedence over Authorization, which may be meant for a reverse proxy.
func Token(header http.Header) (string, error) {
	tokens, authorizations := header.Values(tokenHeader), header.Values("Authorization")
	switch {
	case len(tokens) > 1:
		return "", fault.New(fault.Unauthenticated, "the request has more than one %s header", tokenHeader)
	case len(tokens) == 1 && tokens[0] != "":
		return tokens[0], nil
	case len(authorizations) > 1:
		return "", fault.New(fault.Unauthenticated, "the request has more than one Authorization header")
	}
	if scheme, token, _ := strings.Cut(header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token), nil
	}
	return "", nil
}

// request is the state of one HTTP request.
type request struct {
	http   *http.Request
	ctx    context.Context
	query  url.Values
	caller access.Principal
	// path follows /v1/. capability is the one that the request needs on it.
	path, capability string
	// space and mount are set for a request to a mount.
	space *vaultengines.Space
	mount *vaultengines.Mount
	// key is the path of a secret or a folder within a KV mount.
	key string
	// name is the secret, the folder or another object in the path.
	tenant, namespace, name string
	warnings                []string
	noCopy                  string // the warning of a write that reaches no other region
	// namedTenant is set if the namespace header has the name of the tenant instead of a namespace.
	namedTenant bool
}

// readHeaders selects the tenant and the namespace, and rejects response wrapping.
func (req *request) readHeaders(hasNamespace func(tenant, namespace string) bool) error {
	header := req.http.Header
	if ttl := header.Get(wrapHeader); ttl != "" && ttl != "0" && ttl != "0s" {
		return fault.New(fault.Unsupported, "response wrapping is not supported by SuperCluster's Vault API").
			WithHint("omit -wrap-ttl, VAULT_WRAP_TTL and the header X-Vault-Wrap-TTL")
	}
	if tenant := cmp.Or(req.caller.Identity.GetTenant(), req.caller.Tenant); tenant != access.AllTenants {
		req.tenant = tenant
	}
	req.namespace = strings.Trim(header.Get(namespaceHeader), "/")
	if tenant, namespace, ok := strings.Cut(req.namespace, "/"); ok {
		req.tenant, req.namespace = tenant, namespace
	} else if own := cmp.Or(req.tenant, registry.DefaultTenant); req.namespace != "" && !hasNamespace(own, req.namespace) {
		if req.namespace == rootNamespace {
			req.namespace = ""
		}
		req.namedTenant = req.namespace == own
	}
	if req.namespace == "" && req.caller.Credential.Granted { // its policies are those of one namespace
		req.namespace = req.caller.Namespace
	}
	if len(header.Values(namespaceHeader)) > 1 || strings.Contains(req.namespace, "/") {
		return fault.Field(namespaceHeader, "must be one NAMESPACE or TENANT/NAMESPACE")
	}
	return nil
}

// noteInvalidToken adds the text on which Vault Agent and Vault Proxy log in again, if the request
// failed because its token is not valid.
func (req *request) noteInvalidToken(failed response, cause error) response {
	token, _ := Token(req.http.Header) // empty if the headers are ambiguous
	if body, ok := failed.body.(errorBody); ok && token != "" && fault.Is(status.FromGRPC(cause), fault.Unauthenticated) {
		body.Errors = append(body.Errors, "invalid token")
		failed.body = body
	}
	return failed
}

// explain replaces a failure that is due to a tenant's name in the namespace header. Its status is not
// 404, because clients report that as a missing secret and discard the message.
func (req *request) explain(failed response) response {
	if !req.namedTenant {
		return failed
	}
	text := fmt.Sprintf("%s: %q is the tenant of the token, not a namespace (unset VAULT_NAMESPACE, or set it to NAMESPACE or %s/NAMESPACE)",
		namespaceHeader, req.namespace, req.namespace)
	switch body, _ := failed.body.(errorBody); failed.status {
	case http.StatusNotFound:
		return errorResponse(http.StatusBadRequest, text)
	case http.StatusForbidden:
		body.Errors = append(body.Errors, text)
		failed.body = body
	}
	return failed
}

// on returns the permission to use a verb on the secret of a request.
func (req *request) on(verb access.Verb) access.Request {
	return core.On(verb, record.KindSecret, req.tenant, req.namespace, req.name)
}

func (req *request) may(verb access.Verb) bool { return req.caller.Allows(req.on(verb)) }

// need returns the permission to use a capability on a path.
func (req *request) need(capability, path string) access.Request {
	return core.On(access.VerbUse, access.KindVaultPath, req.tenant, req.namespace, access.VaultName(capability, path))
}

func (req *request) can(capability, path string) bool {
	return req.caller.Allows(req.need(capability, path))
}

// policyPath returns the path as policies see it: only that of a list ends with a slash.
func (req *request) policyPath() string {
	path := strings.TrimSuffix(req.path, "/")
	if req.capability == capList {
		return path + "/"
	}
	return path
}

func (req *request) in() registry.NamespaceKey {
	return registry.NamespaceOf(req.tenant, req.namespace)
}

func (req *request) checkQuery(e *endpoint) {
	warnUnknown(req, req.query, append([]string{"list"}, e.query...)...)
}

// isFolder reports whether the path cannot name a secret.
func (req *request) isFolder() bool { return req.name == "" || strings.HasSuffix(req.name, "/") }

func (req *request) warn(format string, args ...any) {
	req.warnings = append(req.warnings, fmt.Sprintf(format, args...))
}

// warnUnknown reports the parameters that an endpoint does not use. Vault accepts them too, and
// clients such as Terraform's provider send some.
func warnUnknown[V any, M ~map[string]V](req *request, given M, known ...string) {
	var unknown []string
	for key := range given {
		if !slices.Contains(known, key) {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) > 0 {
		slices.Sort(unknown)
		req.warn("Endpoint ignored these unrecognized parameters: %.64s", unknown[:min(len(unknown), maxUnknown)])
	}
}

// authorizedBody checks that the caller may use a verb on the secret, and then reads the body.
func (h *Handler) authorizedBody(req *request, method string, verb access.Verb, known ...string) (params, error) {
	if err := h.admitWrite(req, method, verb); err != nil {
		return nil, err
	}
	return req.body(MaxBody, known...)
}

func (h *Handler) admitWrite(req *request, method string, verb access.Verb) error {
	if err := h.Gate.Admit(req.http, req.caller, method, req.on(verb)); err != nil || !req.isFolder() {
		return err
	}
	return fault.New(fault.Invalid, "cannot write to a path ending in '/'")
}

// body reads the parameters in the body, and warns of unknown ones.
func (req *request) body(limit int, known ...string) (params, error) {
	p, err := req.readBody(limit)
	warnUnknown(req, p, known...)
	return p, err
}

// readBody ignores Content-Type, because `curl -d` declares a form.
func (req *request) readBody(limit int) (params, error) {
	if req.http.ContentLength > int64(limit) {
		return nil, fault.Oversized("", "the request body", int(req.http.ContentLength), limit)
	}
	data, err := io.ReadAll(io.LimitReader(req.http.Body, int64(limit)+1))
	switch {
	case err != nil:
		return nil, fault.Wrap(fault.Invalid, err, "cannot read the request body")
	case len(data) > limit:
		return nil, fault.New(fault.TooLarge, "the request body exceeds the limit of %s", fault.Size(limit))
	}
	return parseBody(data)
}

// parseBody decodes a JSON object. The messages of package json are not used, because they quote the input.
func parseBody(data []byte) (p params, err error) {
	data = textfile.Decode(data)
	if !utf8.Valid(data) {
		return nil, fault.New(fault.Invalid, "failed to parse JSON input: the body is not valid UTF-8").WithHint("encode binary values as base64")
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, nil
	}
	var wrong *json.SyntaxError
	switch err := json.Unmarshal(data, &p); {
	case errors.As(err, &wrong):
		return nil, fault.New(fault.Invalid, "failed to parse JSON input: syntax error at byte %d", wrong.Offset)
	case err != nil:
		return nil, fault.New(fault.Invalid, "failed to parse JSON input: the body must be an object")
	}
	return p, nil
}
