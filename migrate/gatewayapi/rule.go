package gatewayapi

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// rule is what a rule of a route does with the requests that it matches.
type rule struct {
	route *object
	spec  *field
	// action has the backends or the answer, the mirror, the timeouts and the new host.
	action     *pb.Route
	transform  *pb.Transform
	resilience *pb.Resilience
	// redirect and newPath depend on the match and the listener.
	redirect, newPath *field
	closed            bool
}

func (r *rule) close(f *field, what string, args ...any) {
	f.manual(what+closed, args...)
	r.closed = true
}

// checkTarget is the target of a policy that is checked before its route has a name.
func checkTarget() *pb.Target {
	return &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "check"}
}

func (im *importer) convertRule(route *object, f *field) *rule {
	r := &rule{route: route, spec: f, action: &pb.Route{}, transform: &pb.Transform{}, resilience: &pb.Resilience{}}
	r.closed = im.isGuarded(route.reference, f.get("name").value())
	filters, backends := f.get("filters").items(), f.get("backendRefs").items()
	for _, backend := range backends {
		if own := backend.get("filters"); len(backends) == 1 {
			filters = slices.Concat(filters, own.items())
		} else if len(own.items()) > 0 {
			r.close(own, "filters cannot differ between the backends of a route; move them to the rule, or to a transform for the service")
		}
	}
	seen := map[string]bool{}
	for _, filter := range filters {
		kind := filter.get("type").value()
		if seen[kind] && kind != "RequestMirror" && kind != "ExtensionRef" {
			r.close(filter, "a rule can have only one filter of this type; merge them")
			continue
		}
		seen[kind] = true
		im.convertFilter(r, filter, kind)
	}
	r.timeouts(f.get("timeouts"))
	r.retry(f.get("retry"))
	r.sessions(f.get("sessionPersistence"))
	if r.redirect == nil {
		im.convertBackends(r, backends)
	} else {
		f.get("backendRefs").notNeeded("the rule redirects")
	}
	return r
}

func (im *importer) convertFilter(r *rule, f *field, kind string) {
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
		im.convertMirror(r, f.get("requestMirror"))
	case "CORS":
		r.cors(f.get("cors"))
	case "ExternalAuth":
		r.close(f, "write an access policy with `external` for this route, and import again without the filter")
	default:
		r.close(f, "this filter is not converted; write an equivalent policy, and import again without the filter")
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

func (r *rule) headers(f *field, request bool) *pb.MessageChange {
	change := &pb.HeaderChange{Set: map[string]string{}, Add: map[string]string{}}
	for _, name := range f.get("remove").values() {
		change.Remove = append(change.Remove, strings.ToLower(name))
	}
	for key, to := range map[string]map[string]string{"set": change.GetSet(), "add": change.GetAdd()} {
		for _, header := range f.get(key).items() {
			name, value := strings.ToLower(header.get("name").value()), header.get("value").value()
			switch _, repeated := to[name]; {
			case repeated:
				header.notNeeded("only the first entry for a name counts")
			case request && key == "set" && name == "host":
				r.action.Rewrite = &pb.Rewrite{Host: value}
			default:
				if to[name] = value; strings.Count(value, "%") > 1 {
					header.get("value").differs("the value is literal; use set_template if your controller expands variables in it")
				}
			}
		}
	}
	if proto.Size(change) == 0 {
		return nil
	}
	out := &pb.MessageChange{Headers: change}
	alone := &pb.Transform{Name: "check", Target: checkTarget(), Response: out}
	if request {
		alone.Request, alone.Response = out, nil
	}
	if err := conversion.Check(alone); err != nil {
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
		cors.Credentials = proto.Bool(true)
	}
	if slices.Contains(cors.GetMethods(), "*") {
		cors.Methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}
		f.get("allowMethods").differs("* becomes %s", strings.Join(cors.GetMethods(), ", "))
	}
	const day = 24 * 60 * 60
	if cors.GetMaxAge().GetSeconds() > day {
		cors.MaxAge.Seconds = day
		f.get("maxAge").differs("the limit is one day")
	}
	if err := conversion.Check(&pb.Transform{Name: "check", Target: checkTarget(), Cors: cors}); err != nil {
		f.manual("write the cors setting of a transform by hand (%v); until then, the gateway adds no CORS headers", err)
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
	if err := conversion.Check(&pb.Route{Name: "check", Hosts: []string{"*"}, Service: "check", Timeouts: t}); err != nil {
		f.manual("set the timeouts of the route by hand (%v)", err)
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
	if err := conversion.Check(&pb.Resilience{Name: "check", Target: checkTarget(), Retry: retry}); err != nil {
		f.manual("write the retry setting of a resilience policy by hand (%v)", err)
		return
	}
	r.resilience.Retry = retry
}

func (r *rule) sessions(f *field) {
	if f == nil {
		return
	}
	name, lifetime := f.get("sessionName").or("session-"+r.route.name), f.get("absoluteTimeout")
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
	if err := conversion.Check(&pb.Resilience{Name: "check", Target: checkTarget(), Balance: balance}); err != nil {
		f.manual("write balance.hash of a resilience policy by hand (%v)", err)
		return
	}
	r.resilience.Balance = balance
}
