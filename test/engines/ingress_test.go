package engines

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
)

func list(values ...string) []string { return values }

func clientOfCA(ca *testca.Authority, name string, hosts ...string) *tls.Certificate {
	c := ca.Issue(testca.Names(hosts...), func(c *x509.Certificate) { c.Subject.CommonName = name })
	return &c
}

func TestEnvoy_IngressTLS(t *testing.T) {
	g, staff, partners := newIngressRig(t), testca.New(func(c *x509.Certificate) { c.Subject.CommonName = "staff" }), testca.New()
	g.service(t, "web", nil, echo("web"))
	g.service(t, "sso/web", nil, echo("theirs"))
	g.service(t, "private", &tls.Config{
		Certificates: []tls.Certificate{staff.Issue(testca.Names("private.internal"))}, ClientAuth: tls.RequestClientCert,
		NextProtos: list("h2", "http/1.1"),
	}, echo("private"))
	g.service(t, "own", &tls.Config{Certificates: []tls.Certificate{g.ca.Issue(testca.Names("*.test"))}}, echo("own"))
	g.secret("staff", "ca.crt", testxds.PEMOf(staff.Certificate))
	g.secret("partners", "ca.crt", testxds.PEMOf(partners.Certificate))
	g.secret("mutual", append(keyPair(t, *clientOfCA(staff, "edge")), "ca.crt", testxds.PEMOf(staff.Certificate))...)

	const https, verify = "backend-protocol=HTTPS", "proxy-ssl-verify=on"
	g.ingress("https/ private", https)
	g.ingress("grpcs/ private", "backend-protocol=GRPCS")
	g.ingress("mutual/ private", https, verify, "proxy-ssl-secret=shop/mutual", "proxy-ssl-name=private.internal")
	g.ingress("wrong-name/ private", https, verify, "proxy-ssl-secret=shop/staff", "proxy-ssl-name=other.internal")
	g.ingress("wrong-ca/ private", https, verify, "proxy-ssl-secret=shop/partners", "proxy-ssl-name=private.internal")
	g.ingress("s-pass/ own", "ssl-passthrough=true", https)
	g.ingress("s-bypass/ own", "ssl-passthrough=true", "allowlist-source-range=10.0.0.0/8")
	g.ingress("s-open/ web")
	g.ingress("s-staff/ web", "auth-tls-secret=shop/staff", "auth-tls-pass-certificate-to-upstream=true", "ssl-redirect=false")
	g.ingress("s-staff/api sso/web")
	g.ingress("s-partners/ web", "auth-tls-secret=shop/partners", "auth-tls-error-page=https://help.test/")
	g.ingress("s-optional/ web", "auth-tls-secret=shop/staff", "auth-tls-verify-client=optional")
	g.ingress("s-admin/ web", "auth-tls-secret=shop/staff", "auth-tls-match-cn=CN=(ann|adm.*n)$")
	g.run(t)

	ann, bob, partner := clientOfCA(staff, "ann"), clientOfCA(staff, "bob"), clientOfCA(partners, "pat")
	sawTLS, described := list("saw-tls"), list("saw-ssl-client-verify", "saw-ssl-client-subject-dn", "saw-ssl-client-issuer-dn")
	forged := list(`x-forwarded-client-cert: Hash=0;Subject="CN=ann";URI=`, "ssl-client-verify: SUCCESS", "ssl-client-subject-dn: CN=ann")
	g.expect(t,
		exchange{request: "https/", shown: sawTLS, want: "200 private [HTTP/1.1]"},
		exchange{request: "grpcs/", shown: sawTLS, want: "200 private [HTTP/2.0]"},
		exchange{request: "mutual/", shown: sawTLS, want: "200 private [HTTP/1.1 private.internal edge]"},
		exchange{request: "wrong-name/", want: "503"},
		exchange{request: "wrong-ca/", want: "503"},
		exchange{request: "https://s-pass/", shown: list("saw-tls", "saw-x-real-ip"), want: "200 own [HTTP/1.1 s-pass.test] []"},
		exchange{request: "s-pass/", want: "308"},
		exchange{request: "https://s-bypass/", want: "403"},
		exchange{request: "https://s-open/", client: partner, shown: list("saw-x-forwarded-client-cert"), want: "200 web []"},
		exchange{request: "https://s-staff/", client: ann, headers: forged, shown: described, want: "200 web [SUCCESS] [CN=ann] [CN=staff]"},
		exchange{request: "https://s-staff/api", client: bob, want: "200 theirs"},
		exchange{request: "https://s-staff/api", headers: forged, want: "400"},
		exchange{request: "https://s-staff/", client: partner, want: hungUp},
		exchange{request: "https://s-staff/", client: partner, serverName: "s-partners", want: "421"},
		exchange{request: "https://s-staff/", client: ann, serverName: "s-open", want: "421"},
		exchange{request: "s-staff/", headers: forged, want: "308"},
		exchange{request: "https://s-partners/", client: partner, want: "200 web"},
		exchange{request: "https://s-partners/", shown: list("location"), want: "302 [https://help.test/]"},
		exchange{request: "https://s-optional/", headers: forged, shown: described, want: "200 web [NONE] [] []"},
		exchange{request: "https://s-optional/", headers: list("ssl_client-verify: 1"), shown: list("saw-ssl_client-verify"), want: "200 web []"},
		exchange{request: "https://s-admin/", client: ann, want: "200 web"},
		exchange{request: "https://s-admin/", client: clientOfCA(staff, "admin"), want: "200 web"},
		exchange{request: "https://s-admin/", client: clientOfCA(staff, "anna"), want: "403"},
		exchange{request: "https://s-admin/", client: clientOfCA(staff, "adm", "admin"), want: "403"},
		exchange{request: "https://s-admin/", want: "403"},
	)
	got := g.send(exchange{request: "https://s-staff/", client: ann, shown: list("saw-ssl-client-cert")})
	if text, _ := url.PathUnescape(got); text != "200 web ["+testxds.PEMOf(*ann)+"]" {
		t.Errorf("the backend receives the certificate %s", got)
	}
}

func TestEnvoy_IngressPassthroughWithoutCertificates(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "own", &tls.Config{Certificates: []tls.Certificate{g.ca.Issue(testca.Names("*.test"))}}, echo("own"))
	g.ingress("pass/ own", "ssl-passthrough=true")
	g.run(t)
	g.expect(t, exchange{request: "pass/", want: "200 own"})
	g.expect(t, exchange{request: "https://pass/", want: "200 own"}, exchange{request: "https://other/", unverified: true, want: "404"})
}

// gate admits the cookie `session=ann`, with the status of oauth2-proxy. It describes the check in x-check.
func gate(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("x-check", strings.Join(list(r.Method, r.Host+r.RequestURI, r.Header.Get("x-original-method"),
		r.Header.Get("x-original-url"), r.Header.Get("x-real-ip"), r.Header.Get("x-own")), " "))
	switch r.Header.Get("cookie") {
	case "session=ann":
		w.Header().Set("remote-user", "ann")
		w.Header().Set("set-cookie", "session=renewed")
		w.WriteHeader(http.StatusAccepted)
	case "session=bob":
		w.WriteHeader(http.StatusForbidden)
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

func TestEnvoy_IngressAuthentication(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.service(t, "next", nil, echo("next"))
	g.service(t, "sso/gate", nil, gate)
	g.service(t, "sso/down", nil)
	hash, err := bcrypt.GenerateFromPassword([]byte("crypt"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	const apr1, sha = "$apr1$abc./XYZ$xKj4BfhPBAzzSczYma6qU.", "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="
	g.secret("users", "auth", fmt.Sprintf("# staff\nadmin:%s\r\nBob B:%s:comment\ncarl:%s\ndora:plain\n", apr1, hash, sha))
	g.secret("map", "admin", sha+"\n")
	basic := list("auth-type=basic", "auth-secret=users")
	g.ingress("basic/ web", append(basic, "auth-realm=Staff only")...)
	g.ingress("basic/ next", "canary=true", "canary-by-header=x-canary")
	g.ingress("basic/.well-known/acme-challenge/a next", basic...)
	g.ingress("map/ web", "auth-type=basic", "auth-secret=shop/map", "auth-secret-type=auth-map")
	g.ingress("any/ web", append(basic, "satisfy=any", "allowlist-source-range=127.0.0.2")...)
	g.ingress("all/ web", append(basic, "allowlist-source-range=127.0.0.2")...)
	g.ingress("foreign/ sso/gate", "auth-type=basic", "auth-secret=shop/users")
	g.ingress("authelia/ web", "auth-url=http://gate.sso.svc.cluster.local/api/authz/auth-request", "auth-method=GET",
		"auth-signin=https://login.test?rm=$request_method", "auth-response-headers=Remote-User, Remote-Groups,X-Check",
		"auth-snippet=proxy_set_header X-Own $request_method;")
	g.ingress("oauth/ web", "auth-url=https://$host/oauth2/auth", "auth-signin=https://$host/oauth2/start?rd=$escaped_request_uri",
		"auth-response-headers=X-Check")
	g.ingress("oauth/oauth2 sso/gate")
	g.ingress("office/ web", "auth-url=http://gate.sso.svc/", "auth-response-headers=Remote-User", "satisfy=any",
		"allowlist-source-range=127.0.0.2")
	g.ingress("snippet/ web", append(basic, "satisfy=any",
		"configuration-snippet=allow 127.0.0.2; deny all; proxy_set_header X-User fixed;")...)
	g.ingress("token/ web", "auth-url=http://gate.sso.svc/", "auth-response-headers=Remote-User,Authorization,Cookie")
	g.ingress("down/ web", "auth-url=http://down.sso.svc/")
	// The name resolves to the loopback interface, where this server would admit everyone.
	var reached atomic.Bool
	local := handler(t, func(http.ResponseWriter, *http.Request) { reached.Store(true) })
	g.ingress("local/ web", fmt.Sprintf("auth-url=http://localhost:%d/", local))
	g.run(t)

	admin, ann := basicAuth("admin", "open sesame"), "cookie: session=ann"
	g.expect(t,
		exchange{request: "basic/", headers: list(admin), shown: list("saw-authorization"), want: "200 web []"},
		exchange{request: "basic/", shown: list("www-authenticate"), want: `401 [Basic realm="Staff only", charset="UTF-8"]`},
		exchange{request: "basic/", headers: list(basicAuth("Bob B", "crypt")), want: "200 web"},
		exchange{request: "basic/", headers: list(basicAuth("carl", "password")), want: "200 web"},
		exchange{request: "basic/", headers: list(basicAuth("carl", "wrong")), want: "401"},
		exchange{request: "basic/", headers: list(basicAuth("dora", "plain")), want: "401"},
		exchange{request: "basic/", headers: list(basicAuth("admin", "password")), want: "401"},
		exchange{request: "basic/", headers: list("x-canary: always", admin), want: "200 next"},
		exchange{request: "basic/", headers: list("x-canary: always"), want: "401"},
		exchange{request: "basic/.well-known/acme-challenge/a", want: "200 next"},
		exchange{request: "map/", headers: list(basicAuth("admin", "password")), want: "200 web"},
		exchange{request: "map/", headers: list(admin), want: "401"},
		exchange{request: "any/", from: "127.0.0.2", want: "200 web"},
		exchange{request: "any/", headers: list(admin), want: "200 web"},
		exchange{request: "any/", want: "401"},
		exchange{request: "all/", from: "127.0.0.2", headers: list(admin), want: "200 web"},
		exchange{request: "all/", from: "127.0.0.2", want: "401"},
		exchange{request: "all/", headers: list(admin), want: "403"},
		exchange{request: "foreign/", headers: list(admin), want: "403"},
		exchange{
			request: "POST authelia/a?b=1", headers: list(ann, "remote-groups: admins", "x-original-url: /public", "x-real-ip: 10.0.0.1"),
			shown: list("saw-remote-user", "saw-remote-groups", "set-cookie", "saw-x-check"),
			want: "200 web [ann] [] [session=renewed] " +
				"[GET gate.sso.svc.cluster.local/api/authz/auth-request POST http://authelia.test/a?b=1 127.0.0.1 POST]",
		},
		exchange{
			request: "authelia/a", shown: list("location"),
			want: "302 [https://login.test?rm=GET&rd=http://authelia.test" + byEngine(t, "/a]", "%2Fa]"),
		},
		exchange{request: "authelia/", headers: list(ann, "remote_groups: admins"), shown: list("saw-remote_groups"), want: "200 web []"},
		exchange{request: "authelia/", headers: list("cookie: session=bob"), want: "403"},
		exchange{request: "authelia/", headers: list(ann, "authorization: own"), shown: list("saw-authorization"), want: "200 web [own]"},
		exchange{
			request: "token/", headers: list(ann, "authorization: own"), shown: list("saw-remote-user", "saw-authorization", "saw-cookie"),
			want: "200 web [ann] [] []",
		},
		exchange{
			request: "oauth/a", headers: list(ann), shown: list("saw-x-check"),
			want: "200 web [GET oauth.test/oauth2/auth GET http://oauth.test/a 127.0.0.1]",
		},
		exchange{
			request: "oauth/a?b=1&c=2", shown: list("location"),
			want: "302 [https://oauth.test/oauth2/start?rd=" + byEngine(t, "/a?b=1&c=2]", "%2Fa%3Fb%3D1%26c%3D2]"),
		},
		exchange{
			request: "office/", from: "127.0.0.2", headers: list("remote-user: admin", "remote_user: admin"),
			shown: list("saw-remote-user", "saw-remote_user"), want: "200 web [] []",
		},
		exchange{request: "office/", headers: list(ann), shown: list("saw-remote-user"), want: "200 web [ann]"},
		exchange{
			request: "snippet/", from: "127.0.0.2", headers: list("x_user: admin"),
			shown: list("saw-x-user", "saw-x_user"), want: "200 web [fixed] []",
		},
		exchange{request: "snippet/", headers: list(admin), want: "200 web"},
		exchange{request: "snippet/", want: "401"},
		exchange{request: "down/", headers: list(ann), want: "503"},
		exchange{request: "local/", want: byEngine(t, "403", "503")},
	)
	if reached.Load() {
		t.Error("a check has reached the loopback interface")
	}
}

func TestEnvoy_IngressCanariesAndSnippets(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.service(t, "next", nil, echo("next"))
	canary := func(host string, annotations ...string) {
		g.ingress(host + "/ web")
		g.ingress(host+"/ next", append(annotations, "canary=true")...)
	}
	canary("half", "canary-by-header=X-Canary", "canary-by-cookie=beta", "canary-weight=500", "canary-weight-total=1000")
	canary("value", "canary-by-header=X-Canary", "canary-by-header-value=a.b")
	canary("pattern", "canary-by-header=X-Canary", "canary-by-header-pattern=^eu-|west")
	canary("whole", "canary-weight=100")
	g.ingress("whole/stable web")
	g.ingress("headers/ web", "configuration-snippet="+`more_set_headers "X-Frame-Options: DENY"; # for browsers
		add_header X-Id $request_method always; proxy_set_header X-Tenant shop; proxy_hide_header Saw-X-Real-Ip;
		proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection "upgrade"; proxy_http_version 1.1;`)
	g.ingress("bots/app web", "configuration-snippet="+`if ($http_user_agent ~* "bot") { return 403; }`)
	g.ingress("moved/ web", "configuration-snippet=rewrite ^/old/(.*)$ https://new.test/$1 permanent;")
	g.ingress("office/ web", "configuration-snippet=allow 127.0.0.2; deny all;")
	g.ingress("server/ web", "server-snippet="+`location ~* "^/actuator" { deny all; return 403; }
		location = /docs { return 301 https://docs.test/; }
		more_set_headers "X-Site: shop";`)
	g.ingress("server/api next")
	g.ingress("metrics/ web", "server-snippet=location /metrics { deny all; }")
	g.ingress("token/ web", `server-snippet=if ($http_x_token != "a.b") { return 401; }`)
	g.ingress("rewrite/ web", "configuration-snippet=rewrite ^/a /b break;")
	g.ingress("lua/ web", "server-snippet=access_by_lua_block { ngx.exit(403) }")
	g.ingress("lua/api next")
	g.run(t)

	g.expect(t,
		exchange{request: "value/", headers: list("x-canary: a.b"), want: "200 next"},
		exchange{request: "value/", headers: list("x-canary: axb"), want: "200 web"},
		exchange{request: "pattern/", headers: list("x-canary: eu-1"), want: "200 next"},
		exchange{request: "pattern/", headers: list("x-canary: us-west-2"), want: "200 next"},
		exchange{request: "pattern/", headers: list("x-canary: not-eu-1"), want: "200 web"},
		exchange{request: "whole/", want: "200 next"},
		exchange{request: "whole/stable", want: "200 web"},
		exchange{
			request: "headers/", headers: list("x-tenant: other"), shown: list("x-frame-options", "x-id", "saw-x-tenant", "saw-x-real-ip"),
			want: "200 web [DENY] [GET] [shop] []",
		},
		exchange{request: "bots/app", headers: list("user-agent: a GoodBot/1"), want: "403"},
		exchange{request: "bots/app", headers: list("user-agent: curl"), want: "200 web"},
		exchange{request: "bots/other", headers: list("user-agent: bot"), want: "404"},
		exchange{request: "moved/old/a?b", shown: list("location"), want: "301 [https://new.test/a?b]"},
		exchange{request: "moved/new", want: "200 web"},
		exchange{request: "office/", from: "127.0.0.2", want: "200 web"},
		exchange{request: "office/", want: "403"},
		exchange{request: "server/api", shown: list("x-site"), want: "200 next [shop]"},
		exchange{request: "server//Actuator/env", want: "403"},
		exchange{request: "server/docs", shown: list("location", "x-site"), want: "301 [https://docs.test/] [shop]"},
		exchange{request: "metrics/", want: "200 web"},
		exchange{request: "metrics/metrics", want: "403"},
		exchange{request: "token/", headers: list("x-token: a.b"), want: "200 web"},
		exchange{request: "token/", headers: list("x-token: axb"), want: "401"},
		exchange{request: "token/", want: "401"},
		exchange{request: "rewrite/", want: "403"},
		exchange{request: "lua/api", want: "403"},
	)
	half := func(headers ...string) func() string {
		return func() string { return g.send(exchange{request: "half/", headers: headers}) }
	}
	yields(t, half(), "200 next", "200 web")
	yields(t, half("x-canary: always", "cookie: beta=never"), "200 next")
	yields(t, half("x-canary: never", "cookie: beta=always"), "200 web")
	yields(t, half("x-canary: other", "cookie: a=1; beta=always; b=2"), "200 next")
	yields(t, half("cookie: nobeta=always; beta=never"), "200 web")
}

func TestEnvoy_IngressTraffic(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.service(t, "pair", nil, echo("one"), echo("two"))
	var calls atomic.Int32
	g.service(t, "odd", nil, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hang":
			<-r.Context().Done()
		case "/flaky":
			if calls.Add(1)%2 == 1 {
				w.WriteHeader(http.StatusBadGateway)
			}
		case "/login":
			w.Header().Set("set-cookie", "id=1; Path=/inner/")
			http.Redirect(w, r, "http://inner:8080/home", http.StatusFound)
		case "/crash":
			http.Error(w, "a stack trace", http.StatusInternalServerError)
		}
	})
	g.service(t, "none", nil)
	g.service(t, "pages", nil, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("content-type", "text/html")
		w.WriteHeader(http.StatusTeapot)
		h := r.Header.Get
		fmt.Fprintln(w, r.Method, r.RequestURI, h("x-code"), h("x-format"), h("x-original-uri"), h("x-namespace"), h("x-service-name"))
	})
	g.ingress("pages/ odd", "custom-http-errors=500,503", "default-backend=pages")
	g.ingress("empty/ none", "default-backend=pages")
	g.ingress("broken/ odd", "custom-http-errors=500", "default-backend=none")
	g.add("ConfigMap", "headers", "data", object{"X-Price": "$5"})
	g.ingress("root/ web", "app-root=/app", "server-alias=alias.test", "from-to-www-redirect=true", "upstream-vhost=inner")
	g.ingress("moved/ web", "permanent-redirect=https://new.test$request_uri")
	g.ingress("cors/ web", "enable-cors=true", "cors-allow-origin=https://a.test")
	g.ingress("small/ web", "proxy-body-size=4")
	g.ingress("rate/ web", "limit-rpm=1", "limit-burst-multiplier=1", "limit-allowlist=127.0.0.2")
	g.ingress("sticky/ pair", "affinity=cookie", "session-cookie-name=route")
	g.ingress("hash/ pair", "upstream-hash-by=$http_x_user")
	g.ingress("slow/ odd", "proxy-read-timeout=1", "proxy-send-timeout=1")
	g.ingress("retry/ odd", "proxy-next-upstream=error http_502")
	g.ingress("edit/ odd", "proxy-redirect-from=http://inner:8080/", "proxy-redirect-to=https://$host/", "proxy-cookie-path=/inner/ /",
		"custom-headers=shop/headers", "custom-http-errors=404,500")
	g.run(t)

	location, allowed, edited := list("location"), list("access-control-allow-origin"), list("location", "set-cookie", "x-price")
	g.expect(t,
		exchange{request: "root/", shown: location, want: "302 [http://root.test/app]"},
		exchange{request: "alias/a", shown: list("saw-request", "saw-x-forwarded-host"), want: "200 web [GET inner/a] [alias.test]"},
		exchange{request: "www.root/a", shown: location, want: "308 [http://root.test/a]"},
		exchange{request: "moved/a?b", shown: location, want: "301 [https://new.test/a?b]"},
		exchange{request: "cors/", headers: list("origin: https://a.test"), shown: allowed, want: "200 web [https://a.test]"},
		exchange{request: "cors/", headers: list("origin: https://b.test"), shown: allowed, want: "200 web []"},
		exchange{request: "POST small/", body: "1234", want: "200 web"},
		exchange{request: "POST small/", body: "12345", want: "413"},
		exchange{request: "rate/", want: "200 web"},
		exchange{request: "rate/", want: "503"},
		exchange{request: "slow/hang", want: "504"},
		exchange{request: "edit/login", shown: edited, want: "302 [https://edit.test/home] [id=1; Path=/] [$5]"},
		exchange{request: "edit/crash", shown: list("body"), want: "500 The request has failed."},
		exchange{
			request: "POST pages/crash?a", headers: list("accept: text/html"), shown: list("body", "content-type"),
			want: byEngine(t, "500 The request has failed. [text/plain]", "418 GET / 500 text/html /crash?a shop odd [text/html]"),
		},
		exchange{request: "pages/", want: "200 "},
		exchange{request: "empty/", want: byEngine(t, "503", "418")},
		exchange{request: "broken/crash", shown: list("body"), want: "500 The request has failed."},
	)
	repeat := func(x exchange) func() string { return func() string { return g.send(x) } }
	yields(t, repeat(exchange{request: "rate/", from: "127.0.0.2"}), "200 web")
	yields(t, repeat(exchange{request: "sticky/"}), "200 one", "200 two")
	for range 2 {
		if got := g.send(exchange{request: "retry/flaky"}); got != "200 " {
			t.Errorf("a request that fails once has the result %q", got)
		}
	}
	first, cookie, _ := strings.Cut(g.send(exchange{request: "sticky/", shown: list("set-cookie")}), " [")
	cookie, _, _ = strings.Cut(cookie, ";")
	yields(t, repeat(exchange{request: "sticky/", headers: list("cookie: " + cookie)}), first)
	hashed := exchange{request: "hash/", headers: list("x-user: ann")}
	yields(t, repeat(hashed), g.send(hashed))
}
