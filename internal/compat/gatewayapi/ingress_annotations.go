package gatewayapi

import (
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// annotations are the settings of an Ingress that follow from the annotations of ingress-nginx.
type annotations struct {
	regex, grpc, canary, closed bool
	// keepPlain and forceSecure change which hosts are redirected to HTTPS.
	keepPlain, forceSecure bool
	rewrite, host          string
	redirect               *pb.Redirect
	access                 *pb.Access
	maxBody                *uint64
}

var (
	nginxAnnotation = regexp.MustCompile(`^(?:nginx\.)?ingress\.kubernetes\.io/(.*)`)
	// restricting matches the annotations without which an Ingress could admit more requests, or send them unprotected.
	restricting = regexp.MustCompile(`auth|snippet|satisfy|limit|modsecurity|owasp|waf|(white|allow|deny|block)-?list|source-range|` +
		`ssl-passthrough|ssl-ciphers|ssl-redirect|proxy-ssl|secure-|backend-protocol|proxy-body-size`)
	capture  = regexp.MustCompile(`\$([1-9])`)
	bodySize = regexp.MustCompile(`^(\d{1,10})([kmg]?)$`)
)

// readAnnotations reports each annotation of ingress-nginx that is not implemented.
func (c *cluster) readAnnotations(o *object) *annotations {
	a := &annotations{}
	for _, f := range o.root.get("metadata", "annotations").entries() {
		parts := nginxAnnotation.FindStringSubmatch(f.key)
		if parts == nil {
			continue
		}
		name, value := parts[1], strings.TrimSpace(f.value())
		switch on, err := strconv.ParseBool(value); {
		case a.set(name, value):
		case name == "canary" && on:
			a.canary = true
			c.warn(o.Reference, "NotServed", "The Ingress is not served, because %s is not implemented. Use the weights of an HTTPRoute", f.key)
		case restricting.MatchString(name) && (on || err != nil || !strings.HasPrefix(name, "enable-") && name != "ssl-passthrough"):
			a.closed = true
			c.warn(o.Reference, "NotServed", "Requests are rejected with status 403, because %s can restrict access, and is not implemented or has a value "+
				"that is not valid. Replace it with a policy", f.key)
		default:
			c.warn(o.Reference, "UnsupportedAnnotation", "%s has no effect, because it is not implemented or has a value that is not valid", f.key)
		}
	}
	if a.access != nil {
		if err := c.valid(targeted(a.access, checkTarget())); err != nil {
			a.closed = true
			c.warn(o.Reference, "NotServed", "Requests are rejected with status 403, because the source ranges are not valid: %v", err)
		}
	}
	return a
}

// set reports whether an annotation is implemented and its value is valid.
func (a *annotations) set(name, value string) bool {
	on, err := strconv.ParseBool(value)
	switch name {
	case "use-regex":
		a.regex = a.regex || on
		return err == nil
	case "ssl-redirect":
		a.keepPlain = !on
		return err == nil
	case "force-ssl-redirect":
		a.forceSecure = on
		return err == nil
	case "rewrite-target":
		if target := capture.ReplaceAllString(value, `\${1}`); strings.HasPrefix(value, "/") && !strings.ContainsAny(target, "$?") {
			a.rewrite, a.regex = target, true
		}
		return a.rewrite != ""
	case "upstream-vhost":
		if !strings.Contains(value, "$") {
			a.host = value
		}
		return a.host != ""
	case "backend-protocol":
		a.grpc = strings.EqualFold(value, "GRPC")
		return a.grpc || strings.EqualFold(value, "HTTP")
	case "permanent-redirect", "temporal-redirect":
		if value != "" && !strings.Contains(value, "$") {
			a.redirect = &pb.Redirect{Url: value, Status: map[string]uint32{"permanent-redirect": 301, "temporal-redirect": 302}[name]}
		}
		return a.redirect.GetUrl() == value && value != ""
	case "proxy-body-size":
		return a.setBodySize(value)
	case "whitelist-source-range", "allowlist-source-range", "denylist-source-range":
		return a.restrict(name == "denylist-source-range", strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c <= ' ' }))
	default:
		return false
	}
}

func (a *annotations) setBodySize(value string) bool {
	parts := bodySize.FindStringSubmatch(strings.ToLower(value))
	if parts == nil {
		return false
	}
	n, err := strconv.ParseUint(parts[1], 10, 32)
	a.maxBody = proto.Uint64(n << map[string]int{"k": 10, "m": 20, "g": 30}[parts[2]])
	return err == nil
}

// restrict adds a list of networks. Two lists of allowed ones are rejected, since it is unclear which counts.
func (a *annotations) restrict(deny bool, networks []string) bool {
	if len(networks) == 0 || !deny && len(a.access.GetAllow()) > 0 {
		return false
	}
	if a.access == nil {
		a.access = &pb.Access{}
	}
	if deny {
		a.access.Deny = append(a.access.Deny, &pb.AccessRule{Clients: networks})
	} else {
		a.access.Allow = []*pb.AccessRule{{Clients: networks}}
	}
	return true
}

// redirects reports whether plain HTTP is redirected for a host, which has TLS or not.
func (a *annotations) redirects(secured bool) bool { return a.forceSecure || secured && !a.keepPlain }

// apply changes the rule for a path.
func (a *annotations) apply(r *rule, m *match) {
	r.closed, r.access, r.transform.MaxBodySize = r.closed || a.closed, a.access, a.maxBody
	switch {
	case a.redirect != nil:
		r.action = &pb.Route{Redirect: a.redirect}
	case r.action.GetAnswer() != nil:
	case a.rewrite != "" && m.conditions.GetRegex() != "":
		r.action.Rewrite = &pb.Rewrite{Host: a.host, Regex: "^(?:" + m.conditions.GetRegex() + ")$", Substitution: a.rewrite}
	case a.rewrite != "" || a.host != "":
		r.action.Rewrite = &pb.Rewrite{Host: a.host, Path: a.rewrite}
	}
}
