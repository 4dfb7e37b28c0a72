package gatewayapi

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
)

// cookieMark is the lifetime with which the proxies create a session cookie that needs other attributes. A response transform
// recognizes the cookie by it, and replaces all its attributes. It leaves the cookies of the application alone.
const cookieMark = 86_413

var (
	cookiePath   = lazy.Regexp(`^/[!-#%-:<-~]{0,511}$`) // without `;` and `$`
	cookieDomain = lazy.Regexp(`^[-.0-9A-Za-z]{1,254}$`)
	sameSite     = lazy.Regexp(`^(?i:none|lax|strict)$`)
)

// sessionCookie has the attributes of the session cookie. Without a path, it has that of its location.
type sessionCookie struct{ path, others string }

// readAffinity replaces the result of readHash, as in ingress-nginx.
func (a *annotations) readAffinity() {
	lifetime := a.number("session-cookie-max-age", a.number("session-cookie-expires", 0))
	hash := &pb.Hash{Cookie: a.text("session-cookie-name", "INGRESSCOOKIE"), Ttl: seconds(lifetime)}
	cookie := a.cookieAttributes()
	a.take("affinity-mode", func(value string) bool { return value == "balanced" || value == "persistent" })
	a.take("affinity", func(value string) bool { return value == "cookie" })
	if !a.taken["affinity"] {
		return
	}
	if a.values["affinity-mode"] == "persistent" {
		if !a.builtin {
			a.differs("affinity-mode", "Envoy hashes the cookie, so some sessions move when a pod is added. Use the engine builtin")
		}
		hash.Persistent = a.builtin
	}
	a.sessionCookie = cookie
	a.balance("affinity", hash)
}

// setSessionCookie gives the session cookie of a rule its attributes.
func (a *annotations) setSessionCookie(r *rule, l location) {
	k := a.sessionCookie
	if k == nil || r.resilience.GetBalance().GetHash().GetTtl() == nil {
		return
	}
	attributes := "; Path=" + cmp.Or(k.path, l.cookiePath()) + k.others
	if attributes == "; Path=/" {
		return
	}
	r.resilience = proto.CloneOf(r.resilience)
	hash := r.resilience.GetBalance().GetHash()
	if lifetime := hash.GetTtl().GetSeconds(); lifetime > 0 {
		attributes = fmt.Sprint("; Max-Age=", lifetime, attributes)
	}
	hash.Ttl = seconds(cookieMark)
	changeHeaders(&r.transform.Response, &pb.MessageChange{Headers: &pb.HeaderChange{Replace: []*pb.HeaderReplacement{{
		Name: "set-cookie", Find: fmt.Sprintf(`"; Max-Age=%d; Path=/;`, cookieMark), With: `"` + attributes + ";", Anywhere: true,
	}}}})
}

// cookiePath returns the path of the Ingress. Of an expression, or a path that a cookie cannot have, it returns the first whole segments.
func (l location) cookiePath() string {
	path := l.text
	if l.expression != "" && l.ingressPath.spec != nil {
		path = l.ingressPath.spec.get("path").or("/") // the text of a Prefix can have gained a slash
	}
	start := plainStart().FindString(path)
	if l.expression != "" && start != path {
		start = plainStart().FindString(literalStart(path))
	}
	switch {
	case start == path, l.expression == "" && cookiePath().MatchString(path):
		return path
	case start != "" && strings.HasPrefix(strings.TrimPrefix(path, start), "(/"):
		return start
	}
	return cmp.Or(start[:max(strings.LastIndexByte(start, '/'), 0)], "/")
}

// cookieAttributes returns those of the session cookie, other than its lifetime and HttpOnly.
func (a *annotations) cookieAttributes() *sessionCookie {
	text := func(name string, valid *regexp.Regexp) string {
		if name = "session-cookie-" + name; !valid.MatchString(a.values[name]) {
			return ""
		}
		return a.text(name, "")
	}
	all := ""
	if domain := text("domain", cookieDomain()); domain != "" {
		all += "; Domain=" + domain
	}
	site := text("samesite", sameSite())
	if site != "" {
		all += "; SameSite=" + site
	}
	// Browsers reject SameSite=None without Secure, which ingress-nginx adds for HTTPS.
	if a.flag("session-cookie-secure", strings.EqualFold(site, "none")) {
		all += "; Secure"
	}
	return &sessionCookie{text("path", cookiePath()), all}
}
