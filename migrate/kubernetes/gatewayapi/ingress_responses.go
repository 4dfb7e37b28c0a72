package gatewayapi

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// readResponseHeaders reads custom-headers, and the annotations that edit redirects and cookies.
func (a *annotations) readResponseHeaders() {
	h := &pb.HeaderChange{Set: map[string]string{}}
	if a.text("custom-headers", "") != "" {
		if source := a.named("custom-headers", "ConfigMap"); source != nil {
			for _, f := range source.root.get("data").entries() {
				h.Set[strings.ToLower(f.key)] = f.value()
			}
		}
	}
	replace := func(header, attribute, from, to string) bool {
		with, ok := urlTemplate(to)
		if ok = ok && !strings.ContainsAny(from, "$~"); ok {
			r := &pb.HeaderReplacement{Name: header, Find: attribute + from, With: attribute + with, Anywhere: attribute != ""}
			h.Replace = append(h.Replace, r)
		}
		return ok
	}
	from, to := a.text("proxy-redirect-from", "off"), a.text("proxy-redirect-to", "off")
	if from != "off" && from != "default" && to != "off" {
		a.taken["proxy-redirect-from"] = replace("location", "", from, to) && replace("refresh", "url=", from, to)
	}
	for _, attribute := range []string{"Path=", "Domain="} {
		lower := strings.ToLower(attribute)
		a.take("proxy-cookie-"+strings.TrimSuffix(lower, "="), func(value string) bool {
			words := strings.Fields(value)
			if len(words) != 2 {
				return value == "off"
			}
			both := func(from, to string) bool {
				return replace("set-cookie", attribute, from, to) && replace("set-cookie", lower, from, to)
			}
			if attribute == "Path=" {
				return both(words[0], words[1])
			}
			// NGINX ignores a leading dot in the directive, and keeps that of the cookie.
			from, to := strings.TrimPrefix(words[0], "."), strings.TrimPrefix(words[1], ".")
			return both(from, to) && both("."+from, "."+to)
		})
	}
	if len(strings.Fields(a.values["proxy-cookie-path"])) == 2 && len(strings.Fields(a.values["proxy-cookie-domain"])) == 2 {
		a.differs("proxy-cookie-domain", "it does not apply to a cookie whose path is replaced")
	}
	change := &pb.MessageChange{Headers: h}
	const names = "custom-headers, proxy-redirect-from or proxy-cookie-*"
	if len(h.GetSet())+len(h.GetReplace()) > 0 && a.accepts(names, &pb.Transform{Response: change}) {
		a.responseHeaders = change
	}
}

// readDefaults takes the values that ask for what the proxies do anyway.
func (a *annotations) readDefaults() {
	for name, usual := range map[string]string{
		"connection-proxy-header": "keep-alive", "service-upstream": "false", "http2-push-preload": "false", "enable-rewrite-log": "false",
		"enable-opentelemetry": "false", "use-port-in-redirects": "false", "upstream-hash-by-subset": "false",
		"session-cookie-change-on-failure": "true", "session-cookie-conditional-samesite-none": "false",
		"secure-backends": "false",
	} {
		a.take(name, func(value string) bool { return strings.EqualFold(value, usual) })
	}
}
