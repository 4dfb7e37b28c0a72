package gatewayapi

import (
	"cmp"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/internal/security/dialguard"
	"supercluster/registry/policy/template"
)

const authURL = "auth-url"

var (
	// checkURL has the scheme, the host, the port and the target of auth-url.
	checkURL = lazy.Regexp(`^(https?)://(\$host|\$http_host|[\w.-]+|\[[0-9a-fA-F:.]+\])(?::(\d{1,5}))?([/?][^$#]*)?$`)
	// serviceHost has the name and the namespace of a Service.
	serviceHost = lazy.Regexp(`^([a-z0-9-]+)\.([a-z0-9-]+)\.svc(?:\.cluster\.local\.?)?$`)
)

// externalCheck is the request to auth-url. Its settings lack the destination, which can depend on the host.
type externalCheck struct {
	settings *pb.ExternalAuthorization
	// host is empty for that of the client's request.
	scheme, host, port string
}

func (a *annotations) readExternal() {
	// They tune connections and cookies in NGINX, or have no effect without auth-url.
	for _, name := range []string{
		"auth-keepalive", "auth-keepalive-requests", "auth-keepalive-share-vars", "auth-keepalive-timeout", "auth-always-set-cookie",
		"auth-cache-duration", "auth-signin-redirect-param",
	} {
		a.taken[name] = true
	}
	if a.text(authURL, "") == "" {
		return
	}
	if a.text("auth-cache-key", "") != "" {
		a.differs("auth-cache-key", "decisions are not cached")
	}
	x := &pb.ExternalAuthorization{
		Accept_2Xx: true, SendAll: true, Timeout: seconds(60), Take: listOf(a.text("auth-response-headers", "")),
		Headers: map[string]string{
			":method": a.text("auth-method", "GET"), "x-original-url": "${scheme}://${authority}${uri}", "x-original-method": "${method}",
			"x-original-uri": "${uri}", "x-scheme": "${scheme}", "x-sent-from": "nginx-ingress-controller", "x-real-ip": "${client_ip}",
			"x-forwarded-for": "${client_ip}", "x-auth-request-redirect": "${uri}",
		},
	}
	x.DropCredentials = slices.ContainsFunc(x.GetTake(), func(name string) bool {
		return strings.EqualFold(name, "authorization") || strings.EqualFold(name, "cookie")
	})
	own := map[string]string{}
	a.readCheckHeaders(own)
	maps.Copy(x.Headers, own)
	a.hideFromCheck(x.GetHeaders(), slices.Sorted(maps.Keys(own)))
	a.take("auth-signin", func(value string) (ok bool) {
		x.LoginUrl, ok = urlTemplate(signInURL(value, a.text("auth-signin-redirect-param", "rd")))
		return ok
	})
	if !a.builtin && template.Read(x.GetLoginUrl()).Uses(template.EscapedURI) {
		a.differs("auth-signin", "Envoy does not escape the address to return to, which loses all query parameters but the first")
	}
	parts := checkURL().FindStringSubmatch(a.values[authURL])
	if parts == nil {
		a.reject(authURL, "it must be an http or https URL whose only variable is $host or $http_host, as its host")
		return
	}
	x.Path = "/" + strings.TrimPrefix(parts[4], "/")
	a.external = &externalCheck{settings: x, scheme: parts[1], port: parts[3]}
	if parts[2][0] != '$' {
		a.external.host = strings.ToLower(parts[2])
	}
	x.Headers["host"] = cmp.Or(x.GetHeaders()["host"], a.external.host, "${host}")
}

// readCheckHeaders reads the annotations that change the headers of the check.
func (a *annotations) readCheckHeaders(headers map[string]string) {
	a.take("auth-request-redirect", func(value string) (ok bool) {
		headers["x-auth-request-redirect"], ok = urlTemplate(cmp.Or(value, "$request_uri"))
		return ok
	})
	const fromMap, snippetName = "auth-proxy-set-headers", "auth-snippet"
	if a.text(fromMap, "") != "" {
		if source := a.named(fromMap, "ConfigMap"); source != nil {
			for _, f := range source.root.get("data").entries() {
				value, ok := urlTemplate(f.value())
				headers[strings.ToLower(f.key)], a.taken[fromMap] = value, ok && a.taken[fromMap]
			}
		}
	}
	routes := a.snippet(snippetName, false)
	if len(routes) == 0 {
		return
	}
	r := routes[0]
	if len(routes) > 1 || r.action != nil || r.access != nil || r.response != nil || r.host != nil {
		a.reject(snippetName, "it can only set request headers, without conditions")
		return
	}
	for _, name := range r.request.GetHeaders().GetRemove() {
		headers[name] = ""
	}
	for name, value := range r.request.GetHeaders().GetSet() {
		headers[name] = template.Escape(value)
	}
	maps.Copy(headers, r.request.GetHeaders().GetSetTemplate())
}

// signInURL adds the parameter with the address to return to, unless the URL has it.
func signInURL(address, parameter string) string {
	_, query, _ := strings.Cut(address, "?")
	values, _ := url.ParseQuery(query) // it returns the valid ones
	separator := "?"
	switch {
	case address == "" || values.Get(parameter) != "":
		return address
	case len(values) > 0:
		separator = "&"
	}
	return address + separator + parameter + "=$scheme://$http_host$escaped_request_uri"
}

// externalFor returns the check for the requests of an Ingress to a host, or why there can be none.
func (c *cluster) externalFor(g *ingressGateway, h *ingressHost, in *ingress) (*pb.ExternalAuthorization, *problem) {
	check := in.settings.external
	x, host := proto.CloneOf(check.settings), cmp.Or(check.host, h.name)
	if h.clients() != nil {
		maps.Copy(x.Headers, h.clients().headers())
	}
	var b *pb.Backend
	var p *problem
	names := serviceHost().FindStringSubmatch(check.host)
	switch l := c.locationFor(g.hosts[host], x.GetPath()); {
	case names != nil && check.scheme == "http":
		number, _ := strconv.ParseUint(cmp.Or(check.port, "80"), 10, 32) // it has at most five digits
		b, p = c.checkService(g, in, Reference{Kind: "Service", Namespace: names[2], Name: names[1]}, uint32(number))
	case l == nil || check.port != "":
	case l.in.settings.external != nil:
		p = problemf("", "its own path has auth-url, so each check would cause another")
	case c.onlyForwards(g.hosts[host], l):
		to, number := c.backendOf(l.in.Namespace, l.backend)
		b, p = c.checkService(g, in, to, number)
	}
	address, err := netip.ParseAddr(strings.Trim(host, "[]"))
	switch denied := (dialguard.Guard{Who: "the proxies", DenyLoopback: true}).Check(address); {
	case p != nil:
		return nil, p
	case b != nil:
		x.Namespace, x.Service, x.Port = b.GetNamespace(), b.GetService(), b.GetPort()
	case err == nil && denied != nil:
		return nil, problemf("", "%v", denied)
	case strings.Contains(host, "*"):
		return nil, problemf("", "no Ingress of the host forwards its path unchanged and unprotected")
	case !in.settings.builtin:
		return nil, problemf("", "Envoy can only call a Service over HTTP, by its name or through a path of this class")
	default:
		x.Origin = strings.TrimSuffix(check.scheme+"://"+host+":"+check.port, ":")
		if names != nil && check.scheme == "https" {
			in.settings.differs(authURL, "the certificate of the Service is verified with the CAs of the system")
		}
	}
	return x, nil
}

// checkService returns the backend for checks. It is nil without a problem if the Service is only a name in DNS.
func (c *cluster) checkService(g *ingressGateway, in *ingress, to Reference, number uint32) (*pb.Backend, *problem) {
	if _, protected := c.protected[to]; protected && to.Namespace != in.Namespace {
		return nil, problemf("", "the checks would bypass a policy of %s", to)
	}
	if service := c.find(to); service != nil && service.spec.get("type").value() == "ExternalName" {
		return nil, nil
	}
	from := in.Reference
	from.Namespace = to.Namespace // as in ingress-nginx, the Service can be in any
	r := c.newRule(&route{object: &object{Reference: from}}, nil)
	b, p := c.resolve(r, to, number)
	if p == nil && (b == nil || r.closed || b.GetConnection().GetTls() != nil) {
		p = problemf("", "%s has a BackendTLSPolicy, or a policy that cannot be applied", to)
	}
	if p == nil {
		c.use(g.served, r)
	}
	return b, p
}

// locationFor returns the location that receives a target, or nil. The host may be nil.
func (c *cluster) locationFor(h *ingressHost, target string) *location {
	if h == nil {
		return nil
	}
	path, _, _ := strings.Cut(target, "?")
	all := slices.DeleteFunc(slices.Clone(h.located(c)), func(l location) bool { return !l.has(path) })
	if len(all) == 0 {
		return nil
	}
	return new(slices.MinFunc(all, func(a, b location) int { return cmp.Or(b.rank-a.rank, a.place-b.place) }))
}

// onlyForwards reports whether a check can go straight to the Service of a location.
func (c *cluster) onlyForwards(h *ingressHost, l *location) bool {
	a := l.in.settings
	return !h.shut && h.clients() == nil && !h.passesThrough() && !slices.ContainsFunc(h.snippet(), snippetRoute.restricts) &&
		!l.closed && !h.closed[l.in] && !c.isProtected(l.in) && a.redirect == nil && a.tls == nil && !a.grpc && a.host == "" && !l.rewrites()
}

// has reports whether a location may match a path.
func (l location) has(path string) bool { return matchesPath(l.conditions, path) }

func matchesPath(m *pb.RouteMatch, path string) bool {
	switch {
	case m.GetRegex() != "":
		matches, err := regexp.MatchString("^(?:"+m.GetRegex()+")$", path)
		return matches || err != nil
	case m.GetPath() != "":
		return path == m.GetPath()
	case m.GetStartsWith() != "":
		return strings.HasPrefix(path, m.GetStartsWith())
	}
	return strings.HasPrefix(path+"/", strings.TrimSuffix(m.GetPrefix(), "/")+"/")
}
