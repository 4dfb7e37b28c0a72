package policy

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/policy/template"
	"supercluster/registry/valid"
)

const (
	// AuthService is the service that `supercluster auth` registers as, in the namespace `default`.
	AuthService = access.AuthService
	// AuthCheckMetadata is the gRPC metadata key under which proxies send a pb.AuthCheck to that
	// service, in base64url without padding.
	AuthCheckMetadata = "supercluster-auth-check"
	// AuthTokenMetadata is the metadata key for the name of the header in which the proxy has
	// already looked for a token.
	AuthTokenMetadata = "supercluster-auth-token-header"
)

// Identity headers tell a service who sent a request. Proxies remove them from client requests.
const (
	HeaderConsumer = "verified-consumer" // TENANT/NAMESPACE/NAME
	HeaderPlan     = "verified-plan"
	HeaderSubject  = "verified-subject"
	HeaderClaims   = "verified-claims" // JSON in base64url without padding
)

// IdentityHeaders returns the names of all identity headers.
func IdentityHeaders() []string {
	return []string{HeaderConsumer, HeaderPlan, HeaderSubject, HeaderClaims}
}

// ScopeClaims returns the claims whose value is a space-separated list.
func ScopeClaims() []string { return []string{"scope", "scp"} }

// TakesConsumers reports whether a policy accepts API keys or passwords.
func TakesConsumers(m *pb.Access) bool { return m.GetApiKey() != nil || m.GetBasic() != nil }

// ConsumerNamespace returns the namespace whose consumers a policy accepts.
func ConsumerNamespace(m *pb.Access) string {
	return cmp.Or(m.GetConsumerNamespace(), m.GetNamespace())
}

// TakesClaims reports whether a policy accepts tokens or logins.
func TakesClaims(m *pb.Access) bool { return m.GetJwt() != nil || m.GetLogin() != nil }

// NeedsAuthService reports whether proxies must call `supercluster auth` to enforce a policy.
func NeedsAuthService(m *pb.Access) bool {
	return TakesConsumers(m) || TakesClaims(m) && !ProxyVerifies(m.GetJwt())
}

// NormalizeAccess validates the settings of an access policy and fills in their defaults.
func NormalizeAccess(m *pb.Access) error {
	if !TakesClaims(m) && !TakesConsumers(m) && m.GetExternal() == nil && len(m.GetAllow())+len(m.GetDeny()) == 0 {
		return fault.Field("access", "must specify at least one authentication or authorization method").WithHint("specify credentials (jwt, api_key: {}, basic: {}, login), rules (allow, deny) or a service (external)")
	}
	if m.GetLogin() != nil && ProxyVerifies(m.GetJwt()) {
		return fault.Field("access.jwt", "jwks and keys.service cannot be combined with login").WithHint("remove them, or set keys.url")
	}
	if k := m.GetApiKey(); k != nil {
		k.Header = cmp.Or(k.GetHeader(), "x-api-key")
		if err := accessHeader("access.api_key.header", &k.Header); err != nil {
			return err
		}
	}
	if realm := m.GetBasic().GetRealm(); !unquoted(strings.ReplaceAll(realm, " ", "")) {
		return fault.Field("access.basic.realm", "%s contains characters that are not allowed in a header", valid.Quote(realm)).WithHint("use ASCII without quotes or backslashes")
	}
	for i, r := range m.GetAllow() {
		if err := cmp.Or(normalAccessRule(valid.Indexed("access.allow", i), r), ruleConsumers(valid.Indexed("access.allow", i), r)); err != nil {
			return err
		}
	}
	return cmp.Or(normalDeny(m.GetDeny()), normalJWT("access.jwt", m.GetJwt()), normalLogin("access.login", m.GetLogin()),
		normalExternal("access.external", m.GetExternal()), checkAuthSize(m), checkAccessScope(m))
}

// checkAccessScope validates where a policy is enforced, and whose consumers it accepts.
func checkAccessScope(m *pb.Access) error {
	if m.GetAtDestination() && m.GetTarget().GetKind() != pb.TargetKind_TARGET_KIND_SERVICE {
		return fault.Field("access.at_destination", "requires a service as the target")
	}
	if set := m.GetBasic().GetUserSet(); set != "" {
		if err := valid.Label("access.basic.user_set", set); err != nil {
			return err
		}
	}
	const field = "access.consumer_namespace"
	switch {
	case m.GetConsumerNamespace() == "":
		return nil
	case !TakesConsumers(m):
		return fault.Field(field, "requires api_key or basic")
	case m.GetLogin() != nil:
		return fault.Field(field, "cannot be combined with login")
	}
	return valid.Label(field, m.GetConsumerNamespace())
}

// maxAuthCheck limits the size in bytes of the jwt and login settings that proxies send to
// `supercluster auth`. They are sent in base64 with the policy's other fields, and Envoy allows 16
// KiB in total.
const maxAuthCheck = 9 << 10

func checkAuthSize(m *pb.Access) error {
	size := proto.Size(m.GetLogin())
	if !ProxyVerifies(m.GetJwt()) {
		size += proto.Size(m.GetJwt())
	}
	if size > maxAuthCheck {
		return fault.Field("access", "jwt and login total %d bytes, the limit is %d because they are sent to supercluster auth with every request", size, maxAuthCheck).
			WithHint("use fewer or shorter audiences and scopes")
	}
	return nil
}

// unquoted reports whether text consists of visible ASCII characters other than quotes and
// backslashes.
func unquoted(text string) bool {
	return !strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c > '~' || c == '"' || c == '\\' })
}

// requestTarget checks a path that proxies send or compare verbatim. The path may be empty.
func requestTarget(field, path string) error {
	if path != "" && (path[0] != '/' || !unquoted(path) || strings.Contains(path, "#")) {
		return fault.Field(field, "%s is not a valid path", valid.Quote(path)).WithHint("start with / and percent-encode characters that are not allowed in a URL")
	}
	return nil
}

// accessHeader checks the name of a header that a policy reads or sets, and converts it to
// lowercase.
func accessHeader(field string, name *string) error {
	*name = strings.ToLower(*name)
	if strings.HasPrefix(strings.ReplaceAll(*name, "_", "-"), "verified-") {
		return fault.Field(field, "%s is reserved for identity headers that proxies set", valid.Quote(*name)).WithHint("choose another header")
	}
	return changedHeader(field, *name)
}

// DefaultLogout is the default path that ends a login session.
const DefaultLogout = "/oauth2/logout"

func normalLogin(field string, l *pb.Login) error {
	if l == nil {
		return nil
	}
	l.Callback, l.Logout = cmp.Or(l.GetCallback(), "/oauth2/callback"), cmp.Or(l.GetLogout(), DefaultLogout)
	switch {
	case !IsHTTPS(l.GetIssuer()):
		return fault.Field(field+".issuer", "must be an https URL").WithHint("specify the URL that precedes /.well-known/openid-configuration, such as https://id.example")
	case l.GetClientId() == "":
		return fault.Field(field+".client_id", "is missing").WithHint("register the application with the provider to get a client ID")
	case !unquoted(strings.Join(l.GetScopes(), "")):
		return fault.Field(field+".scopes", "each scope must be a single word").WithHint("for example, [email, profile]")
	case l.GetCallback() == l.GetLogout() || strings.Contains(l.GetCallback()+l.GetLogout(), "?"):
		return fault.Field(field+".callback", "callback and logout must be different paths without a query string")
	}
	return cmp.Or(checkIssuer(field+".issuer", l.GetIssuer()), requestTarget(field+".callback", l.GetCallback()), requestTarget(field+".logout", l.GetLogout()),
		valid.Duration(field+".session", &l.Session, 8*time.Hour, time.Minute, 30*24*time.Hour))
}

func normalExternal(field string, x *pb.ExternalAuthorization) error {
	if x == nil {
		return nil
	}
	for i := range x.GetSend() {
		if err := accessHeader(valid.Indexed(field+".send", i), &x.Send[i]); err != nil {
			return err
		}
	}
	for i := range x.GetTake() {
		if err := accessHeader(valid.Indexed(field+".take", i), &x.Take[i]); err != nil {
			return err
		}
		if slices.Contains(x.GetSend(), x.Take[i]) {
			return fault.Field(valid.Indexed(field+".take", i), "cannot also be listed in send, because it is removed before the service is called").WithHint("use two different headers")
		}
	}
	return cmp.Or(normalHTTPCheck(field, x), externalDestination(field, x), requestTarget(field+".path", x.GetPath()),
		valid.Duration(field+".timeout", &x.Timeout, time.Second, time.Millisecond, time.Minute))
}

func externalDestination(field string, x *pb.ExternalAuthorization) error {
	if x.GetOrigin() == "" {
		return destination(field, x.GetService(), x.GetNamespace(), x.GetPort())
	}
	u, err := url.Parse(x.GetOrigin())
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || x.GetOrigin() != u.Scheme+"://"+u.Host:
		return fault.Field(field+".origin", "must have only a scheme, a host and optionally a port").WithHint("for example, https://sso.example")
	case x.GetService()+x.GetPort()+x.GetNamespace() != "":
		return fault.Field(field+".origin", "cannot be combined with `service`, `namespace` or `port`").WithHint("remove one of them")
	case x.GetPath() == "":
		return fault.Field(field+".path", "is required with origin").WithHint("for example, /verify")
	}
	return nil
}

// normalHTTPCheck validates the settings that only an authorization service over HTTP has.
func normalHTTPCheck(field string, x *pb.ExternalAuthorization) error {
	if x.GetPath() == "" && hasHTTPCheckSettings(x) {
		return fault.Field(field+".path", "is required with accept_2xx, login_url, send_all and headers").WithHint("a gRPC service receives all headers and chooses the response itself")
	}
	if x.GetPath() == "" && x.GetDropCredentials() {
		return fault.Field(field+".path", "is required with drop_credentials").WithHint("a gRPC service can remove headers itself")
	}
	var headers map[string]string
	if len(x.GetHeaders()) > 0 {
		headers = map[string]string{}
	}
	for _, name := range slices.Sorted(maps.Keys(x.GetHeaders())) {
		at, text := field+".headers."+name, x.GetHeaders()[name]
		if err := cmp.Or(checkRequestHeader(field+".headers", &name, text), template.CheckRequest(at, text, maxHeaderValue)); err != nil {
			return err
		}
		if _, twice := headers[name]; twice {
			return fault.Field(at, "is listed twice").WithHint("header names are case-insensitive")
		}
		headers[name] = text
	}
	x.Headers = headers
	if x.GetLoginUrl() == "" {
		return nil
	}
	return template.CheckRequest(field+".login_url", x.GetLoginUrl(), maxHeaderValue)
}

// These keys of `external.headers` replace the host and the method of the request to the service.
const (
	ExternalHost   = "host"
	ExternalMethod = ":method"
)

// checkRequestHeader validates an entry of `external.headers`, and converts its name to lower case.
func checkRequestHeader(field string, name *string, value string) error {
	switch *name = strings.ToLower(*name); {
	case *name == ExternalHost && value == "":
		return fault.Field(field+"."+*name, "must not be empty").WithHint("omit it to send the host of the original request")
	case *name == ExternalMethod && !IsExternalMethod(value):
		return fault.Field(field+"."+*name, "must be GET, HEAD, POST, PUT, PATCH, DELETE or OPTIONS").WithHint("omit it to send the method of the original request")
	case *name == ExternalHost, *name == ExternalMethod:
		return nil
	}
	return accessHeader(field, name)
}

// IsExternalMethod reports whether a method can be the value of [ExternalMethod].
func IsExternalMethod(method string) bool {
	return slices.Contains([]string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}, method)
}

// IsSubrequest reports whether a check sends all headers, or has a host or a method of its own.
func IsSubrequest(x *pb.ExternalAuthorization) bool {
	return x.GetSendAll() || x.GetHeaders()[ExternalHost] != "" || x.GetHeaders()[ExternalMethod] != ""
}

func hasHTTPCheckSettings(x *pb.ExternalAuthorization) bool {
	return x.GetSendAll() || x.GetAccept_2Xx() || x.GetLoginUrl() != "" || len(x.GetHeaders()) > 0
}

func normalDeny(rules []*pb.AccessRule) error {
	for i, r := range rules {
		at := valid.Indexed("access.deny", i)
		if len(r.GetClaims())+len(r.GetConsumers())+len(r.GetPlans()) > 0 {
			return fault.Field(at, "can contain only methods, paths and clients, because it is checked before the credentials").
				WithHint("list the permitted claims, consumers or plans in allow")
		}
		if err := normalAccessRule(at, r); err != nil {
			return err
		}
	}
	return nil
}

func ruleConsumers(field string, r *pb.AccessRule) (err error) {
	for i, name := range r.GetConsumers() {
		err = cmp.Or(err, valid.Label(valid.Indexed(field+".consumers", i), name))
	}
	for i, plan := range r.GetPlans() {
		err = cmp.Or(err, valid.Label(valid.Indexed(field+".plans", i), plan))
	}
	return err
}

func normalAccessRule(field string, r *pb.AccessRule) error {
	for i, m := range r.GetMethods() {
		r.Methods[i] = strings.ToUpper(m)
		if !httpguts.ValidHeaderFieldName(m) {
			return fault.Field(valid.Indexed(field+".methods", i), "%s is not a valid HTTP method", valid.Quote(m))
		}
	}
	for i, p := range r.GetPaths() {
		if !strings.HasPrefix(p, "/") {
			return fault.Field(valid.Indexed(field+".paths", i), "%s must start with /", valid.Quote(p))
		}
		if strings.ContainsAny(p, "*?#") {
			return fault.Field(valid.Indexed(field+".paths", i), "%s must not contain a wildcard or a query string", valid.Quote(p)).WithHint("a path such as /items also matches every path below it")
		}
	}
	for _, claim := range slices.Sorted(maps.Keys(r.GetClaims())) {
		if claim == "" || strings.HasPrefix(claim, ".") || strings.HasSuffix(claim, ".") || strings.Contains(claim, "..") {
			return fault.Field(field+".claims", "%s is not a valid claim name", valid.Quote(claim))
		}
		if r.GetClaims()[claim] == "" {
			return fault.Field(field+".claims", "%s has no value", valid.Quote(claim))
		}
	}
	for i, c := range r.GetClients() {
		if a, err := netip.ParseAddr(c); err == nil && a.Zone() == "" {
			continue
		}
		if _, err := netip.ParsePrefix(c); err != nil {
			return fault.Field(valid.Indexed(field+".clients", i), "%s is not a valid IP address or CIDR range", valid.Quote(c)).WithHint("for example, 10.0.0.0/8")
		}
	}
	return nil
}
