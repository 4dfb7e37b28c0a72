package gatewayapi

import (
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
)

// annotationReaders implement the annotations of ingress-nginx. Each takes those that it can convert, and leaves the
// others, which are then reported, and close the Ingress if they can protect it.
var annotationReaders = []func(*annotations){
	(*annotations).readRewrite, (*annotations).readRedirects, (*annotations).readHostNames, (*annotations).readBackend,
	(*annotations).readSourceRanges, (*annotations).readLimits, (*annotations).readBodies, (*annotations).readTimeouts,
	(*annotations).readRetries, (*annotations).readHash, (*annotations).readAffinity, (*annotations).readCORS,
	(*annotations).readPassthrough, (*annotations).readBackendTLS, (*annotations).readBasic, (*annotations).readExternal,
	(*annotations).readClientCertificates, (*annotations).readSnippets, (*annotations).readSatisfy,
	(*annotations).readResponseHeaders, (*annotations).readErrorPages, (*annotations).readMirror, (*annotations).readDefaults,
}

var (
	nginxAnnotation = lazy.Regexp(`^(?:nginx\.)?ingress\.kubernetes\.io/(.*)`)
	// restricting matches the annotations without which an Ingress could admit more requests, or send them unprotected.
	restricting = lazy.Regexp(`auth|snippet|satisfy|limit|modsecurity|owasp|waf|(white|allow|deny|block)-?list|source-range|` +
		`ssl-passthrough|ssl-ciphers|ssl-redirect|proxy-ssl|secure-|backend-protocol|proxy-body-size|` +
		`^(rewrite-target|permanent-redirect|temporal-redirect)$`)
	// optional matches those of them that ingress-nginx ignores if they are empty. It does deny access for the other source ranges.
	optional = lazy.Regexp(`^(whitelist-source-range|limit-.*|proxy-body-size|backend-protocol|(force-)?ssl-redirect|satisfy)$`)
	// openSnippet matches a snippet whose directives cannot decide who gets in.
	openSnippet = lazy.Regexp(`^(?:\s|#[^\n]*(?:\n|$)|(?:add_header|more_(?:set|clear)_headers|expires|etag|charset|` +
		`server_tokens|(?:gzip|brotli|keepalive|proxy_buffer|proxy_busy|http2|ssl_session|ssl_stapling|sub_filter)\w*|` +
		`\w+_(?:timeout|buffer_size|buffers|log)|` +
		`client_max_body_size|ssl_(?:ciphers|protocols|prefer_server_ciphers|ecdh_curve))` +
		`(?:\s+(?:"[^"\\]*"|'[^'\\]*'|[^\s;{}"'#\\]+))*\s*;)*$`)
)

// annotations are the settings of an Ingress that follow from the annotations of ingress-nginx.
type annotations struct {
	*checker
	cluster *cluster
	gateway *ingressGateway
	in      *ingress
	// builtin is set if the proxies are not Envoy.
	builtin bool
	// values has the annotations by their names without a prefix, and taken those that are converted.
	values map[string]string
	taken  map[string]bool

	// hostWide has the values that the Ingress needs its hosts to have.
	hostWide map[string]string
	// hostGuard names an annotation that protects the whole host, and is not implemented.
	hostGuard string

	regex, grpc, closed bool
	// canary is set for an Ingress without routes of its own.
	canary *canary
	// keepPlain and forceSecure change which hosts are redirected to HTTPS.
	keepPlain, forceSecure bool
	rewrite, host          string
	forwardedPrefix        *pb.MessageChange
	redirect               *pb.Redirect
	timeouts               *pb.Timeouts
	connectTimeout         *durationpb.Duration
	transform              *pb.Transform
	resilience             *pb.Resilience
	access                 *pb.Access
	mirror                 *pb.Mirror
	errorSource            *pb.PageSource
	responseHeaders        *pb.MessageChange
	sessionCookie          *sessionCookie
	tls                    *pb.ConnectionTLS
	basic                  *pb.BasicAuth
	external               *externalCheck
	clients                *clientCheck
	// satisfyAny is set if the clients that access allows need no authentication, and adopted if access comes from a snippet.
	satisfyAny, adopted            bool
	locationSnippet, serverSnippet []snippetRoute
	// preflight answers the OPTIONS requests of the origins that CORS allows.
	preflight *snippetRoute
	// limits do not apply to the clients in unlimited.
	limits    []proto.Message
	unlimited []string
	// rivals are the policies that can take precedence over annotations.
	rivals []Policy
}

func (c *cluster) readAnnotations(g *ingressGateway, in *ingress) *annotations {
	a := &annotations{
		checker: c.checker, in: in, builtin: g.out.Parameters.Engine == "builtin", values: map[string]string{}, taken: map[string]bool{},
		cluster: c, gateway: g, hostWide: map[string]string{}, transform: &pb.Transform{}, resilience: &pb.Resilience{},
		rivals: c.rivalPolicies(in.Namespace),
	}
	all := in.root.get("metadata", "annotations").entries()
	for _, f := range all { // they are sorted, so the prefix with nginx wins
		if parts := nginxAnnotation().FindStringSubmatch(f.key); parts != nil {
			a.values[parts[1]] = strings.TrimSpace(f.value())
		}
	}
	readers := annotationReaders
	if a.flag("canary", false) {
		readers = []func(*annotations){(*annotations).readCanary}
	}
	for _, read := range readers {
		read(a)
	}
	for _, f := range all {
		parts, value := nginxAnnotation().FindStringSubmatch(f.key), strings.TrimSpace(f.value())
		switch {
		case parts == nil, f.value() == "" && optional().MatchString(parts[1]):
		case !a.taken[parts[1]] || a.values[parts[1]] != value:
			a.reportUnused(f.key, parts[1], value)
		case !strings.HasPrefix(f.key, "nginx.") && !slices.ContainsFunc(all, func(other *field) bool { return other.key == "nginx."+f.key }):
			a.differs(f.key, "it is applied, although ingress-nginx ignores this prefix unless --annotations-prefix names it")
		}
	}
	return a
}

func (a *annotations) reportUnused(key, name, value string) {
	const why = "is not implemented or has a value that is not valid"
	on, err := strconv.ParseBool(value)
	switch off := err == nil && !on; {
	case off && strings.HasPrefix(name, "enable-") && restricting().MatchString(name):
	case restricting().MatchString(name):
		a.closed = true
		if a.guardsHost(name, value) {
			a.hostGuard = name
		}
		a.in.note(IngressClosed, "NotServed", "Requests are rejected with status 403, because %s can restrict access, and %s", key, why)
	default:
		a.in.note(IngressDiffers, "UnsupportedAnnotation", "%s has no effect, because it %s", key, why)
	}
}

// guardsHost reports whether ingress-nginx lets an annotation decide who reaches the other Ingresses of its hosts.
func (a *annotations) guardsHost(name, value string) bool {
	switch name {
	case clientSecret:
		return true
	case "auth-tls-verify-client", "auth-tls-verify-depth", "auth-tls-match-cn":
		return a.values[clientSecret] != ""
	}
	return name == serverSnippet && !openSnippet().MatchString(value)
}

// take passes an annotation, if the Ingress has it, to a function that reports whether it has converted the value.
func (a *annotations) take(name string, convert func(value string) bool) {
	if value, ok := a.values[name]; ok {
		a.taken[name] = convert(value)
	}
}

// text takes an annotation with any value. An empty one counts as missing.
func (a *annotations) text(name, otherwise string) string {
	a.taken[name] = true
	if a.values[name] != "" {
		return a.values[name]
	}
	return otherwise
}

func (a *annotations) flag(name string, otherwise bool) bool {
	on, err := strconv.ParseBool(a.values[name])
	a.taken[name] = err == nil
	if err != nil {
		return otherwise
	}
	return on
}

func (a *annotations) number(name string, otherwise uint32) uint32 {
	n, err := strconv.ParseUint(a.values[name], 10, 31)
	a.taken[name] = err == nil
	if err != nil {
		return otherwise
	}
	return uint32(n)
}

// differs reports an annotation that is implemented with another effect than in ingress-nginx.
func (a *annotations) differs(name, how string) {
	a.in.note(IngressDiffers, "AnnotationDiffers", "%s differs from ingress-nginx: %s", name, how)
}

// accepts reports whether the policy for some annotations is valid. If not, it closes the Ingress if they protect it.
func (a *annotations) accepts(names string, policy proto.Message) bool {
	switch err := a.valid(targeted(policy, checkTarget())); {
	case err == nil:
		return true
	case restricting().MatchString(names):
		a.closed = true
		a.in.note(IngressClosed, "NotServed", "Requests are rejected with status 403, because %s is not valid: %v", names, err)
	default:
		a.in.note(IngressDiffers, "UnsupportedAnnotation", "%s has no effect, because it is not valid: %v", names, err)
	}
	return false
}

// listOf splits a value at commas and spaces.
func listOf(value string) []string {
	return strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c <= ' ' })
}

// redirects reports whether plain HTTP is redirected for a host, which has TLS or not.
func (a *annotations) redirects(secured bool) bool { return a.forceSecure || secured && !a.keepPlain }

// apply changes the rule for a path, apart from its access policy and limits.
func (a *annotations) apply(r *rule, p ingressPath) {
	r.transform, r.resilience = proto.CloneOf(a.transform), a.resilience
	if a.redirect != nil {
		r.action = &pb.Route{Redirect: a.redirect}
		return
	}
	if r.action.GetAnswer() == nil {
		r.action.Timeouts, r.action.Mirror = a.timeouts, a.mirror
		if a.host != "" {
			r.action.Rewrite = &pb.Rewrite{Host: a.host}
		}
	}
	if p.rewrites() {
		a.rewritePath(r, p)
	}
}
