package ofrep

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"slices"

	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/registry/access"
)

const (
	tenantHeader    = "X-Supercluster-Tenant"
	namespaceHeader = "X-Supercluster-Namespace"

	maxBody = 64 << 10

	// The fields of errors that have their own error code.
	fieldBody    = "body"
	fieldContext = "context"
)

// WithAPIKey returns the request with the token of its X-API-Key header as a bearer token. If the
// request has a different Authorization header as well, authentication sees both and rejects it.
func WithAPIKey(r *http.Request) *http.Request {
	keys := r.Header.Values("X-API-Key")
	if len(keys) == 0 {
		return r
	}
	r = r.Clone(r.Context())
	for _, key := range keys {
		if bearer := "Bearer " + key; !slices.Contains(r.Header.Values("Authorization"), bearer) {
			r.Header.Add("Authorization", bearer)
		}
	}
	return r
}

type request struct {
	tenant, namespace string
	context           *structpb.Struct
}

func (h *Handler) readRequest(r *http.Request, method string) (in request, err error) {
	caller, err := h.Admit(r, method)
	if err != nil {
		return request{}, err
	}
	for _, name := range []string{tenantHeader, namespaceHeader} {
		if values := r.Header.Values(name); len(values) > 1 || slices.Contains(values, "") {
			return request{}, fault.Field(name, "must have exactly one value").WithHint("set a name, or omit the header")
		}
	}
	in.tenant = cmp.Or(r.Header.Get(tenantHeader), tenantOf(&caller))
	in.namespace = r.Header.Get(namespaceHeader)
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	switch {
	case err != nil:
		return request{}, fault.Field(fieldBody, "cannot be read: %v", err)
	case len(body) > maxBody:
		return request{}, fault.Field(fieldContext, "must not exceed %s", fault.Size(maxBody)).
			WithHint("send only the attributes that rules use")
	}
	in.context, err = parseContext(body)
	return in, err
}

// tenantOf returns the tenant that a credential is bound to, or "" if there is none.
func tenantOf(p *access.Principal) string {
	if tenant := cmp.Or(p.Identity.GetTenant(), p.Tenant); tenant != access.AllTenants {
		return tenant
	}
	return ""
}

// parseContext returns the context of a request body. Providers omit the context, or send null, if
// the application has set none.
func parseContext(body []byte) (*structpb.Struct, error) {
	const example = `send {"context": {"targetingKey": "user-1"}}`
	var fields map[string]any
	if body = bytes.TrimSpace(textfile.Decode(body)); len(body) > 0 {
		if err := json.Unmarshal(body, &fields); err != nil {
			return nil, fault.Field(fieldBody, "is not a valid JSON object: %v", err).WithHint("%s", example)
		}
	}
	value, present := fields["context"]
	attributes, isObject := value.(map[string]any)
	switch {
	case !present && len(fields) > 0:
		return nil, fault.Field(fieldContext, "is missing, but the body has other fields").WithHint("%s", example)
	case value != nil && !isObject:
		return nil, fault.Field(fieldContext, "must be an object").WithHint("%s", example)
	}
	context, err := structpb.NewStruct(attributes)
	if err != nil {
		return nil, fault.Field(fieldContext, "%v", err)
	}
	return context, nil
}
