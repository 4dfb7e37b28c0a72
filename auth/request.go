package auth

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
)

const authorization = "authorization"

// Request is what a check reads of a client's request.
type Request interface {
	GetMethod() string
	GetScheme() string
	GetHost() string
	// GetPath includes the query.
	GetPath() string
	// HeaderValues joins and counts the values of a header, whose name is in lower case.
	HeaderValues(name, separator string) (joined string, count int)
}

// request is a client's request with the policy that applies to it.
type request struct {
	check  *pb.AuthCheck
	policy *pb.Access
	http   Request
	now    time.Time
	// secrets are those that were current when the request arrived; nil: there are none.
	secrets *Secrets
	// proxyToken is the header in which the proxy found no valid token; empty if it did not look.
	proxyToken string
	// tokens is nil unless the policy is compiled.
	tokens *tokenRules
}

func (r *request) namespace() registry.NamespaceKey {
	return registry.NamespaceKey{Tenant: r.policy.GetTenant(), Namespace: r.policy.GetNamespace()}
}

func (r *request) policyName() string {
	return r.policy.GetTenant() + "/" + r.policy.GetNamespace() + "/" + r.policy.GetName()
}

func (r *request) header(name string) string {
	value, _ := r.http.HeaderValues(name, ",")
	return value
}

// repeated names a header with credentials that comes twice. The service might read the one that was not checked.
func (r *request) repeated() string {
	names := [...]string{"", r.policy.GetApiKey().GetHeader(), r.policy.GetJwt().GetHeader()}
	if r.policy.GetBasic() != nil || policy.TakesClaims(r.policy) || r.proxyToken == authorization {
		names[0] = authorization
	}
	for _, name := range names {
		if _, count := r.http.HeaderValues(name, ""); count > 1 {
			return name
		}
	}
	return ""
}

// credential returns the key or token in a header; in `authorization` it follows `Bearer`.
func (r *request) credential(header string) string {
	if header == authorization {
		return r.authorization("Bearer")
	}
	return r.header(header)
}

// authorization returns what follows a scheme in that header; empty if it has another scheme.
func (r *request) authorization(scheme string) string {
	if word, rest, _ := strings.Cut(r.header(authorization), " "); strings.EqualFold(word, scheme) {
		return strings.TrimSpace(rest)
	}
	return ""
}

// navigates reports whether a browser asks for a page. Scripts and other clients cannot follow a redirect to a login form.
func (r *request) navigates() bool {
	return r.http.GetMethod() == http.MethodGet && strings.Contains(r.header("accept"), "text/html")
}

func (r *request) secure() bool {
	return cmp.Or(r.header("x-forwarded-proto"), r.http.GetScheme()) == "https"
}

// origin is scheme, host and port as the client sees them.
func (r *request) origin() string {
	if r.secure() {
		return "https://" + r.http.GetHost()
	}
	return "http://" + r.http.GetHost()
}
