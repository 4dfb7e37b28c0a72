package gatewayapi

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/registry/valid"
)

func (a *annotations) readRewrite() {
	a.regex = a.flag(useRegex, false)
	a.take("rewrite-target", func(value string) bool {
		a.rewrite = value
		return rewriteTarget().MatchString(value)
	})
	a.take("x-forwarded-prefix", func(value string) bool {
		change := &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{"x-forwarded-prefix": value}}}
		if strings.Contains(value, "$") {
			return false
		}
		if value != "" && a.accepts("x-forwarded-prefix", &pb.Transform{Request: change}) {
			a.forwardedPrefix = change
		}
		return true
	})
}

var (
	nginxVariable = lazy.Regexp(`\$(?:\{\w*\}|\w*)`)
	// urlVariables has the names in a template for the variables of NGINX.
	urlVariables = map[string]string{
		"request_uri": "uri", "escaped_request_uri": "escaped_uri", "host": "host", "http_host": "authority", "best_http_host": "authority",
		"scheme": "scheme", "pass_access_scheme": "scheme", "request_method": "method", "remote_addr": "client_ip",
	}
)

// urlTemplate converts a URL with variables of NGINX.
func urlTemplate(url string) (template string, ok bool) {
	ok = true
	template = nginxVariable().ReplaceAllStringFunc(url, func(variable string) string {
		name, known := urlVariables[strings.Trim(variable, "${}")]
		ok = ok && known
		return "${" + name + "}"
	})
	return template, ok
}

func (a *annotations) validRedirect(to *pb.Redirect) bool {
	return a.valid(&pb.Route{Name: "check", Hosts: []string{"*"}, Redirect: to}) == nil
}

func (a *annotations) readRedirects() {
	a.keepPlain, a.forceSecure = !a.flag("ssl-redirect", true), a.flag("force-ssl-redirect", false)
	a.take("preserve-trailing-slash", func(value string) bool { return value == "true" })
	a.readRedirect("permanent-redirect", 301, 302, 303, 307, 308)
	a.readRedirect("temporal-redirect", 302, 301, 303, 307) // it wins
	a.take(appRoot, func(value string) bool {
		ok := strings.HasPrefix(value, "/") && !strings.Contains(value, "$") &&
			a.validRedirect(&pb.Redirect{Url: "${scheme}://${authority}" + value})
		if ok {
			a.hostWide[appRoot] = value
		}
		return ok
	})
}

// readRedirect reads a redirect that can have some statuses. The first is the default.
func (a *annotations) readRedirect(name string, statuses ...uint32) {
	to := &pb.Redirect{Status: statuses[0]}
	a.take(name+"-code", func(value string) bool {
		at := slices.IndexFunc(statuses, func(status uint32) bool { return strconv.Itoa(int(status)) == value })
		to.Status = statuses[max(at, 0)]
		return at >= 0
	})
	a.take(name, func(value string) (ok bool) {
		if to.Url, ok = urlTemplate(value); ok && a.validRedirect(to) {
			a.redirect = to
		}
		return a.redirect == to || value == ""
	})
}

func (a *annotations) readHostNames() {
	if a.flag(wwwRedirect, false) {
		a.hostWide[wwwRedirect] = "true"
	}
	a.take(serverAlias, func(value string) bool {
		names := slices.Compact(slices.Sorted(slices.Values(listOf(strings.ToLower(value)))))
		unusable := func(name string) bool { return valid.Host("", name) != nil || strings.Contains(name, "*") }
		if len(names) > maxHosts || slices.ContainsFunc(names, unusable) {
			return false
		}
		if len(names) > 0 {
			a.hostWide[serverAlias] = strings.Join(names, " ")
		}
		return true
	})
}

func (a *annotations) readBackend() {
	a.take("upstream-vhost", func(value string) bool {
		if !strings.Contains(value, "$") {
			a.host = value
		}
		return a.host == value
	})
	a.take("proxy-http-version", func(value string) bool { return value == "1.1" })
	a.take("load-balance", func(value string) bool { return value == "round_robin" })
}

// readMirror reads a mirror-target that is a Service of the same namespace, and receives the URI of each request.
func (a *annotations) readMirror() {
	const name = "mirror-target"
	a.take("mirror-request-body", func(value string) bool { return value == "on" })
	origin, whole := strings.CutSuffix(a.text(name, ""), "$request_uri")
	if origin == "" || a.values["mirror-request-body"] == "off" {
		a.taken[name] = origin == ""
		return
	}
	parts, names := checkURL().FindStringSubmatch(strings.TrimSuffix(origin, "/")), []string(nil)
	if whole && parts != nil && parts[1] == "http" && parts[4] == "" {
		names = serviceHost().FindStringSubmatch(parts[2])
	}
	if names == nil || names[2] != a.in.Namespace {
		a.reject(name, "it must have the form http://SERVICE.%s.svc.cluster.local$request_uri", a.in.Namespace)
		return
	}
	number, _ := strconv.ParseUint(cmp.Or(parts[3], "80"), 10, 32) // it has at most five digits
	to := Reference{Kind: "Service", Namespace: names[2], Name: names[1]}
	switch b, p := a.cluster.checkService(a.gateway, a.in, to, uint32(number)); {
	case p != nil:
		a.reject(name, "%s", p.message)
	case b == nil:
		a.reject(name, "%s has the type ExternalName", to)
	default:
		a.mirror = &pb.Mirror{
			Service: b.GetService(), Namespace: b.GetNamespace(), Port: b.GetPort(), Connection: b.GetConnection(), KeepHost: true,
		}
		a.differs(name, "a copy has the host and the path that the backend receives")
	}
}
