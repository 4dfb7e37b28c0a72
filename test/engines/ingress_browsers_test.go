package engines

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestEnvoy_IngressPreflights(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.service(t, "next", nil, echo("next"))
	const cors = "enable-cors=true"
	g.ingress("any/app web", cors)
	g.ingress("any/ next")
	g.ingress("s-listed/ web", cors, "cors-allow-origin=https://a.test, https://*.b.test", "cors-allow-headers=X-Token", "cors-max-age=60",
		"allowlist-source-range=127.0.0.2")
	g.ingress("s-listed/ next", "canary=true", "canary-by-header=origin", "canary-by-header-value=https://c.test")
	g.ingress("office/ web", cors, "allowlist-source-range=127.0.0.2")
	g.ingress("closed/ web", cors, "auth-type=digest")
	g.run(t)

	from := func(origin string) []string { return list("origin: "+origin, "access-control-request-method: PUT") }
	origin := list("access-control-allow-origin")
	all := append(list("access-control-allow-methods", "access-control-allow-credentials", "access-control-max-age"), origin...)
	const methods, listed = "[GET, PUT, POST, DELETE, PATCH, OPTIONS]", "OPTIONS https://s-listed/"
	g.expect(t,
		exchange{request: "OPTIONS any/app", headers: from("https://a.test"), shown: all, want: "204 " + methods + " [] [1728000] [*]"},
		exchange{request: "OPTIONS any/app", want: "204"},
		exchange{request: "OPTIONS any/other", headers: from("https://a.test"), shown: origin, want: "200 next []"},
		exchange{request: "any/app;x", want: "200 next"},
		exchange{request: "any/app", headers: list("origin: https://a.test"), shown: origin, want: "200 web [*]"},
		exchange{request: "office/", headers: list("origin: https://a.test"), shown: origin, want: "403 [*]"},
		exchange{request: listed, headers: from("https://a.test"), shown: all, want: "204 " + methods + " [true] [60] [https://a.test]"},
		exchange{request: listed, headers: from("https://x.b.test"), shown: list("access-control-allow-headers"), want: "204 [X-Token]"},
		exchange{request: listed, headers: from("https://a.test.example"), shown: origin, want: "200  []"},
		exchange{request: listed, headers: from("https://xb.test"), shown: origin, want: "200  []"},
		exchange{request: listed, want: "403"},
		exchange{request: "https://s-listed/", headers: list("origin: https://a.test"), want: "403"},
		exchange{request: "https://s-listed/", headers: list("origin: https://c.test"), from: "127.0.0.2", want: "200 next"},
		exchange{request: "closed/", want: "403"},
	)
}

func TestEnvoy_IngressSessionCookies(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "pair", nil, echo("one"), echo("two"))
	const own = `id="1"; Max-Age=60; Path=/; HttpOnly`
	g.service(t, "login", nil, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("set-cookie", own) })
	const cookie = "affinity=cookie"
	g.ingress("all/ pair", cookie, "session-cookie-name=route", "session-cookie-path=/app", "session-cookie-domain=.all.test",
		"session-cookie-samesite=Strict", "session-cookie-secure=true", "session-cookie-max-age=60", "proxy-cookie-path=/ /other/")
	g.ingress("sub/one pair", cookie)
	g.ingress("none/ pair", cookie, "session-cookie-samesite=None")
	g.ingress("expires/ pair", cookie, "session-cookie-expires=90", "affinity-mode=persistent", "proxy-connect-timeout=10")
	g.ingress("login/ login", cookie, "session-cookie-secure=true", "session-cookie-max-age=60")
	g.run(t)

	value := regexp.MustCompile(`"[0-9a-f]{8,}"`)
	for host, want := range map[string]string{
		"all/":     "route=X; Max-Age=60; Path=/app; Domain=.all.test; SameSite=Strict; Secure; HttpOnly]",
		"sub/one":  "INGRESSCOOKIE=X; Path=/one; HttpOnly]",
		"none/":    "INGRESSCOOKIE=X; Path=/; SameSite=None; Secure; HttpOnly]",
		"expires/": "INGRESSCOOKIE=X; Max-Age=90; Path=/; HttpOnly]",
		"login/":   own + ",INGRESSCOOKIE=X; Max-Age=60; Path=/; Secure; HttpOnly]",
	} {
		yields(t, func() string {
			_, cookies, _ := strings.Cut(g.send(exchange{request: host, shown: list("set-cookie")}), " [")
			return value.ReplaceAllString(cookies, "X")
		}, want)
	}
	yields(t, func() string { return g.send(exchange{request: "all/"}) }, "200 one", "200 two")
	first, session, _ := strings.Cut(g.send(exchange{request: "all/", shown: list("set-cookie")}), " [")
	session, _, _ = strings.Cut(session, ";")
	again := exchange{request: "all/", headers: list("cookie: " + session), shown: list("set-cookie")}
	yields(t, func() string { return g.send(again) }, first+" []")
	g.expectEvents(t, map[string]string{"all": "", "none": "", "expires": byEngine(t, "some sessions move", "")})
}

// Nextcloud's chart has such a snippet. It is served once its internal rewrites are redirects.
func TestEnvoy_IngressWellKnownPaths(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("x-powered-by", "PHP")
		echo("web")(w, r)
	})
	const snippet = `server-snippet=server_tokens off;
		proxy_hide_header X-Powered-By;
		location = /.well-known/caldav { return 301 $scheme://$host/remote.php/dav; }
		location ~ ^/(?:config|data)/ { deny all; }
		location ~ ^/(?:occ|db_) { deny all; }
		`
	g.ingress("s-cloud/ web", "enable-cors=true", "affinity=cookie",
		snippet+"location = /.well-known/webfinger { return 301 /index.php/.well-known/webfinger; }")
	g.ingress("rewrites/ web", snippet+"rewrite ^/.well-known/webfinger /index.php/.well-known/webfinger last;")
	g.run(t)

	location := list("location")
	g.expect(t,
		exchange{request: "https://s-cloud/apps", shown: list("x-powered-by"), want: "200 web []"},
		exchange{request: "https://s-cloud/.well-known/caldav", shown: location, want: "301 [https://s-cloud.test/remote.php/dav]"},
		exchange{
			request: "https://s-cloud/.well-known/webfinger", shown: location, want: "301 [https://s-cloud.test/index.php/.well-known/webfinger]",
		},
		exchange{request: "https://s-cloud/config/config.php", want: "403"},
		exchange{request: "https://s-cloud//data/a", want: "403"},
		exchange{request: "https://s-cloud/occ", want: "403"},
		exchange{request: "https://s-cloud/configure", want: "200 web"},
		exchange{request: "rewrites/apps", want: "403"},
	)
	g.expectEvents(t, map[string]string{"s-cloud": "", "rewrites": "NotServed"})
}

func TestEnvoy_IngressEncodedPaths(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.ingress("at/ web", "server-snippet=location ~ ^/.*/s/prometheus$ {return 403;} location ~ ^/b$ {return 403;}")
	g.ingress("at/@admin web", "allowlist-source-range=127.0.0.2")
	g.ingress("end/(app|@x)(/|$)(.*) web", "rewrite-target=/$3")
	g.run(t)
	g.expect(t,
		exchange{request: "at/%40admin", want: "403"},
		exchange{request: "at//%40admin/x", want: "403"},
		exchange{request: "at/%40admin", from: "127.0.0.2", want: "200 web"},
		exchange{request: "at/%40admins", want: "200 web"},
		exchange{request: "at/a/s/prometheus%0a", want: "403"},
		exchange{request: "at/b%0a", want: "403"},
		exchange{request: "end/app", want: "200 web"},
		exchange{request: "end/%40x/y", want: "200 web"},
	)
}
