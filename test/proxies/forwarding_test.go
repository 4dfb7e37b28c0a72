package proxies

import (
	"slices"
	"strings"
	"testing"
)

const nginxPaths = `
proxy_cache_path @DIR@/cache keys_zone=pages:1m;
server {
    listen 127.0.0.1:@P1@;
    root @DIR@/www;
    proxy_set_header X-Uri $request_uri;
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /api/v1/ { proxy_pass http://127.0.0.1:@B2@; }
    location /same/ { proxy_pass http://127.0.0.1:@B2@/same/; }
    location /staff/only { allow 127.0.0.2; deny all; proxy_pass http://127.0.0.1:@B2@; }
    location /cached/ { proxy_cache pages; proxy_cache_valid 1h; proxy_pass http://127.0.0.1:@B1@; }
    location /files/ { try_files $uri @app; }
    location @app { proxy_pass http://127.0.0.1:@B2@; }
    location /moved/ { return 301 https://b.test$request_uri; }
    location ~ ^/one/[^/]+$ { proxy_pass http://127.0.0.1:@B2@; }
    location ~ ^/guess/.+ { proxy_pass http://127.0.0.1:@B2@; }
    location = /guess/ { allow 127.0.0.2; deny all; proxy_pass http://127.0.0.1:@B2@; }
    location ~ ^/wrong/.+ { proxy_pass http://127.0.0.1:@B2@; }
    location /wrong/ { allow 127.0.0.2; deny all; proxy_pass http://127.0.0.1:@B2@; }
    location ~ ^/wiki/[^:]+$ { proxy_pass http://127.0.0.1:@B2@; }
    location /wiki/ { return 403; }
    location ~ "^/n/[^/]{1,8}$" { proxy_pass http://127.0.0.1:@B2@; }
    location ~ ^/dot/a.b$ { return 403; }
    location ~ ^/word/\S+$ { return 403; }
}`

func TestNginx_Paths(t *testing.T) { onEachEngine(t, testNginxPaths) }

func testNginxPaths(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: nginxPaths, files: map[string]string{"www/files/a/b.gif": "file"}})
	for backend, paths := range map[string][]string{
		"B1": {"/a//b%2Fc?d=//", "//", "/a%5Cb", "/a?b=%2F", "/one/a%2Fb", "/n/123456789", "/word/a%20b"},
		"B2": {"/api/v1/group%2Fproject", "//api///v1%2fx", "/one//a", "/files//none", "/wiki/a%20b", "/n/caf%C3%A9"},
	} {
		for _, path := range paths {
			p.compare(request{path: path, want: reaches(backend, path)})
		}
	}
	for _, path := range []string{
		"//staff/only", "/staff%2Fonly", "/x/..%2Fstaff/only", "/x%2f%2e%2e%2fstaff/only", "/api/v1/..%2F..%2Fstaff/only", "/guess//", "/wiki/Special%3AExport", "/wiki/a%3ab", "/dot/a%3Ab", "/word/a%3Ab",
	} {
		p.compare(request{path: path, want: refused("403")})
	}
	p.compare(
		request{path: "/staff//only", from: "127.0.0.2", want: reaches("B2", "/staff//only")},
		request{method: "POST", path: "//api/v1/x", body: "abc", want: observation{"backend": "B2", "size": "3"}},
		request{path: "/same/a//b%2Fc", want: reaches("B2", "/same/a/b/c")},
		request{path: "/files//a%2Fb.gif", want: observation{"body": "file"}},
		request{path: "/moved/a%2Fb?c", want: movedTo("301", "https://b.test/moved/a%2Fb?c")},
		request{path: "/cached/a%2Fb", headers: []string{"Echo-Body: one"}, want: observation{"body": "one"}},
		request{path: "/cached/a/b", headers: []string{"Echo-Body: two"}, want: observation{"body": "two"}},
		request{path: "/x/..%2Fapi/v1/", want: observation{"backend": "B2"}, differs: []difference{
			{"uri", "/x/..%2Fapi/v1/", "/api/v1/", "forwarded in its normalized form"},
			{"request.x-uri", "/x/..%2Fapi/v1/", "/api/v1/", "forwarded in its normalized form"},
		}},
		request{path: "/word/%zz", want: refused("400")},
		byEngine(e,
			request{path: "/wrong//", want: observation{"backend": ""}, differs: []difference{{"status", "403", "307", "redirected to its normalized form"}}},
			request{path: "/wrong//", want: refused("403")}),
	)
}

const nginxForwarding = `
upstream standby { server 127.0.0.1:@B2@; server 127.0.0.1:@B1@ backup; }
upstream pair { server 127.0.0.1:@B2@; server 127.0.0.1:@B1@; }
upstream half { server 127.0.0.1:@DEAD@ max_fails=0; server 127.0.0.1:@B1@; }
server {
    listen 127.0.0.1:@P1@;
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /kept { if ($request_method = DELETE) { return 403; } proxy_pass http://127.0.0.1:@B1@; }
    location /role { set $args $args&role=guest; proxy_pass http://127.0.0.1:@B1@; }
    location /away { return 302 http://b.test/?$args&role=guest; }
    location /tag/ { rewrite ^/tag/(.*)$ /search?q=$1 break; proxy_pass http://127.0.0.1:@B1@; }
    location /origin {
        proxy_set_header Origin https://in.example;
        proxy_set_header Cookie "";
        add_header Access-Control-Allow-Origin $http_origin;
        add_header X-Theme $cookie_theme;
        proxy_pass http://127.0.0.1:@B1@;
    }
    location /standby { proxy_read_timeout 2s; proxy_pass http://standby; }
    location /pair { proxy_read_timeout 2s; proxy_pass http://pair; }
    location /upload { client_max_body_size 20m; proxy_pass http://half; }
}`

var chunked = []string{"Transfer-Encoding: chunked"}

// ordinaryTraffic compares what both importers must get right for a plain route to B1.
func (p *pair) ordinaryTraffic() {
	p.cases("clients do not share a login",
		request{headers: []string{"Echo-Login: ann"}, want: observation{"user": "ann"}},
		request{want: observation{"backend": "B1", "user": ""}})
	p.cases("a custom method", request{method: "LIST", want: observation{"backend": "B1", "method": "LIST"}})
	// It would pass a rule that denies DELETE.
	if got := p.gateway.observe(p.Context(), request{path: "/kept", method: "delete"}); got["status"] != "400" {
		p.Errorf("a method in lower case: %v", got)
	}
	p.cases("204 with a length", byEngine(p.engine,
		request{headers: []string{"Echo-Raw: Content-Length: 2"}, differs: []difference{{"status", "204", "502", "status 204"}}},
		request{headers: []string{"Echo-Raw: Content-Length: 2"}, want: observation{"status": "204"}}))
	p.cases("an appended parameter", request{path: "/role?role=admin", want: reaches("B1", "/role?role=admin&role=guest")})
	p.cases("the original header", request{
		path: "/origin", headers: []string{"Origin: https://out.example", "Cookie: theme=dark"},
		want: observation{"request.origin": "https://in.example", "response.access-control-allow-origin": "https://out.example"},
	})
	p.cases("a hung server", slices.Repeat([]request{{path: "/pair", headers: []string{"Echo-Hang: B2"}, want: at("B1")}}, 2)...)
}

func TestNginx_Forwarding(t *testing.T) { onEachEngine(t, testNginxForwarding) }

func testNginxForwarding(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: nginxForwarding})
	p.ordinaryTraffic()
	p.cases("the hung server is ejected", slices.Repeat([]request{{method: "POST", path: "/pair", headers: []string{"Echo-Hang: B2"}, want: at("B1")}}, 2)...)
	p.cases("a backup", slices.Repeat([]request{{path: "/standby", headers: []string{"Echo-Hang: B2"}, want: at("B1")}}, 10)...)
	p.cases("an absent original header", request{path: "/origin", want: observation{"response.access-control-allow-origin": ""}})
	p.cases("a redirect with a parameter", request{path: "/away?role=admin", want: movedTo("302", "http://b.test/?role=admin&role=guest")})
	p.cases("a capture in the query", request{path: "/tag/c++", want: reaches("B1", "/search?q=c%2B%2B")})
	p.cases("a chunked body", request{method: "POST", headers: chunked, body: "a\r\n0123456789\r\n0\r\n\r\n", want: observation{"request.content-length": "10"}})
	large := strings.Repeat("x", 3<<20)
	p.cases("large uploads", slices.Repeat([]request{
		{method: "POST", path: "/upload", body: large, want: observation{"size": "3145728"}},
		{method: "POST", path: "/upload", headers: chunked, body: "300000\r\n" + large + "\r\n0\r\n\r\n", want: observation{"size": "3145728"}},
	}, 3)...)
}

func TestNginx_AuthRequestHeaders(t *testing.T) { onEachEngine(t, testNginxAuthRequestHeaders) }

func testNginxAuthRequestHeaders(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: `
server {
    listen 127.0.0.1:@P1@;
    location / { auth_request /auth; proxy_pass http://127.0.0.1:@B1@; }
    location = /auth {
        proxy_pass_request_body off;
        proxy_set_header Content-Length "";
        proxy_set_header X-Admin "";
        proxy_pass http://127.0.0.1:@P2@;
    }
    location /empty { proxy_pass_request_body off; proxy_set_header Content-Length ""; proxy_pass http://127.0.0.1:@B1@; }
}
server {
    listen 127.0.0.1:@P2@;
    if ($http_x_admin) { return 204; }
    if ($http_x_api_key = secret) { return 204; }
    return 401;
}`})
	p.compare(
		request{method: "POST", headers: []string{"X-Api-Key: secret"}, body: "abc", want: observation{"backend": "B1", "size": "3"}},
		request{headers: []string{"X-Api-Key: wrong"}, want: refused("401")},
		request{headers: []string{"X-Admin: 1"}, want: refused("401")},
		request{path: "/empty", want: observation{"size": "0"}},
		request{method: "POST", path: "/empty", body: "abc", want: observation{"size": "0"}},
		request{method: "POST", path: "/empty", headers: chunked, body: "3\r\nabc\r\n0\r\n\r\n", want: observation{"size": "0"}},
	)
}

func TestHAProxy_Forwarding(t *testing.T) { onEachEngine(t, testHAProxyForwarding) }

func testHAProxyForwarding(t *testing.T, e engine) {
	p := e.start(t, "haproxy", scenario{config: `
defaults
    mode http
    timeout connect 5s
    timeout client 30s
    timeout server 30s
frontend web
    bind 127.0.0.1:@P1@
    http-request deny if { path_sub | }
    http-request deny if { path_reg [<>] }
    http-request deny if { url_sub ^ }
    http-request deny if { path /kept } { method DELETE }
    use_backend role if { path /role }
    use_backend origin if { path /origin }
    use_backend pair if { path /pair }
    default_backend app
backend app
    http-reuse never
    server a 127.0.0.1:@B1@
backend role
    http-request set-query %[query]&role=guest
    server a 127.0.0.1:@B1@
backend origin
    http-request set-var(txn.origin) req.hdr(origin)
    http-request set-header Origin https://in.example
    http-response set-header Access-Control-Allow-Origin %[var(txn.origin)]
    server a 127.0.0.1:@B1@
backend pair
    timeout server 2s
    retry-on response-timeout
    option redispatch 1
    server b 127.0.0.1:@B2@
    server a 127.0.0.1:@B1@
`})
	p.ordinaryTraffic()
	for _, path := range []string{"/a|b", "/a<b", "/a^b", "/a?b=^"} {
		p.compare(request{path: path, want: refused("403")})
	}
}
