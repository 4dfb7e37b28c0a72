package auth

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"golang.org/x/net/http/httpguts"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
)

const authorization = "authorization"

// request is a client's request with the policy that applies to it.
type request struct {
	check  *pb.AuthCheck
	policy *pb.Access
	http   *authv3.AttributeContext_HttpRequest
	now    time.Time
	// secrets are those that were current when the request arrived; nil: there are none.
	secrets *Secrets
	// proxyToken is the header in which the proxy found no valid token; empty if it did not look.
	proxyToken string
}

func (r *request) namespace() registry.NamespaceKey {
	return registry.NamespaceKey{Tenant: r.policy.GetTenant(), Namespace: r.policy.GetNamespace()}
}

func (r *request) policyName() string {
	return r.policy.GetTenant() + "/" + r.policy.GetNamespace() + "/" + r.policy.GetName()
}

func (r *request) values(name string) (all []string) {
	for _, h := range r.http.GetHeaderMap().GetHeaders() {
		if h.GetKey() == name {
			all = append(all, string(h.GetRawValue()))
		}
	}
	return all
}

func (r *request) header(name string) string { return strings.Join(r.values(name), ",") }

// repeated names a header with credentials that comes twice. The service might read the one that was not checked.
func (r *request) repeated() string {
	for _, name := range []string{authorization, r.policy.GetApiKey().GetHeader(), r.policy.GetJwt().GetHeader()} {
		if len(r.values(name)) > 1 {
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

// admitConsumer lets a request in, without the header that had the key or password.
func (r *request) admitConsumer(c *pb.Consumer, header string) *authv3.CheckResponse {
	name := c.GetTenant() + "/" + c.GetNamespace() + "/" + c.GetName()
	ok := &authv3.OkHttpResponse{Headers: headers(registry.HeaderConsumer, name, registry.HeaderPlan, c.GetPlan())}
	if !slices.Contains(r.check.GetKeep(), header) {
		ok.HeadersToRemove = []string{header}
	}
	return admit(ok, map[string]*structpb.Value{
		r.check.GetConsumerKey(): structpb.NewStringValue(name), r.check.GetPlanKey(): structpb.NewStringValue(c.GetPlan()),
	})
}

// admitClaims lets a request in with the headers and metadata that Envoy's own filter for tokens sets. payload is a JSON object.
func (r *request) admitClaims(payload []byte) (*authv3.CheckResponse, error) {
	claims := &structpb.Struct{}
	if json.Unmarshal(payload, claims) != nil {
		return nil, fault.New(fault.Unauthenticated, "the claims are not a JSON object")
	}
	for _, name := range registry.ScopeClaims() {
		if text := claims.GetFields()[name].GetStringValue(); text != "" {
			words := &structpb.ListValue{}
			for word := range strings.FieldsSeq(text) {
				words.Values = append(words.Values, structpb.NewStringValue(word))
			}
			claims.Fields[name] = structpb.NewListValue(words)
		}
	}
	subject := claims.GetFields()["sub"].GetStringValue()
	if !httpguts.ValidHeaderFieldValue(subject) {
		return nil, fault.New(fault.Unauthenticated, "the subject contains control characters")
	}
	ok := &authv3.OkHttpResponse{Headers: headers(registry.HeaderSubject, subject, registry.HeaderClaims, base64.RawURLEncoding.EncodeToString(payload))}
	return admit(ok, map[string]*structpb.Value{r.check.GetClaimsKey(): structpb.NewStructValue(claims)}), nil
}

func admit(ok *authv3.OkHttpResponse, metadata map[string]*structpb.Value) *authv3.CheckResponse {
	return &authv3.CheckResponse{
		Status: &status.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: ok}, DynamicMetadata: &structpb.Struct{Fields: metadata},
	}
}

// reply has the proxy answer the client itself. pairs are names and values of headers.
func reply(code int, text string, pairs ...string) *authv3.CheckResponse {
	return &authv3.CheckResponse{
		Status: &status.Status{Code: int32(codes.PermissionDenied)},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status: &typev3.HttpStatus{Code: typev3.StatusCode(code)}, Headers: headers(append(pairs, "cache-control", "no-store")...), Body: text + "\n",
		}},
	}
}

// headers makes headers of names and values, without the empty ones.
func headers(pairs ...string) (all []*corev3.HeaderValueOption) {
	for pair := range slices.Chunk(pairs, 2) {
		action := corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD
		if pair[0] == setCookie || pair[0] == wwwAuthenticate {
			action = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
		}
		if pair[1] != "" {
			all = append(all, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: pair[0], Value: strings.ToValidUTF8(pair[1], "?")}, AppendAction: action})
		}
	}
	return all
}
