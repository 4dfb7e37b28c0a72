package gatewayapi

import (
	"fmt"
	"regexp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// cookieMark is the lifetime with which the proxies create a session cookie that needs other attributes. A response transform
// recognizes the cookie by it, and replaces all its attributes. It leaves the cookies of the application alone.
const cookieMark = 86_413

var (
	cookiePath   = regexp.MustCompile(`^/[!-#%-:<-~]{0,511}$`) // without `;` and `$`
	cookieDomain = regexp.MustCompile(`^[-.0-9A-Za-z]{1,254}$`)
	sameSite     = regexp.MustCompile(`^(?i:none|lax|strict)$`)
)

// readAffinity replaces the result of readHash, as in ingress-nginx.
func (a *annotations) readAffinity() {
	lifetime := a.number("session-cookie-max-age", a.number("session-cookie-expires", 0))
	hash := &pb.Hash{Cookie: a.text("session-cookie-name", "INGRESSCOOKIE"), Ttl: seconds(lifetime)}
	attributes := a.cookieAttributes()
	a.take("affinity-mode", func(value string) bool { return value == "balanced" || value == "persistent" })
	a.take("affinity", func(value string) bool { return value == "cookie" })
	if !a.taken["affinity"] {
		return
	}
	if a.values["affinity-mode"] == "persistent" {
		if !a.builtin {
			a.differs("affinity-mode", "Envoy hashes the cookie, so some sessions move when a pod is added. Use the engine builtin")
		}
		hash.Persistent = a.builtin && a.available("affinity-mode")
	}
	if attributes != "; Path=/" {
		if lifetime > 0 {
			attributes = fmt.Sprint("; Max-Age=", lifetime, attributes)
		}
		hash.Ttl = seconds(cookieMark)
		a.sessionCookie = &pb.MessageChange{Headers: &pb.HeaderChange{Replace: []*pb.HeaderReplacement{{
			Name: "set-cookie", Find: fmt.Sprintf(`"; Max-Age=%d; Path=/;`, cookieMark), With: `"` + attributes + ";", Anywhere: true,
		}}}}
	}
	a.balance("affinity", hash)
}

// cookieAttributes returns those of the session cookie, other than its lifetime and HttpOnly.
func (a *annotations) cookieAttributes() string {
	text := func(name string, valid *regexp.Regexp) string {
		if name = "session-cookie-" + name; !valid.MatchString(a.values[name]) {
			return ""
		}
		return a.text(name, "")
	}
	all := "; Path=/" + strings.TrimPrefix(text("path", cookiePath), "/")
	if domain := text("domain", cookieDomain); domain != "" {
		all += "; Domain=" + domain
	}
	site := text("samesite", sameSite)
	if site != "" {
		all += "; SameSite=" + site
	}
	// Browsers reject SameSite=None without Secure, which ingress-nginx adds for HTTPS.
	if a.flag("session-cookie-secure", strings.EqualFold(site, "none")) {
		all += "; Secure"
	}
	return all
}
