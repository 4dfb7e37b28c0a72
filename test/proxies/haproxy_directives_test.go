package proxies

import (
	"encoding/base64"
	"testing"
)

const haproxyDirectives = `
defaults
  mode http
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  errorfile 503 @DIR@/sorry.http

frontend web
  bind 127.0.0.1:@P1@
  bind 127.0.0.1:@P2@ ssl crt @DIR@/both.pem
  monitor-uri /up
  tcp-request connection reject if { src 127.0.0.3 }
  acl office src -f @DIR@/office.lst
  http-request set-var(txn.host) req.hdr(host),lower,field(1,:)
  http-request set-header X-Forwarded-Proto https if { ssl_fc }
  http-request redirect scheme https code 308 if !{ ssl_fc } { path_beg /secure } !{ path_end .txt }
  http-request deny if { path_beg /admin } !office
  http-request deny deny_status 400 if { url_param(debug) -m found }
  http-request deny if { hdr_sub(user-agent) -i badbot }
  use_backend headers if { var(txn.host) -m str headers.test }
  use_backend paths if { hdr_end(host) -i .paths.test }
  use_backend two if { path_beg -i /static } { path_end .css .js }
  use_backend two if { cook(beta) yes } || { hdr(x-group) blue } || { url_param(v) 2 } || { url_sub next=1 }
  use_backend cut if { path /empty }
  use_backend dead if { path /dead }
  use_backend limited if { path /limited }
  use_backend secure if { path /tls }
  use_backend socket if { path /socket }
  default_backend one

backend one
  server a localhost:@B1@
backend two
  server a 127.0.0.1:@B2@
backend cut
  http-request replace-path ^/empty(.*) \1
  server a 127.0.0.1:@B1@
backend dead
  retries 0
  server a 127.0.0.1:@DEAD@
backend secure
  server a 127.0.0.1:@B2@ ssl verify none send-proxy-v2
backend socket
  server a unix@@SOCKET@
backend limited
  stick-table type ip size 1k expire 1h store http_req_rate(1h)
  http-request track-sc0 src
  http-request deny deny_status 429 if { sc_http_req_rate(0) gt 2 }
  server a 127.0.0.1:@B1@
backend headers
  http-request set-header X-Real-IP %[src]
  http-request set-header X-Forwarded-Host %[req.hdr(host)]
  http-request set-header X-TLS %[ssl_fc]
  http-request del-header X-Admin
  http-request set-header X-Price "5\$ 100%%" if METH_POST
  http-request set-header Host internal:81
  http-response del-header X-Powered-By
  http-response replace-header Location ^http://internal/(.*) /\1
  server a 127.0.0.1:@B1@
backend paths
  http-request set-path %[path,regsub(^/v1/,/)] if { path_beg /v1/ }
  http-request replace-path ^/app(/)?(.*) /\2
  http-request set-path %[path,regsub(^/cut,)]
  http-request set-path /base%[path] if { path_end .png }
  http-request set-query fixed=1 if { path /query }
  http-request deny if { path_beg /private }
  server a 127.0.0.1:@B1@

frontend names
  mode tcp
  bind 127.0.0.1:@P3@
  tcp-request inspect-delay 5s
  tcp-request content reject if { src 127.0.0.2 }
  tcp-request content accept if { req.ssl_hello_type 1 }
  use_backend raw-two if { req.ssl_sni -i b.test } || { req.ssl_sni -m end .c.test }
  default_backend raw-one
backend raw-one
  mode tcp
  server a 127.0.0.1:@B1@
backend raw-two
  mode tcp
  server a 127.0.0.1:@B2@

listen proxied
  bind 127.0.0.1:@P4@ accept-proxy
  http-request del-header X-Forwarded-For
  option forwardfor
  server a 127.0.0.1:@B1@
`

func TestHAProxy_Directives(t *testing.T) { onEachEngine(t, testHAProxyDirectives) }

func testHAProxyDirectives(t *testing.T, e engine) {
	p := e.start(t, "haproxy", scenario{config: haproxyDirectives, files: map[string]string{
		"office.lst": "# the office\r\n127.0.0.2\r\n",
		"sorry.http": "HTTP/1.0 503 Unavailable\r\nContent-Type: text/plain\r\nContent-Length: 5\r\n\r\nsorry",
	}})
	p.eventually(request{want: at("B1")})
	p.cases("Access",
		request{from: "127.0.0.3", want: refused("closed")},
		request{path: "/admin", want: refused("403")},
		request{path: "/admin", from: "127.0.0.2", want: at("B1")},
		request{path: "/?a=1&debug=1", want: refused("400")},
		request{headers: []string{"User-Agent: a BadBot/1"}, want: refused("403")},
		request{path: "/up", want: refused("200"), differs: []difference{{"response.cache-control", "no-cache", "", "no Cache-Control"}}})
	p.cases("TLS",
		request{path: "/secure?a", want: movedTo("308", "https://a.test/secure?a")},
		request{path: "/secure/a.txt", want: at("B1")},
		request{path: "/secure", port: "@P2@", tls: true, want: observation{"backend": "B1", "request.x-forwarded-proto": "https"}},
		request{path: "/tls", want: observation{"tls": "true", "proxy-protocol": "v2 127.0.0.1"}})
	p.cases("Conditions",
		request{path: "/Static/a.css", want: at("B2")},
		request{path: "/static/a.png", want: at("B1")},
		request{headers: []string{"Cookie: a=1; beta=yes"}, want: at("B2")},
		request{headers: []string{"Cookie: notbeta=yes"}, want: at("B1")},
		request{headers: []string{"X-Group: red, blue"}, want: at("B2")},
		request{path: "/?v=2", want: at("B2")},
		request{path: "/?v=22", want: at("B1")},
		request{path: "/?next=1", want: at("B2")},
		request{path: "/socket", want: at("SOCKET")})
	p.cases("Headers",
		request{host: "headers.test:82", headers: []string{"X-Real-IP: 192.0.2.1", "X-Admin: 1"}, want: observation{
			"host": "internal:81", "request.x-real-ip": "127.0.0.1", "request.x-forwarded-host": "headers.test:82", "request.x-tls": "0", "request.x-admin": "",
		}},
		request{host: "headers.test", method: "POST", port: "@P2@", tls: true, want: observation{"request.x-price": "5$ 100%", "request.x-tls": "1"}},
		request{
			host: "headers.test", headers: []string{"Echo-Header: Location: http://internal/a", "Echo-Header: X-Powered-By: PHP"},
			want: observation{"response.location": "/a", "response.x-powered-by": ""},
		})
	for path, want := range map[string]observation{
		"/v1/a?b": reaches("B1", "/a?b"), "/app": reaches("B1", "/"), "/v1/app/a": reaches("B1", "/a"), "/app/a.png": reaches("B1", "/base/a.png"),
		"/app/query?a": reaches("B1", "/query?fixed=1"), "/v1/app/private": refused("403"), "/other": reaches("B1", "/other"),
		"/cut/a": reaches("B1", "/a"),
	} {
		p.cases("Rewrites", request{host: "a.paths.test", path: path, want: want})
	}
	p.cases("EmptyPath", request{path: "/empty", differs: []difference{{"status", "400", "200", "nothing is left of the path"}}})
	p.cases("ErrorFile", request{path: "/dead", want: observation{"status": "503", "body": "sorry"}})
	t.Run("RateLimit", func(t *testing.T) {
		for _, want := range []string{"200", "200", "429"} { // the values of the x-ratelimit headers depend on the time
			for _, s := range []*side{p.old, p.gateway} {
				if got := s.observe(t.Context(), request{path: "/limited"})["status"]; got != want {
					t.Errorf("status %s, want %s", got, want)
				}
			}
		}
		if !p.states("x-ratelimit") {
			t.Error("the report does not mention the additional headers")
		}
	})
	p.cases("ServerNames",
		request{port: "@P3@", tls: true, host: "b.test", want: at("B2")},
		request{port: "@P3@", tls: true, host: "a.c.test", want: at("B2")},
		request{port: "@P3@", tls: true, host: "c.test", want: at("B1")},
		request{port: "@P3@", tls: true, from: "127.0.0.2", want: refused("closed")})
	p.cases("ProxyProtocol", request{
		port: "@P4@", prefix: "PROXY TCP4 192.0.2.7 127.0.0.1 1234 80\r\n", headers: []string{"X-Forwarded-For: 192.0.2.1"},
		want: observation{"request.x-forwarded-for": "192.0.2.7"},
	})
}

func TestHAProxy_Passwords(t *testing.T) { onEachEngine(t, testHAProxyPasswords) }

func testHAProxyPasswords(t *testing.T, e engine) {
	p := e.start(t, "haproxy", scenario{config: `
userlist staff
  user ann insecure-password sesame
listen web
  mode http
  bind 127.0.0.1:@P1@
  http-request allow if { src 127.0.0.2 }
  http-request auth realm Staff if { path_beg /admin } !{ http_auth(staff) }
  server a 127.0.0.1:@B1@
`})
	p.startAuth()
	as := func(user string) []string {
		return []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user))}
	}
	p.eventually(request{path: "/admin", headers: as("ann:sesame"), want: at("B1")})
	p.eventually(request{path: "/admin", headers: as("ann:wrong"), want: refused("401")})
	p.eventually(request{path: "/admin", want: refused("401")})
	p.compare(request{path: "/a//b", want: reaches("B1", "/a//b")}, request{path: "/admin", from: "127.0.0.2", want: at("B1")})
}
