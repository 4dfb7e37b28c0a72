package proxies

import (
	"context"
	"encoding/base64"
	"os"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"supercluster/test/testutil/need"
)

const nginxRules = `
map $http_upgrade $connection_upgrade { default upgrade; '' close; }
map $http_x_tier $pool { default 127.0.0.1:@B1@; gold 127.0.0.1:@B2@; ~^plat 127.0.0.1:@B2@; }
map $http_origin $cors { default ""; ~^https://(www\.)?shop\.test$ $http_origin; }
map $http_x_site $site { default $http_x_site; "" $host; }
map $uri $moved { /old-a /new-a; ~^/old-b/(?<rest>.*)$ /new-b/$rest; }
geo $office { default 0; 127.0.0.2/31 1; 127.0.0.3 0; }
upstream pool { hash $request_uri; server 127.0.0.1:@B2@; }
proxy_redirect off;

server {
    if ($host = www.bot.test) { return 301 https://$host$request_uri; }
    if ($host ~ ^old\.(.+)$) { return 308 $scheme://$1$request_uri; }
    listen 127.0.0.1:@P1@;
    server_name www.bot.test old.bot.test bot.test;
    return 404;
}

server {
    listen 127.0.0.1:@P1@;
    listen 127.0.0.1:@P2@ ssl;
    server_name secure.test;
    ssl_certificate @DIR@/tls.pem;
    ssl_certificate_key @DIR@/tls.key;
    if ($scheme != "https") { rewrite ^(.*)$ https://$server_name$1 permanent; }
    location / { proxy_set_header X-Scheme $scheme; proxy_set_header X-Https $https; proxy_pass http://127.0.0.1:@B1@; }
}

server {
    listen 127.0.0.1:@P1@;
    server_name moved.test;
    if ($moved) { return 301 $moved; }
    rewrite ^/user/(\d+)/(\w+)$ /profile?id=$1&tab=$2 last;
    rewrite ^(.+)/index\.html$ $1 permanent;
    rewrite ^/v1/(.*)$ /v2/$1;
    rewrite ^/blog/(.*)$ https://blog.test/posts/$1 permanent;
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /v2/admin { deny all; }
    location ~ \.json$ { proxy_pass http://127.0.0.1:@B2@; }
}

server {
    listen 127.0.0.1:@P1@ default_server;
    if ($http_user_agent ~* (badbot|scraper)) { return 403; }
    if ($request_method !~ ^(GET|HEAD|POST|OPTIONS)$) { return 405; }
    location / {
        proxy_set_header Host $http_host;
        proxy_set_header X-Real-IP $remote_addr;
        proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        proxy_set_header X-Where "$scheme://$host:$server_port$request_uri 100%";
        proxy_set_header X-Site $site;
        proxy_set_header X-Secret "";
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $connection_upgrade;
        proxy_hide_header X-Powered-By;
        proxy_cookie_path /app/ /;
        proxy_redirect http://app.internal/ /;
        proxy_pass http://127.0.0.1:@B1@;
    }
    location /tier { proxy_pass http://$pool; }
    location /cors {
        add_header Access-Control-Allow-Origin $cors always;
        if ($request_method = 'OPTIONS') { add_header Access-Control-Max-Age 600; add_header Content-Length 0; return 204; }
        proxy_pass http://127.0.0.1:@B1@;
    }
    location /flags {
        set $flag "";
        if ($arg_debug) { set $flag D; }
        if ($cookie_role != admin) { set $flag "${flag}U"; }
        if ($flag = DU) { return 401 "admins only"; }
        proxy_pass http://127.0.0.1:@B1@;
    }
    location /query { if ($args ~ "(^|&)cmd=") { return 403; } if ($request_uri ~* "\.\./|<script") { return 400; } proxy_pass http://127.0.0.1:@B1@; }
    location /office { if ($office = 0) { return 403; } proxy_pass http://127.0.0.1:@B1@; }
    location /hotlink { valid_referers none *.shop.test; if ($invalid_referer) { return 403; } proxy_pass http://127.0.0.1:@B1@; }
    location /nest/ {
        proxy_pass http://127.0.0.1:@B1@;
        location ~ \.css$ { proxy_pass http://127.0.0.1:@B2@; }
        location /nest/deep/ { return 200 deep; }
    }
    location ~ ^/files/(?<user>\w+)/(.*)$ { proxy_pass http://127.0.0.1:@B2@/home/$user/$2$is_args$args; }
    location ~ /\.(?!well-known).* { deny all; }
    location ~ ^/shop/(?!cart|pay) { return 200 catalog; }
    location /hidden { internal; proxy_pass http://127.0.0.1:@B2@; }
    location /door { rewrite ^/door(.*)$ /hidden$1 last; }
    location /jump { error_page 418 = @named; return 418; }
    location @named { proxy_pass http://127.0.0.1:@B2@; }
    location /read { limit_except GET { allow 127.0.0.2; deny all; } proxy_pass http://127.0.0.1:@B1@; }
    location /ordered { deny 127.0.0.3; allow 127.0.0.0/30; deny 127.0.0.0/24; proxy_pass http://127.0.0.1:@B1@; }
    location /small { client_max_body_size 10; proxy_pass http://127.0.0.1:@B1@; }
    location ^~ /strip { rewrite ^/strip(/.*)$ $1 break; proxy_pass http://127.0.0.1:@B2@; }
    location ~* ^/portal(/|$)(.*) { rewrite "(?i)/portal(/|$)(.*)" /$2 break; proxy_pass http://127.0.0.1:@B2@; }
    location ~ "^/hashed/.+\.[0-9a-f]{8,}\.js$" { return 200 hashed; }
    location ~ ^/pool/(.*)$ { set $name pool; proxy_pass http://$name/$1$is_args$args; }
    location /raw/ { if ($request_uri ~* "/raw/(.*)") { proxy_pass http://pool/$1; } }
    location /drop { return 444; }
    location = /health { default_type application/json; return 200 '{"ok":true}'; }
}`

func TestNginx_Rules(t *testing.T) { onEachEngine(t, testNginxRules) }

func testNginxRules(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: nginxRules})
	p.cases("Hosts",
		request{host: "www.bot.test", path: "/a?b=1", want: movedTo("301", "https://www.bot.test/a?b=1")},
		request{host: "old.bot.test", path: "/a?b=1", want: movedTo("308", "http://bot.test/a?b=1")},
		request{host: "bot.test", want: refused("404")},
		request{host: "secure.test", path: "/a?b=1", want: movedTo("301", "https://secure.test/a?b=1")},
		request{host: "secure.test", port: "@P2@", tls: true, want: observation{"request.x-scheme": "https", "request.x-https": "on"}},
	)
	p.cases("Rewrites",
		request{host: "moved.test", path: "/old-a?x=1", want: movedTo("301", "http://moved.test:@P1@/new-a")},
		request{host: "moved.test", path: "/old-b/c", want: movedTo("301", "http://moved.test:@P1@/new-b/c")},
		request{host: "moved.test", path: "/user/7/posts?x=1", want: reaches("B1", "/profile?id=7&tab=posts&x=1")},
		request{host: "moved.test:@P1@", path: "/a/b/index.html?x=1", want: movedTo("301", "http://moved.test:@P1@/a/b?x=1")},
		request{host: "moved.test", path: "/v1/a", want: reaches("B1", "/v2/a")},
		request{host: "moved.test", path: "/v1/a.json", want: reaches("B2", "/v2/a.json")},
		request{host: "moved.test", path: "/v1/admin/a", want: refused("403")},
		request{host: "moved.test", path: "/blog/a?x=1", want: movedTo("301", "https://blog.test/posts/a?x=1")},
		request{path: "/pool/a?x=1", want: reaches("B2", "/a?x=1")},
		request{path: "/raw/a%20b?x=1", want: reaches("B2", "/a%20b?x=1")},
		request{path: "/files/ann/a/b?x=1", want: reaches("B2", "/home/ann/a/b?x=1")},
	)
	p.cases("Headers",
		request{path: "/a?b", host: "A.test:81", headers: []string{"X-Real-IP: 6.6.6.6", "X-Secret: 1", "X-Forwarded-For: 10.0.0.1"}, want: observation{
			"host": "A.test:81", "request.x-real-ip": "127.0.0.1", "request.x-secret": "", "request.x-site": "a.test",
			"request.x-where": "http://a.test:@P1@/a?b 100%", "request.x-forwarded-for": "10.0.0.1, 127.0.0.1",
		}},
		request{
			headers: []string{"X-Site: s", "Echo-Header: X-Powered-By: PHP", "Echo-Header: Set-Cookie: a=b; Path=/app/x", "Echo-Header: Location: http://app.internal/y"},
			want:    observation{"request.x-site": "s", "response.x-powered-by": "", "response.set-cookie": "a=b; Path=/x", "response.location": "http://a.test:@P1@/y"},
		},
		request{path: "/health", want: observation{"body": `{"ok":true}`, "response.content-type": "application/json"}},
	)
	nginxConditions(p)
	p.cases("Locations",
		request{path: "/nest/a.css", want: reaches("B2", "/nest/a.css")},
		request{path: "/a.css", want: reaches("B1", "/a.css")},
		request{path: "/nest/deep/a", want: observation{"body": "deep"}},
		request{path: "/nest/deep/a.css", want: reaches("B2", "/nest/deep/a.css")},
		request{path: "/nest/.git/config", want: refused("403")},
		request{path: "/.well-known/a", want: reaches("B1", "/.well-known/a")},
		request{path: "/.well-known/.env", want: refused("403")},
		request{path: "/shop/shoes", want: observation{"body": "catalog"}},
		request{path: "/shop/cart", want: reaches("B1", "/shop/cart")},
		request{path: "/hidden/a", want: refused("404")},
		request{path: "/door/a", want: reaches("B2", "/hidden/a")},
		request{path: "/jump?a", want: reaches("B2", "/jump?a")},
	)
	p.cases("MistakesOfOtherConverters",
		request{path: "/strip/a?b", want: reaches("B2", "/a?b")},
		request{path: "/PORTAL/js/portal/a.js", want: reaches("B2", "/js/portal/a.js")},
		request{path: "/portal", want: reaches("B2", "/")},
		request{path: "/portals", want: reaches("B1", "/portals")},
		request{path: "/hashed/a.0123abcd.js", want: observation{"body": "hashed"}},
	)
	p.cases("Access",
		request{path: "/read", method: "HEAD", want: reaches("B1", "/read")},
		request{path: "/read", method: "POST", want: refused("403")},
		request{path: "/read", method: "POST", from: "127.0.0.2", want: reaches("B1", "/read")},
		request{path: "/ordered", from: "127.0.0.2", want: reaches("B1", "/ordered")},
		request{path: "/ordered", from: "127.0.0.3", want: refused("403")},
		request{path: "/ordered", from: "127.0.0.4", want: refused("403")},
		request{path: "/ordered", from: "127.0.1.1", want: reaches("B1", "/ordered")},
		request{path: "/small", method: "POST", body: "01234567890", want: refused("413")},
		request{path: "/drop", differs: []difference{{"status", "closed", "403", "instead of closing"}}},
	)
}

func nginxConditions(p *pair) {
	p.cases("Conditions",
		request{headers: []string{"User-Agent: a BadBot/1"}, want: refused("403")},
		request{method: "DELETE", want: refused("405")},
		request{path: "/tier", headers: []string{"X-Tier: GOLD"}, want: reaches("B2", "/tier")},
		request{path: "/tier", headers: []string{"X-Tier: platinum"}, want: reaches("B2", "/tier")},
		request{path: "/tier", want: reaches("B1", "/tier")},
		request{path: "/cors", headers: []string{"Origin: https://shop.test"}, want: observation{"response.access-control-allow-origin": "https://shop.test"}},
		request{path: "/cors", headers: []string{"Origin: https://shop.test.evil"}, want: observation{"backend": "B1", "response.access-control-allow-origin": ""}},
		request{path: "/cors", method: "OPTIONS", want: observation{"status": "204", "response.access-control-max-age": "600"}},
		request{path: "/flags?debug=1", want: observation{"status": "401", "body": "admins only"}},
		request{path: "/flags?debug=0", want: observation{"backend": "B1"}},
		request{path: "/flags?debug=1", headers: []string{"Cookie: a=b; role=admin"}, want: observation{"backend": "B1"}},
		request{path: "/flags?debug=1", headers: []string{"Cookie: xrole=admin"}, want: refused("401")},
		request{path: "/query?a=1&cmd=ls", want: refused("403")},
		request{path: "/query?cmd=ls", want: refused("403")},
		request{path: "/query?xcmd=ls", want: observation{"backend": "B1"}},
		request{path: "/query?file=../x", want: refused("400")},
		request{path: "/office", from: "127.0.0.2", want: observation{"backend": "B1"}},
		request{path: "/office", from: "127.0.0.3", want: refused("403")},
		request{path: "/office", want: refused("403")},
		request{path: "/hotlink", want: observation{"backend": "B1"}},
		request{path: "/hotlink", headers: []string{"Referer: https://www.shop.test/a"}, want: observation{"backend": "B1"}},
		request{path: "/hotlink", headers: []string{"Referer: https://evil.test/www.shop.test"}, want: refused("403")},
	)
}

const nginxContent = `
types { text/html html; text/css css; text/plain txt; }
proxy_cache_path @DIR@/cache keys_zone=pages:1m;
upstream standby { server 127.0.0.1:@DEAD@; server 127.0.0.1:@B1@ down; server 127.0.0.1:@B2@ backup; }

server {
    listen 127.0.0.1:@P1@;
    root @DIR@/www;
    location / { try_files $uri $uri/ /index.html; }
    location /assets/ { alias @DIR@/build/; expires max; add_header Cache-Control public; }
    location ~ ^/download/(.+\.css)$ { alias @DIR@/build/$1; }
    location /media { alias @DIR@/media; }
    location /humans.txt { alias @DIR@/build/people.txt; }
    location /site/ { try_files $uri $uri.html $uri/ =404; }
    location = /site/secret.html { return 403; }
    location ~ ^/site/staff/.*\.html$ { deny all; }
    location /manual/ { try_files $uri $uri/start.html; }
    location /moved { proxy_redirect ~^http://app\.internal/(.*)$ /moved/$1; proxy_pass http://127.0.0.1:@B1@; }
    location /none { set $target ""; proxy_pass http://$target; }
    location = /robots.txt { alias @DIR@/build/robots; }
    location /app/ { try_files $uri @app; }
    location /old/ { if (!-f $request_filename) { proxy_pass http://127.0.0.1:@B2@; } }
    location @app { proxy_pass http://127.0.0.1:@B1@; }
    location /docs/ { index start.html; expires 1h; }
    location /php/ { index index.php; }
    location ~ \.php$ { fastcgi_pass 127.0.0.1:@DEAD@; }
    location /zipped { gzip on; gzip_types text/plain; proxy_pass http://127.0.0.1:@B1@; }
    location /cached { proxy_cache pages; proxy_cache_valid 1h; add_header X-Cache $upstream_cache_status; proxy_pass http://127.0.0.1:@B1@; }
    location /socket/ { proxy_pass http://unix:@SOCKET@:/inner/; }
    location /standby { proxy_pass http://standby; }
    location /name { proxy_pass http://localhost:@B1@; }
    location /mirrored { mirror /copy; proxy_pass http://127.0.0.1:@B1@; }
    location = /copy { internal; proxy_pass http://127.0.0.1:@B3@$request_uri; }

    location /sso {
        auth_request /check;
        auth_request_set $user $upstream_http_x_auth_user;
        error_page 401 = @login;
        proxy_set_header X-User $user;
        proxy_pass http://127.0.0.1:@B1@;
    }
    location /either { satisfy any; allow 127.0.0.2; deny all; auth_request /check; proxy_pass http://127.0.0.1:@B1@; }
    location = /check {
        internal;
        proxy_pass http://127.0.0.1:@B2@/verify;
        proxy_pass_request_body off;
        proxy_set_header Content-Length "";
        proxy_set_header Echo-Status $http_x_verdict;
        proxy_set_header Echo-Header "X-Auth-User: ann";
    }
    location @login { return 302 https://login.test/?next=$request_uri; }
}

server {
    listen 127.0.0.1:@P2@;
    set_real_ip_from 127.0.0.2;
    real_ip_header X-Forwarded-For;
    real_ip_recursive on;
    location / { deny 10.6.6.6; proxy_set_header X-Client $remote_addr; proxy_pass http://127.0.0.1:@B1@; }
}

server {
    listen 127.0.0.1:@P3@ proxy_protocol;
    set_real_ip_from 127.0.0.0/8;
    real_ip_header proxy_protocol;
    location / { proxy_set_header X-Client $remote_addr; proxy_pass http://127.0.0.1:@B1@; }
}`

func TestNginx_Content(t *testing.T) { onEachEngine(t, testNginxContent) }

func testNginxContent(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: nginxContent, manual: 2, files: map[string]string{
		"www/index.html": "app shell", "www/app/a.css": "a", "www/old/a.css": "a", "www/docs/start.html": "start", "www/php/index.php": "<?php secret",
		"build/b.css": "b", "build/robots": "robots", "build/people.txt": "people", "media/m.css": "m", "www/manual/start.html": "manual",
		"www/site/blog.html": "blog", "www/site/blog/index.html": "posts", "www/site/secret.html": "secret", "www/site/staff/a.html": "secret",
	}})
	file := func(body string) observation { return observation{"status": "200", "body": body, "backend": ""} }
	p.cases("Files",
		request{path: "/deep/link?x=1", want: file("app shell")},
		request{
			path: "/assets/b.css", want: observation{"body": "b", "response.content-type": "text/css", "response.expires": "Thu, 31 Dec 2037 23:55:55 GMT"},
			differs: byEngine(e, []difference{{"response.cache-control", "max-age=315360000 | public", "max-age=315360000,public", "in one line"}}, nil),
		},
		request{path: "/assets/none.css", want: observation{"status": "404", "response.expires": ""}},
		request{path: "/assets/../build/b.css", want: file("app shell")},
		request{path: "/download/b.css", want: file("b")},
		request{path: "/robots.txt", want: file("robots")},
		request{path: "/media/m.css", want: file("m")},
		request{path: "/humans.txt", want: file("people")},
		request{path: "/site/blog?a=1", want: observation{"status": "200", "body": "blog", "response.content-type": "text/html"}},
		request{path: "/site/blog/", want: file("posts")},
		request{path: "/site/none", want: refused("404")},
		request{path: "/manual/", want: file("manual")},
		request{path: "/moved", headers: []string{"Echo-Header: Location: http://app.internal/y"}, want: observation{"response.location": "http://a.test:@P1@/moved/y"}},
		request{path: "/none", want: refused("500")},
		request{path: "/app/a.css", want: file("a")},
		request{path: "/app/users?x=1", want: reaches("B1", "/app/users?x=1")},
		request{path: "/old/a.css", want: file("a")},
		request{path: "/old/users", want: reaches("B2", "/old/users")},
	)
	p.cases("Services",
		request{path: "/socket/a", want: observation{"backend": "SOCKET", "uri": "/inner/a", "host": "localhost"}},
		request{path: "/standby", want: reaches("B2", "/standby")},
		request{path: "/name", want: observation{"host": "localhost:@B1@"}},
		request{path: "/mirrored", want: reaches("B1", "/mirrored")},
		request{path: "/cached", headers: []string{"Echo-Body: first"}, want: observation{"body": "first", "response.x-cache": "MISS"}},
	)
	p.eventually(request{path: "/cached", headers: []string{"Echo-Body: second"}, want: observation{"body": "first", "response.x-cache": "HIT"}})
	p.eventually(request{path: "/zipped", headers: []string{"Accept-Encoding: gzip", "Echo-Body: " + strings.Repeat("z", 40)}, want: observation{"response.content-encoding": "gzip"}})
	p.eventually(request{path: "/docs/", want: observation{"body": "start", "response.cache-control": "max-age=3600"}})
	p.await(p.gateway, "both copies", func(context.Context) bool { return p.backends["B3"].requests.Load() == 2 })
	p.cases("AuthRequest",
		request{
			path: "/sso", headers: []string{"X-Verdict: 202", "X-User: eve"}, want: observation{"backend": "B1", "request.x-user": "ann"},
			differs: []difference{{"request.x-auth-user", "", "ann", "also receives"}},
		},
		request{path: "/sso?a=1", headers: []string{"X-Verdict: 401"}, want: movedTo("302", "https://login.test/?next=/sso?a=1")},
		request{path: "/either", from: "127.0.0.2", headers: []string{"X-Verdict: 403"}, want: reaches("B1", "/either")},
		request{path: "/either", headers: []string{"X-Verdict: 403"}, want: observation{"status": "403"}, differs: []difference{{"backend", "", "B2", "its response"}}},
	)
	p.cases("RealIP",
		request{port: "@P2@", from: "127.0.0.2", headers: []string{"X-Forwarded-For: 10.6.6.6, 10.0.0.1"}, want: observation{"request.x-client": "10.0.0.1"}},
		request{port: "@P2@", from: "127.0.0.2", headers: []string{"X-Forwarded-For: 10.6.6.6"}, want: refused("403")},
		request{port: "@P2@", headers: []string{"X-Forwarded-For: 10.0.0.1"}, want: observation{"request.x-client": "127.0.0.1"}},
		request{port: "@P3@", prefix: "PROXY TCP4 10.0.0.9 10.0.0.1 1 2\r\n", want: observation{"request.x-client": "10.0.0.9"}},
	)
	for _, path := range []string{"/site/secret", "/site/s%65cret", "/site/staff/a", "/php/", "/php/index.php", "/php/index.php/", "/php/index.php/.", "/php//index.ph%70", "/php/index.php%2F", "/php/index.php;"} {
		if seen := p.gateway.observe(t.Context(), request{path: path}); seen["status"] < "400" || strings.Contains(seen["body"], "secret") {
			t.Errorf("%s exposes a hidden file: %v", path, seen)
		}
	}
}

const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so"

func TestNginx_Stream(t *testing.T) { onEachEngine(t, testNginxStream) }

func testNginxStream(t *testing.T, e engine) {
	if _, err := os.Stat(streamModule); err != nil {
		need.Program(t, "tools/install.sh --all", streamModule)
	}
	p := e.start(t, "nginx", scenario{config: `load_module ` + streamModule + `;
events {}
stream {
    upstream first { server 127.0.0.1:@B1@; }
    map $ssl_preread_server_name $target { hostnames; .two.test 127.0.0.1:@B2@; default first; }
    server { listen 127.0.0.1:@P1@; deny 127.0.0.3; allow 127.0.0.0/30; deny all; proxy_pass first; }
    server { listen 127.0.0.1:@P2@; ssl_preread on; proxy_pass $target; }
    server { listen 127.0.0.1:@P3@ ssl; ssl_certificate @DIR@/tls.pem; ssl_certificate_key @DIR@/tls.key; proxy_protocol on; proxy_pass 127.0.0.1:@B2@; }
}`})
	p.compare(
		request{from: "127.0.0.2", want: reaches("B1", "/")},
		request{from: "127.0.0.3", want: refused("closed")},
		request{from: "127.0.0.4", want: refused("closed")},
		request{port: "@P2@", tls: true, host: "a.two.test", want: observation{"backend": "B2", "tls": "true"}},
		request{port: "@P2@", tls: true, want: observation{"backend": "B1", "tls": "true"}},
		request{port: "@P3@", tls: true, from: "127.0.0.2", want: observation{"backend": "B2", "tls": "", "proxy-protocol": "v1 127.0.0.2"}},
	)
}

func TestNginx_Passwords(t *testing.T) { onEachEngine(t, testNginxPasswords) }

func testNginxPasswords(t *testing.T, e engine) {
	hash, err := bcrypt.GenerateFromPassword([]byte("open sesame"), bcrypt.MinCost)
	must(t, err)
	p := e.start(t, "nginx", scenario{files: map[string]string{"staff": "Ann:" + string(hash) + "\n", "guests": "bob:$apr1$abc./XYZ$xKj4BfhPBAzzSczYma6qU.\n"}, config: `
server {
    listen 127.0.0.1:@P1@;
    auth_basic "Staff only";
    auth_basic_user_file @DIR@/staff;
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /guests { auth_basic_user_file @DIR@/guests; satisfy any; allow 127.0.0.2; deny all; proxy_pass http://127.0.0.1:@B1@; }
    location /public { auth_basic off; proxy_pass http://127.0.0.1:@B1@; }
}`})
	p.startAuth()
	credentials := func(user string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(user)) }
	as := func(user string) []string { return []string{"Authorization: " + credentials(user)} }
	p.eventually(request{headers: as("Ann:open sesame"), want: reaches("B1", "/")})
	p.eventually(request{headers: as("Ann:wrong"), want: refused("401")})
	p.eventually(request{path: "/guests", want: refused("401")})
	p.eventually(request{path: "/guests", headers: as("bob:wrong"), want: refused("401")})
	if !p.states("apr1") {
		t.Error("the report does not warn of the weak hash")
	}
	p.eventually(request{path: "/guests", headers: as("bob:open sesame"), want: reaches("B1", "/guests")})
	p.compare(
		request{path: "/public", want: reaches("B1", "/public")},
		request{path: "/guests", from: "127.0.0.2", want: reaches("B1", "/guests")},
		request{headers: as("bob:open sesame"), want: observation{"backend": ""}, differs: []difference{{"status", "401", "403", "another file"}}},
		request{headers: as("Ann:open sesame"), want: reaches("B1", "/"), differs: []difference{
			{"request.authorization", credentials("Ann:open sesame"), "", "does not receive the Authorization header"},
			{"request.verified-consumer", "", "default/" + p.namespace + "/ann", "verified-consumer"},
		}},
	)
}
