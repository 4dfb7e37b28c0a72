package proxies

import (
	"encoding/base64"
	"strings"
	"testing"

	"supercluster/test/testutil/wait"
)

const haproxyStatistics = `
global
  log stdout format raw local0
defaults
  mode http
  log global
  log-format "seen %HM %HP %ST %[capture.req.method]"
  default-server check inter 100ms fall 1 rise 1
listen stats
  bind 127.0.0.1:@P2@
  http-request use-service prometheus-exporter if { path /prom } { src 127.0.0.2 }
  stats uri /stats
  stats http-request deny if { src 127.0.0.3 }
  stats http-request allow if { src 127.0.0.4 }
  stats http-request auth unless { http_auth(admins) }
userlist admins
  user admin insecure-password hunter2
frontend web
  bind 127.0.0.1:@P1@
  monitor-uri /up
  monitor fail if { nbsrv(one) lt 1 } { nbsrv(two) eq 0 }
  use_backend certbot if { path_beg /.well-known/acme-challenge/ }
  use_backend two if { path /two }
  default_backend one
frontend strict
  bind 127.0.0.1:@P3@
  monitor-uri /up
  acl enough nbsrv(one) ge 2
  monitor fail unless enough
backend one
  stats enable
  stats scope .
  stats auth other:secret
  server a 127.0.0.1:@B1@
  server b 127.0.0.1:@B2@/ignored
backend two
  server a 127.0.0.1:@B3@
backend certbot
  server a 127.0.0.1:@B4@ no-check
`

func TestHAProxy_Statistics(t *testing.T) {
	t.Parallel()
	p := builtin.start(t, "haproxy", scenario{config: haproxyStatistics})
	both := func(r request, key, want string) {
		t.Helper()
		for name, s := range map[string]*side{"HAProxy": p.old, "the gateway": p.gateway} {
			wait.For(t, patience, name+" to respond to "+r.String()+" with the "+key+" "+want, func() bool {
				return strings.Contains(s.observe(t.Context(), r)[key], want)
			})
		}
	}
	login := func(user string) []string {
		return []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user))}
	}
	admin := login("admin:hunter2")
	both(request{port: "@P2@", path: "/stats", headers: admin}, "response.content-type", "text/html")
	both(request{port: "@P2@", path: "/stats", headers: admin}, "body", "certbot")
	both(request{port: "@P2@", path: "/stats"}, "status", "401")
	both(request{port: "@P2@", path: "/stats", headers: login("admin:wrong")}, "status", "401")
	both(request{port: "@P2@", path: "/stats", headers: login("other:secret")}, "status", "40")
	both(request{port: "@P2@", path: "/stats", headers: admin, from: "127.0.0.3"}, "status", "403")
	both(request{port: "@P2@", path: "/stats", from: "127.0.0.4"}, "status", "200")
	both(request{port: "@P2@", path: "/prom", from: "127.0.0.2"}, "body", "# HELP")
	for _, path := range []string{"/prom", "/metrics", "/status", "/debug/pprof/", "/ready/services"} {
		both(request{port: "@P2@", path: path, headers: admin}, "status", "503")
	}
	both(request{path: "/haproxy?stats"}, "status", "401")
	for _, s := range []*side{p.old, p.gateway} {
		seen := s.observe(t.Context(), request{path: "/haproxy?stats&services=certbot", headers: login("other:secret")})
		if body := seen["body"]; seen["status"] != "200" || !strings.Contains(body, ">one") || strings.Contains(body, "certbot") {
			t.Errorf("want a page with only the backend in the scope, got %v", seen)
		}
	}
	both(request{path: "/haproxy"}, "backend", "B")
	both(request{path: "/.well-known/acme-challenge/a"}, "backend", "B4")
	for _, s := range []*side{p.old, p.gateway} {
		wait.For(t, patience, "the access log", func() bool { return strings.Contains(s.process.Output(), "seen GET /haproxy 200 GET") })
	}

	monitors := func(lenient, strict string) {
		t.Helper()
		both(request{port: "@P3@", path: "/up", method: "OPTIONS"}, "status", strict)
		both(request{path: "/up"}, "status", lenient)
	}
	monitors("200", "200")
	p.backends["B1"].stop()
	monitors("200", "503")
	p.backends["B2"].stop()
	both(request{}, "status", "503")
	monitors("200", "503")
	p.backends["B3"].stop()
	monitors("503", "503")
}

const haproxyConditions = `
listen web
  mode http
  bind 127.0.0.1:@P1@
  http-request deny if { req.hdr(x-short) -m len le 4 } || { req.fhdr(x-long) -m len gt 5 } || { path_len 30:31 }
  http-request return status 202 if { path_reg ^/[a-z]*x[a-z]*/ } { path_reg [0-9]b.*c } { path_beg /a }
  http-request set-header x-login %[str(a:b),base64]
  acl script path_end .js
  http-response set-header x-script yes if script || { hdr(x-a) -m found }
  http-response set-header x-other yes unless script
  server a 127.0.0.1:@B1@
`

func TestHAProxy_Conditions(t *testing.T) {
	onEachEngine(t, func(t *testing.T, e engine) {
		p := e.start(t, "haproxy", scenario{config: haproxyConditions})
		p.eventually(request{path: "/a.js", headers: []string{"X-A: b"}, want: observation{
			"response.x-script": "",
			"response.x-other":  "yes", "request.x-login": "YTpi",
		}})
		for header, status := range map[string]string{
			"X-Short: abcd": "403", "X-Short: abcde": "200", "X-Short: abcde,  abcd , abcde": "403",
			"X-Short: abcde,  abcde": "200", "X-Short: a": "403",
			"X-Long: a,cde": "200", "X-Long: a,cdef": "403",
		} {
			p.compare(request{headers: []string{header}, want: observation{"status": status}})
		}
		for path, status := range map[string]string{
			"/ax/1bc": "202", "/ax/1bc?d": "202", "/ax/1b?c": "200", "/ax/?1bc": "200", "/ay/1bc": "200", "/bx/1bc": "200",
			"/" + strings.Repeat("a", 28): "200", "/" + strings.Repeat("a", 29): "403",
		} {
			p.compare(request{path: path, want: observation{"status": status}})
		}
	})
}
