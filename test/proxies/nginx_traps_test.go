package proxies

import (
	"slices"
	"strings"
	"testing"
)

// cases compares some requests in a subtest, so that several cases can share the proxies.
func (p *pair) cases(name string, requests ...request) {
	p.Run(name, func(t *testing.T) {
		sub := *p
		sub.T = t
		sub.compare(requests...)
	})
}

func reaches(backend, uri string) observation { return observation{"backend": backend, "uri": uri} }
func refused(status string) observation       { return observation{"status": status, "backend": ""} }

func movedTo(status, location string) observation {
	return observation{"status": status, "response.location": location}
}

const nginxTraps = `
limit_req_zone $binary_remote_addr zone=burst:1m rate=1r/m;
limit_req_zone $binary_remote_addr zone=shared:1m rate=1r/m;
limit_req_zone $binary_remote_addr zone=apart:1m rate=1r/m;
upstream internal { server 127.0.0.1:@B2@; }
upstream limited { server 127.0.0.1:@B2@; }

server { listen 127.0.0.1:@P1@; server_name first.test; location / { proxy_pass http://127.0.0.1:@B1@/first/; } }
server { listen 127.0.0.1:@P1@; server_name _; location / { proxy_pass http://127.0.0.1:@B1@/underscore/; } }
server { listen 127.0.0.1:@P1@; server_name *.wide.test; location / { proxy_pass http://127.0.0.1:@B1@/wide/; } }
server { listen 127.0.0.1:@P1@; server_name narrow.wide.test; location /only { proxy_pass http://127.0.0.1:@B1@; } }
server { listen 127.0.0.1:@P1@; server_name ~^v\d+\.; location / { proxy_pass http://127.0.0.1:@B1@/regex/; } }
server { listen 127.0.0.1:@P1@; server_name v1.*; location / { proxy_pass http://127.0.0.1:@B1@/trailing/; } }
server { listen 127.0.0.1:@P2@; server_name second.test; location / { proxy_pass http://127.0.0.1:@B2@/second/; } }
server { listen 127.0.0.1:@P2@ default_server; server_name other.test; location / { proxy_pass http://127.0.0.1:@B2@/default/; } }

server {
    listen 127.0.0.1:@P1@;
    server_name order.test;
    location / { return 200 root; }
    location /api { return 200 api; }
    location = /api/exact.png { return 200 exact; }
    location ^~ /static/ { return 200 static; }
    location /static/open/ { return 200 open; }
    location ~ \.png$ { return 200 png; }
    location ~* /images/.*\.(png|svg)$ { return 200 images; }
}

server {
    listen 127.0.0.1:@P1@;
    server_name a.test;
    proxy_set_header X-Outer server;
    add_header X-Outer server;
    add_header X-Always server always;
    error_page 404 502 /error.html;
    location = /error.html { root @DIR@/www; }

    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /api { proxy_pass http://127.0.0.1:@B2@/; }
    location /both/ { proxy_pass http://127.0.0.1:@B2@/v2/; }
    location /broken/ { rewrite ^/broken/(.*) /new/$1 break; proxy_pass http://127.0.0.1:@B2@/ignored/; }
    location /variable/ { set $up http://127.0.0.1:@B2@/fixed; proxy_pass $up; }
    location /dir/ { proxy_pass http://127.0.0.1:@B2@; }
    location /adm { deny all; }
    location /@private { deny all; }
    location ~ ^/metrics$ { deny all; }
    location ~ \.env$ { deny all; }
    location /tested/ { if ($uri ~ \.bak$) { return 403; } proxy_pass http://127.0.0.1:@B1@; }
    location /inner { proxy_set_header X-Inner location; add_header X-Inner location; proxy_pass http://127.0.0.1:@B1@; }
    location /named/ { proxy_pass http://internal/app/; }
    location /host { proxy_set_header Host $host; proxy_pass http://internal; }
    location = /return { return 301 /x; }
    location = /permanent { rewrite ^ /x?own=1 permanent; }
    location = /dropped { rewrite ^ /x? redirect; }
    location /last/ { rewrite ^/last/(.*)$ /both/$1?own=1 last; }
    location /first { deny all; return 200 returned; }
    location /lax { allow 127.0.0.2; proxy_pass http://127.0.0.1:@B1@; }
    location /strict { allow 127.0.0.2; deny all; proxy_pass http://127.0.0.1:@B1@; }
    location /tls { proxy_pass https://127.0.0.1:@B2@; }
    location /dead { error_page 404 /error.html; proxy_pass http://127.0.0.1:@DEAD@; }
    location /down { proxy_pass http://127.0.0.1:@DEAD@; }
    location /intercepted { proxy_intercept_errors on; proxy_pass http://127.0.0.1:@B1@; }
    location /gone { return 404; }
}

server {
    listen 127.0.0.1:@P1@;
    server_name limits.test;
    location /burst { limit_req zone=burst burst=2 nodelay; proxy_pass http://127.0.0.1:@B1@; }
    location /one { limit_req zone=shared; proxy_pass http://limited; }
    location /two { limit_req zone=shared; proxy_pass http://limited; }
    location /left { limit_req zone=apart; proxy_pass http://127.0.0.1:@B1@; }
    location /right { limit_req zone=apart; proxy_pass http://127.0.0.1:@B2@; }
}`

func TestNginx_Traps(t *testing.T) { onEachEngine(t, testNginxTraps) }

func testNginxTraps(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: nginxTraps, files: map[string]string{"www/error.html": "our page"}})
	nginxRoutingTraps(p)
	nginxHeaderTraps(p)
	nginxRefusalTraps(p)
}

func nginxRoutingTraps(p *pair) {
	p.cases("01_ThePortChoosesFirstThenTheName",
		request{host: "unknown.test", want: reaches("B1", "/first/")},
		request{host: "_", want: reaches("B1", "/underscore/")},
		request{host: "second.test", want: reaches("B1", "/first/")},
		request{host: "second.test", port: "@P2@", want: reaches("B2", "/second/")},
		request{host: "first.test", port: "@P2@", want: reaches("B2", "/default/")},
		request{host: "x.y.wide.test", want: reaches("B1", "/wide/")},
		request{host: "narrow.wide.test", path: "/other", want: refused("404")},
		request{host: "v2.example", want: reaches("B1", "/regex/")},
		request{host: "V1.example:80", want: reaches("B1", "/trailing/")},
		request{host: "v1.wide.test", want: reaches("B1", "/wide/")},
	)
	var order []request
	for path, body := range map[string]string{
		"/api/exact.png": "exact", "/api/x.png": "png", "/apix": "api", "/static/x.png": "static", "/static/open/x.png": "png", "/static/open/x": "open",
		"/images/x.png": "png", "/x/IMAGES/x.SVG": "images", "/x.pngx": "root",
	} {
		order = append(order, request{host: "order.test", path: path, want: observation{"body": body}})
	}
	p.cases("02_OrderOfLocations", order...)
	p.cases("03_APathInProxyPassReplacesThePrefixAsText",
		request{path: "/api/x?q=1", want: reaches("B2", "//x?q=1")},
		request{path: "/apix", want: reaches("B2", "/x")},
		request{path: "/both/x?q=1", want: reaches("B2", "/v2/x?q=1")},
		request{path: "/broken/x?q=1", want: reaches("B2", "/new/x?q=1")},
		request{path: "/variable/x?q=1", want: reaches("B2", "/fixed")},
	)
	p.cases("04_AProxiedDirectoryRedirectsToItsSlash",
		request{path: "/dir?q=1", want: movedTo("301", "http://a.test:@P1@/dir/?q=1")},
		request{path: "/dir", want: movedTo("301", "http://a.test:@P1@/dir/")},
		request{path: "/dirx", want: reaches("B1", "/dirx")},
	)
	p.cases("05_LocationsSeeTheDecodedPath",
		request{path: "//adm", want: refused("403")},
		request{path: "/x/..%2Fadm", want: refused("403")},
		request{path: "/%61dm", want: refused("403")},
		request{path: "/%40private", want: refused("403")},
		request{path: "/metrics%0a", want: refused("403")},
		request{path: "/a.env%0A", want: refused("403")},
		request{path: "/tested/a.bak%0a", want: refused("403")},
		request{path: "/metrics%0a%0a", want: observation{"backend": "B1"}},
		request{path: "/both/a//b", want: reaches("B2", "/v2/a/b")},
		request{path: "/a//b%2Fc", want: observation{"uri": "/a//b%2Fc"}},
	)
	p.cases("08_ReturnDropsTheQueryAndRewriteKeepsIt",
		request{path: "/return?q=1", want: movedTo("301", "http://a.test:@P1@/x")},
		request{path: "/permanent?q=1", want: movedTo("301", "http://a.test:@P1@/x?own=1&q=1")},
		request{path: "/permanent", want: movedTo("301", "http://a.test:@P1@/x?own=1")},
		request{path: "/dropped?q=1", want: movedTo("302", "http://a.test:@P1@/x")},
		request{path: "/last/x?q=1", want: reaches("B2", "/v2/x?own=1&q=1")},
	)
}

func nginxHeaderTraps(p *pair) {
	p.cases("06_AHeaderInABlockCancelsTheInheritedOnes",
		request{want: observation{"request.x-outer": "server", "response.x-outer": "server", "response.x-always": "server"}},
		request{path: "/inner", want: observation{"request.x-outer": "", "request.x-inner": "location", "response.x-always": "", "response.x-inner": "location"}},
		request{headers: []string{"Echo-Status: 500"}, want: observation{"response.x-outer": "", "response.x-always": "server"}},
	)
	p.cases("07_TheDefaultHostIsTheNameInProxyPass",
		request{want: observation{"host": "127.0.0.1:@B1@"}},
		request{
			path: "/named/x", headers: []string{"Echo-Status: 302", "Echo-Header: Location: http://internal/app/login"},
			want: observation{"host": "internal", "response.location": "http://a.test:@P1@/named/login"},
		},
		request{path: "/named/x", headers: []string{"Echo-Status: 302", "Echo-Header: Location: http://else.test/"}, want: movedTo("302", "http://else.test/")},
		request{path: "/host", host: "A.Test:8080", want: observation{"host": "a.test"}},
	)
}

func nginxRefusalTraps(p *pair) {
	p.cases("09_ReturnRunsBeforeDeny",
		request{path: "/first", want: observation{"body": "returned"}},
		request{path: "/lax", want: reaches("B1", "/lax")},
		request{path: "/strict", want: refused("403")},
		request{path: "/strict;x", from: "127.0.0.2", want: reaches("B1", "/strict;x")},
	)
	p.cases("10_Defaults",
		request{method: "POST", body: strings.Repeat("x", 1<<20), want: observation{"size": "1048576"}},
		request{method: "POST", headers: []string{"Content-Length: 1048577"}, want: refused("413")},
		request{headers: []string{"X_Under: 1"}, want: observation{"backend": "B1", "request.x_under": ""}},
		request{from: "127.0.0.2", differs: []difference{{"request.x-forwarded-for", "", "127.0.0.2", "adds X-Forwarded-For"}, {"protocol", "HTTP/1.0", "HTTP/1.1", "not HTTP/1.0"}}},
		request{path: "/tls", want: observation{"backend": "B2", "tls": "true"}},
		request{path: "/dead", differs: []difference{{"status", "502", "503", "503, not 502"}}},
	)
	p.cases("11_ErrorPageLeavesTheErrorsOfABackendAlone",
		request{headers: []string{"Echo-Status: 404"}, want: observation{"status": "404", "body": "B1"}},
		request{path: "/gone", want: observation{"status": "404", "body": "our page"}},
		request{path: "/down", want: observation{"status": "502", "body": "our page"}},
		request{
			path: "/intercepted", headers: []string{"Echo-Status: 404"}, want: observation{"status": "404", "body": "our page"},
			differs: []difference{{"backend", "", "B1", "keeps the other headers"}},
		},
	)
	// The gateway adds X-RateLimit headers that depend on the time, so only the statuses are compared.
	p.Run("12_LimitReqAdmitsTheBurstAndOneMore", func(t *testing.T) {
		statuses := func(s *side, paths ...string) string {
			for i, path := range paths {
				paths[i] = s.observe(t.Context(), request{host: "limits.test", path: path})["status"]
			}
			return strings.Join(paths, " ")
		}
		for s, apart := range map[*side]string{p.old: "200 503", p.gateway: "200 200"} {
			got := []string{statuses(s, "/burst", "/burst", "/burst", "/burst"), statuses(s, "/one", "/two"), statuses(s, "/left", "/right")}
			if want := []string{"200 200 200 503", "200 503", apart}; !slices.Equal(got, want) {
				t.Errorf("the statuses are %q, want %q (gateway: %t)", got, want, s == p.gateway)
			}
		}
		if !p.states("Each route counts its own requests") || !p.states("X-RateLimit") {
			t.Error("the report does not state the differences")
		}
	})
}
