package gatewayapi

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// rule is what a rule of a route does with the requests that it matches.
type rule struct {
	*checker
	route *route
	spec  *field
	// action has the backends or the answer, the mirrors, the timeouts and the new host.
	action     *pb.Route
	transform  *pb.Transform
	resilience *pb.Resilience
	// guards are the access and limit policies that the annotations of an Ingress amount to.
	guards []proto.Message
	// redirect and newPath depend on the match and the listener.
	redirect, newPath *field
	// tls is for the backends without a BackendTLSPolicy.
	tls *pb.ConnectionTLS
	// connectTimeout is nil for the default.
	connectTimeout *durationpb.Duration
	// grpc is set if the backends serve gRPC.
	grpc   bool
	closed bool
	// cause is set if the policy of a Service has closed the rule.
	cause string
}

func (t *translator) newRule(route *route, f *field) *rule {
	r := &rule{checker: t.checker, route: route, spec: f, action: &pb.Route{}, transform: &pb.Transform{}, resilience: &pb.Resilience{}}
	r.grpc, route.rules = route.Kind == "GRPCRoute", append(route.rules, r)
	return r
}

func (r *rule) close(f *field, what string, args ...any) {
	f.manual(what+closed, args...)
	r.closed = true
}

// checkTarget is the target of a policy that is checked before its route has a name.
func checkTarget() *pb.Target {
	return &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "check"}
}

func (t *translator) convertRule(route *route, f *field) *rule {
	r := t.newRule(route, f)
	r.closed = t.isGuarded(route.Reference, f.get("name").value())
	filters, backends := f.get("filters").items(), f.get("backendRefs").items()
	seen := map[string]bool{}
	for _, filter := range filters {
		t.convertFilter(r, filter, seen)
	}
	if len(backends) == 1 { // its filters are as good as those of the rule, unless they repeat one
		for _, filter := range backends[0].get("filters").items() {
			if !seen[filter.get("type").value()] {
				t.convertFilter(r, filter, map[string]bool{})
				filter.read = true
			}
		}
	}
	r.timeouts(f.get("timeouts"))
	r.retry(f.get("retry"))
	r.sessions(f.get("sessionPersistence"))
	if r.redirect != nil {
		f.get("backendRefs").notNeeded("the rule redirects")
		return r
	}
	r.forwardTo(t.convertBackends(r, backends))
	return r
}

func (t *translator) convertFilter(r *rule, f *field, seen map[string]bool) {
	kind := f.get("type").value()
	if seen[kind] && kind != "RequestMirror" && kind != "ExtensionRef" {
		r.close(f, "a rule can have only one filter of this type; merge them")
		return
	}
	seen[kind] = true
	switch kind {
	case "RequestHeaderModifier":
		r.transform.Request = r.headers(f.get("requestHeaderModifier"), true)
	case "ResponseHeaderModifier":
		r.transform.Response = r.headers(f.get("responseHeaderModifier"), false)
	case "RequestRedirect":
		r.redirect = cmp.Or(f.get("requestRedirect"), &field{})
		r.pathModifier(r.redirect.get("path"))
		r.redirectFor(&pb.GatewayListener{}, pathChange{}) // reads the fields
	case "URLRewrite":
		r.pathModifier(f.get("urlRewrite", "path"))
		if host := f.get("urlRewrite", "hostname").value(); host != "" {
			r.action.Rewrite = &pb.Rewrite{Host: host}
		}
	case "RequestMirror":
		t.convertMirror(r, f.get("requestMirror"))
	case "CORS":
		r.cors(f.get("cors"))
	case "ExternalAuth":
		r.close(f, "replace this filter with an access policy that has `external`")
	default:
		r.close(f, "this filter is not supported; replace it with an equivalent policy")
	}
}

func (r *rule) pathModifier(f *field) {
	if f == nil {
		return
	}
	key := map[string]string{"ReplaceFullPath": "replaceFullPath", "ReplacePrefixMatch": "replacePrefixMatch"}[f.get("type").value()]
	if f.get(key).value(); f.get(key) == nil {
		r.close(f, "the type must be ReplaceFullPath or ReplacePrefixMatch, with the field of that name; correct it")
	}
	r.newPath = f
}

// redirectFor returns the redirect on a listener. Without a port or a scheme, it leads to the listener's port.
func (r *rule) redirectFor(l *pb.GatewayListener, change pathChange) *pb.Redirect {
	f, own := r.redirect, "http"
	if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS {
		own = "https"
	}
	out := &pb.Redirect{
		Scheme: f.get("scheme").or(own), Host: f.get("hostname").value(), Status: f.get("statusCode").number(302),
		Path: change.path, Prefix: change.prefix, Regex: change.regex, Substitution: change.substitution,
	}
	usual := map[string]uint32{"http": 80, "https": 443}[out.GetScheme()]
	port := usual
	if f.get("scheme") == nil {
		port = l.GetPort()
	}
	keepsPort := out.GetScheme() == own && out.GetHost() == "" && l.GetPort() != usual
	if port = f.get("port").number(port); port != usual || keepsPort {
		out.Port = port
	}
	return out
}

// headerChanges reads a header modifier.
func headerChanges(f *field) *pb.BackendHeaders {
	change := &pb.BackendHeaders{Set: map[string]string{}, Add: map[string]string{}}
	for _, name := range f.get("remove").values() {
		change.Remove = append(change.Remove, strings.ToLower(name))
	}
	for key, to := range map[string]map[string]string{"set": change.GetSet(), "add": change.GetAdd()} {
		for _, header := range f.get(key).items() {
			name, value := strings.ToLower(header.get("name").value()), header.get("value").value()
			if _, repeated := to[name]; repeated {
				header.notNeeded("only the first entry for a name counts")
			} else if to[name] = value; strings.Count(value, "%") > 1 {
				header.get("value").differs("the value is literal; variables require set_template in a transform policy")
			}
		}
	}
	return change
}

func (r *rule) headers(f *field, request bool) *pb.MessageChange {
	h := headerChanges(f)
	if host, ok := h.GetSet()["host"]; ok && request {
		r.action.Rewrite = &pb.Rewrite{Host: host}
		delete(h.GetSet(), "host")
	}
	if proto.Size(h) == 0 {
		return nil
	}
	change := &pb.HeaderChange{Remove: h.GetRemove(), Set: h.GetSet(), Add: h.GetAdd()}
	out := &pb.MessageChange{Headers: change}
	alone := &pb.Transform{Name: "check", Target: checkTarget(), Response: out}
	if request {
		alone.Request, alone.Response = out, nil
	}
	if err := r.valid(alone); err != nil {
		r.close(f, "rewrite these changes (%v)", err)
	}
	return out
}

func (r *rule) cors(f *field) {
	cors := &pb.Cors{
		Origins: f.get("allowOrigins").values(), Methods: f.get("allowMethods").values(), Headers: f.get("allowHeaders").values(),
		Expose: f.get("exposeHeaders").values(), MaxAge: &durationpb.Duration{Seconds: int64(f.get("maxAge").number(5))},
	}
	if f.get("allowCredentials").value() == "true" {
		cors.Credentials, cors.AnyOriginCredentials = proto.Bool(true), slices.Contains(cors.GetOrigins(), "*")
	}
	const day = 24 * 60 * 60
	if cors.GetMaxAge().GetSeconds() > day {
		cors.MaxAge.Seconds = day
		f.get("maxAge").differs("the limit is one day")
	}
	if err := r.valid(&pb.Transform{Name: "check", Target: checkTarget(), Cors: cors}); err != nil {
		f.manual("these CORS settings are not valid, so the gateway adds no CORS headers (%v)", err)
		return
	}
	r.transform.Cors = cors
}

func (r *rule) timeouts(f *field) {
	t := &pb.Timeouts{}
	if d, _ := f.get("request").duration(); d > 0 {
		t.Total = durationpb.New(d)
	}
	if d, _ := f.get("backendRequest").duration(); d > 0 {
		t.Try = durationpb.New(d)
	}
	if proto.Size(t) == 0 {
		return
	}
	if err := r.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Service: "check", Timeouts: t}); err != nil {
		f.manual("these timeouts are not valid (%v)", err)
		return
	}
	r.action.Timeouts = t
}

var retryStatuses = map[string]pb.RetryOn{
	"429": pb.RetryOn_RETRY_ON_RESOURCE_EXHAUSTED, "499": pb.RetryOn_RETRY_ON_CANCELLED, "500": pb.RetryOn_RETRY_ON_INTERNAL,
	"502": pb.RetryOn_RETRY_ON_BAD_GATEWAY, "503": pb.RetryOn_RETRY_ON_UNAVAILABLE, "504": pb.RetryOn_RETRY_ON_DEADLINE_EXCEEDED,
}

func (r *rule) retry(f *field) {
	if f == nil {
		return
	}
	const maxAttempts = 10
	attempts := f.get("attempts").number(2)
	if attempts > maxAttempts {
		f.get("attempts").differs("the limit is %d retries", maxAttempts)
	}
	retry := &pb.Retry{Attempts: proto.Uint32(min(attempts, maxAttempts))}
	for _, code := range f.get("codes").items() {
		if on, ok := retryStatuses[code.value()]; !ok {
			code.differs("this status is not retried; only 429, 499, 500, 502, 503 and 504 can be")
		} else if !slices.Contains(retry.GetOn(), on) {
			retry.On, retry.AllMethods = append(retry.On, on), true
		}
	}
	if d, _ := f.get("backoff").duration(); d > 0 {
		retry.Backoff = durationpb.New(d)
		f.get("backoff").differs("the delay is random up to this value, and doubles with each retry")
	}
	if attempts == 0 {
		retry = &pb.Retry{Attempts: proto.Uint32(0)}
	}
	if err := r.valid(&pb.Resilience{Name: "check", Target: checkTarget(), Retry: retry}); err != nil {
		f.manual("these retries are not valid (%v)", err)
		return
	}
	r.resilience.Retry = retry
}

func (r *rule) sessions(f *field) {
	if f == nil {
		return
	}
	name, lifetime := f.get("sessionName").or("session-"+r.route.Name), f.get("absoluteTimeout")
	hash := &pb.Hash{Cookie: name, Ttl: durationpb.New(0)}
	if d, ok := lifetime.duration(); ok && f.get("cookieConfig", "lifetimeType").value() == "Permanent" {
		hash.Ttl = durationpb.New(d)
	} else {
		lifetime.differs("the session lasts until the browser is closed")
	}
	f.get("cookieConfig", "lifetimeType").value()
	f.get("idleTimeout").differs("idle sessions do not expire")
	if f.get("type").or("Cookie") == "Header" {
		hash = &pb.Hash{Header: name}
		f.differs("the header is hashed, but the gateway does not set it: the client or the service must")
	}
	f.differs("sessions are hashed: they move once now, some move when instances change, and they do not pin the choice between weighted backends")
	balance := &pb.Balance{Hash: hash}
	if err := r.valid(&pb.Resilience{Name: "check", Target: checkTarget(), Balance: balance}); err != nil {
		f.manual("these sessions are not valid (%v)", err)
		return
	}
	r.resilience.Balance = balance
}
