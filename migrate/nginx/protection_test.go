package nginx

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

func TestImport_ClosesWhatItCannotProtect(t *testing.T) {
	for _, rule := range []string{
		"access_by_lua_block { check() }", "auth_jwt api;", "modsecurity on;", "secure_link $arg_s;", "deny office.example;",
		"auth_request @undefined;", "auth_basic staff;", "limit_req zone=undefined;", "if ($geoip_country_code != DE) { return 403; }",
		"if ($http_a != $http_b) { return 302 /login; }", "if ($remote_user = '') { set $no 1; } if ($no) { return 444; }",
		"set_real_ip_from 10.0.0.1; allow 10.0.0.0/8; deny all;",
	} {
		t.Run(rule, func(t *testing.T) {
			r := convert(t, "location /admin { "+rule+" proxy_pass http://app; } location / { proxy_pass http://app; }")
			r.wantRoutes("/admin 403", "/admin app", "app")
			if !slices.ContainsFunc(r.Directives, func(d *conversion.Directive) bool { return d.Verdict == conversion.Manual }) {
				t.Error("nothing is manual")
			}
		})
	}
}

func TestImport_ClosesServersWhoseClientsItCannotVerify(t *testing.T) {
	r := convert(t, `ssl_certificate /c.pem; ssl_certificate_key /c.key;
		server { listen 443 ssl; location / { proxy_pass http://open; } }
		server { listen 443 ssl; server_name m.example; ssl_verify_client on; ssl_client_certificate ca.pem; location / { proxy_pass http://mutual; } }`)
	r.wantManual("ssl_verify_client")
	r.wantRoutes("open", "403", "mutual")

	r = convert(t, "stream { server { listen 5432; include allowed.conf; proxy_pass db:5432; } }")
	if denied := documents[*pb.Gateway](r)[0].GetListeners()[0].GetDenyClients(); !slices.Contains(denied, "0.0.0.0/0") {
		t.Errorf("the listener denies %q", denied)
	}
}

func TestImport_NeverServesScriptsAsFiles(t *testing.T) {
	r := convert(t, `server {
		root /srv;
		index index.php index.html;
		location / { try_files $uri $uri/ /index.php?$args; }
		location /old { try_files $uri /old/main.php =404; }
		location /pages { ssi on; }
		location ~ \.php$ { include fastcgi_params; fastcgi_index index.php; fastcgi_pass php:9000; }
	}`)
	r.wantManual("index", "try_files $uri $uri/", "try_files $uri /old", "ssi", "fastcgi_pass")
	r.wantRoutes(`.*\.php(?:(?i:%0A)|\n)? 501`, "/pages 501", "/old files", "files")
	for _, route := range documents[*pb.Route](r) {
		if strings.Contains(route.GetFiles().String(), "php") {
			t.Errorf("a route serves a script: %v", route)
		}
	}
}

const bcryptHash = "$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC"

func TestImport_KeepsTheUsersOfPasswordFilesApart(t *testing.T) {
	r := convertFiles(t, files{
		"nginx.conf": `auth_basic "Staff only";
			location /a { auth_basic_user_file a.htpasswd; allow 10.0.0.0/8; deny all; proxy_pass http://app; }
			location /b { auth_basic_user_file b.htpasswd; proxy_pass http://app; }
			location /c { auth_basic_user_file absent; proxy_pass http://app; }
			location / { auth_basic off; proxy_pass http://app; }`,
		"a.htpasswd": "Ann:" + bcryptHash + "\r\n",
		"b.htpasswd": "# old\nbob:$apr1$salt$hash\n",
	}, conversion.Options{})
	r.wantManual("auth_basic_user_file b.htpasswd", "auth_basic_user_file absent")
	r.wantNote("auth_basic_user_file b", conversion.Manual, "for: bob.")
	var got []string
	for _, a := range documents[*pb.Access](r) {
		rule := a.GetAllow()[0]
		got = append(got, strings.Join(slices.Concat([]string{a.GetBasic().GetRealm()}, rule.GetConsumers(), rule.GetPlans(), rule.GetClients()), " "))
	}
	if want := []string{"Staff only ann 10.0.0.0/8", "Staff only bob", "Staff only absent"}; !slices.Equal(got, want) {
		t.Errorf("the policies allow %q, want %q", got, want)
	}
	if all := documents[*pb.Consumer](r); len(all) != 2 || all[1].GetPasswordHash() != "" || all[0].GetUsername() != "Ann" || all[0].GetPasswordHash() != bcryptHash {
		t.Errorf("the consumers are %v", all)
	}
}

func TestImport_KeepsSecretsOutOfTheReport(t *testing.T) {
	r := convert(t, `map $http_x_api_key $client { hunter2 ann; }
		location /a { proxy_set_header Authorization "Basic hunter2hunter2"; proxy_set_header X-Api-Key hunter2; proxy_pass http://app; }
		location /b { if ($http_x_token != "hunter2") { return 403; } if ($arg_key = hunter2) { return 200; } proxy_pass http://ann:hunter2@app; }
		location /c { set $secret hunter2; secure_link_secret hunter2; fastcgi_param DB_PASSWORD hunter2; more_set_headers "X-Token: hunter2"; }
		location /d { proxy_pass http://app/?token=hunter2; }
		location /e { if ($args !~ "password=hunter2") { return 403; } try_files $uri /x?secret=hunter2&$remote_user =404; }`)
	report, err := json.Marshal(r.Directives)
	if err != nil || strings.Contains(string(report), "hunter2") {
		t.Errorf("the report has a secret: %s, %v", report, err)
	}
	r.wantNote("proxy_set_header Authorization [hidden]", conversion.Converted, "")
}

func TestImport_RemovesAHeaderThatItCannotSet(t *testing.T) {
	r := convert(t, "location / { proxy_set_header X-User $remote_user; proxy_pass http://app; }")
	r.wantManual("proxy_set_header")
	if removed := documents[*pb.Transform](r)[0].GetRequest().GetHeaders().GetRemove(); !slices.Equal(removed, []string{"x-user"}) {
		t.Errorf("the gateway removes %q", removed)
	}
}

func TestImport_TrustsForwardedProtoButNoAddress(t *testing.T) {
	const rules = "if ($http_x_forwarded_proto = http) { return 301 https://$host$request_uri; } allow 10.0.0.1; deny all; location / { proxy_pass http://app; }"
	r := convert(t, "server { "+rules+" }")
	r.wantManual()
	if l := documents[*pb.Gateway](r)[0].GetListeners()[0]; l.GetTrustedHops() != 0 || l.GetClientIpHeader() != "none" {
		t.Errorf("the listener is %v", l)
	}
	convert(t, "server { listen 80 proxy_protocol; "+rules+" }").wantNote("if", conversion.Manual, "trusted_networks")
}

func TestImport_ClosesADirectoryWhoseIndexIsGuarded(t *testing.T) {
	r := convert(t, "root /srv; location = /index.html { deny all; } location / { }")
	r.wantManual("root")
	r.wantRoutes("/index.html 403", "403", "files")

	// These locations never pass an index file to another one.
	convert(t, `root /srv; index index.html; location / { proxy_pass http://app; }
		location ~ \.css$ { } location = /favicon.ico { } location ~ ^/(static|media)/ { } location /docs { }`).wantManual()
}

func TestImport_DoesNotAuthorizeTheAuthorizationRequest(t *testing.T) {
	r := convert(t, "auth_request /check; root /srv; location / { if (!-e $request_filename) { proxy_pass http://app; } }")
	if got := documents[*pb.Access](r)[0].GetExternal(); got.GetService() != "app" || got.GetPath() != "/check" {
		t.Errorf("the check is %v", got)
	}
}

func TestImport_ClosesARouteWhoseCheckIsIncomplete(t *testing.T) {
	for _, c := range []struct{ outer, inner string }{
		{inner: "proxy_method POST;"},
		{outer: "proxy_method POST;"},
		{inner: "proxy_set_body role=admin;"},
		{inner: `proxy_set_header Host "";`},
		{inner: "proxy_set_header Host $pid;"},
		{outer: "proxy_set_header X-Country $geoip_country_code;"},
		{inner: "proxy_bind 10.0.0.1;"},
		{inner: "if ($http_a != $http_b) { set $args role=admin; }"},
		{inner: "proxy_intercept_errors on; error_page 401 = /other;"},
	} {
		t.Run(c.outer+c.inner, func(t *testing.T) {
			r := convert(t, c.outer+"location / { auth_request /a; proxy_pass http://app; } location = /a { internal; "+c.inner+" proxy_pass http://auth; }")
			r.wantRoutes("/a 404", "403", "app")
		})
	}
}

func TestImport_DescribesTheCheck(t *testing.T) {
	r := convert(t, `location /r/ { auth_request /a; auth_request_set $c $upstream_http_set_cookie; add_header Set-Cookie $c; proxy_pass http://app; }
		location = /a { internal; proxy_read_timeout 3s; proxy_pass http://auth/check?role=admin; }`)
	r.wantManual()
	r.wantNote("auth_request /a", conversion.Different, "receives all cookies")
	if got := documents[*pb.Access](r)[0].GetExternal(); got.GetPath() != "/check?role=admin" || got.GetTimeout().GetSeconds() != 3 {
		t.Errorf("the check is %v", got)
	}
}
