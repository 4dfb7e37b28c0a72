package nginx

import (
	"slices"
	"strings"
	"testing"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/testio"
)

func TestImport_ReplacesTheContentTypes(t *testing.T) {
	const binary = "application/octet-stream"
	stock := "types { text/html html; a/b " + strings.Join(builtInExtensions[:30], " ") + "; a/c " + strings.Join(builtInExtensions[80:], " ") + "; }"
	for config, want := range map[string][2]string{ // the types of html and wasm
		"location / { types { } }":                                             {binary, binary},
		"location / { types { a/b wasm; } default_type text/plain; }":          {"text/plain", "a/b"},
		"location / { include mime.types; types { a/b wasm; } }":               {"", "a/b"},
		"types { a/b wasm; } location / { }":                                   {"", "a/b"},
		"location / { types { } location /a { include mime.types; } }":         {"", ""},
		"location / { " + strings.Replace(stock, "text/html", "a/d", 1) + " }": {"a/d", ""},
	} {
		types := documents[*pb.Route](convert(t, "root /srv; "+config))[0].GetFiles().GetContentTypes()
		if got := [2]string{types["html"], types["wasm"]}; got != want {
			t.Errorf("%.80s: the types are %q, want %q", config, got, want)
		}
	}
}

func TestBuiltInExtensions_AreThoseOfTheGateway(t *testing.T) {
	script := testio.ReadFile(t, "../../xds/httpfilters/content/types.lua")
	var want []string
	for line := range strings.Lines(string(script)) {
		if words := strings.Fields(line); len(words) > 1 && mediaType().MatchString(words[0]) {
			want = append(want, words[1:]...)
		}
	}
	if slices.Sort(want); !slices.Equal(builtInExtensions, want) {
		t.Errorf("builtInExtensions must be %q", want)
	}
}

func TestImport_GivesIndexAndFallbackFilesTheirHeaders(t *testing.T) {
	const page = "root /srv; location = /index.html { add_header Cache-Control no-store; } "
	r := convert(t, page+"location / { try_files $uri $uri/ /index.html; }")
	r.wantRoutes("/index.html files", "/ files", ".*/[^/.]* files", "files")
	r.wantNote("add_header", conversion.Different, "only to paths without an extension")

	r = convert(t, page+"location / { }")
	r.wantRoutes("/index.html files", "/ files", "files")
	r.wantNote("add_header", conversion.Converted, "")

	r = convert(t, page+"location / { try_files $uri $uri/ @app; } location @app { proxy_pass http://app; }")
	r.wantRoutes("/index.html files", "files app")
	r.wantNote("add_header", conversion.Different, "does not apply to index files")
}

func TestImport_FollowsARewriteOnce(t *testing.T) {
	r := convert(t, `location /v1/ { rewrite ^/v1/(.*)$ /$1 last; }
		location /static/ { alias /srv/static/; } location /media { alias /srv/media; }
		location /protected/ { internal; alias /srv/private/; } location / { proxy_pass http://app; }`)
	r.wantManual("internal")
	r.wantNote("rewrite", conversion.Different, "applied once")
	r.wantRoutes("/protected/ 404", "/static/ files", "/media files", "/v1/protected/ files", "/v1/static/ files", "/v1/media files",
		"/v1/v1/ 404", "/v1/ app", "app")
}

func TestImport_NamesAndNarrowsClosedRoutes(t *testing.T) {
	for location, want := range map[string]string{`^/(?=adm)\w+`: "/adm", `(?<!/pub)/key$`: `.*/key(?:(?i:%0A)|\n)?`} {
		r := convert(t, "location ~ "+location+" { deny all; } location / { proxy_pass http://app; }")
		r.wantNote("location ~", conversion.Manual, "it has a look")
		if route := documents[*pb.Route](r)[0]; !strings.HasSuffix(route.GetName(), "-closed") || route.GetMatch().GetRegex()+route.GetMatch().GetStartsWith() != want {
			t.Errorf("%s becomes %v", location, route)
		}
	}
}

func TestImport_ClosesTheRoutesOfAMisspelledRule(t *testing.T) {
	for _, rule := range []string{"dney all", "den all", "alow 10.0.0.1", "internall", "Internal", "retrun 403", "limit_rec zone=a"} {
		r := convert(t, "location /admin { "+rule+"; proxy_pass http://app; } location / { proxy_pass http://app; }")
		r.wantRoutes("/admin 403", "/admin app", "app")
		r.wantNote(rule, conversion.Manual, "misspelling")
	}
}

func TestImport_CountsAllHostsOfADefaultServerTogether(t *testing.T) {
	const limited = `limit_req_zone $binary_remote_addr zone=a:1m rate=1r/s;
		server { server_name a.example; location / { limit_req zone=a; proxy_pass http://app; } }`
	for other, want := range map[string]string{"": "*", "server { server_name b.example; }": "*", "server { server_name *.example; }": "a.example *"} {
		if got := strings.Join(documents[*pb.Route](convert(t, limited+other))[0].GetHosts(), " "); got != want {
			t.Errorf("with %q, the hosts are %q, want %q", other, got, want)
		}
	}
}

func TestImport_WritesSecretsToPrivateFiles(t *testing.T) {
	for rule, want := range map[string]bool{
		"": false, "if ($http_x_api_key != hunter2) { return 403; }": true, "map $http_x_api_key $bad { default 1; hunter2 0; } if ($bad) { return 403; }": true,
	} {
		all, err := convert(t, rule+" location / { proxy_pass http://app; }").Files(document.Scope{})
		if err != nil || slices.ContainsFunc(all, func(f *conversion.File) bool { return f.Private != want }) {
			t.Errorf("with %q, want private files: %t (error %v)", rule, want, err)
		}
	}
	convert(t, "server { if ($cookie_ban = 1) { return 403; } }").wantNote("if ($cookie_ban = [hidden])", conversion.Converted, "")
}
