package nginx

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testio"
)

type generator struct{ *rand.Rand }

func (g generator) one(choices string) string {
	all := strings.Split(choices, " ¦ ")
	return all[g.IntN(len(all))]
}

const (
	someValues = `on ¦ off ¦ all ¦ "" ¦ 0 ¦ 1 ¦ 404 ¦ 301 ¦ 10m ¦ = ¦ =200 ¦ / ¦ /a ¦ /a/ ¦ /a/../b ¦ "/a b" ¦ /é ¦ @n ¦ $uri ¦ $uri/ ¦ $1 ¦ $v ¦ $m ¦ $host ¦ ` +
		`$request_uri ¦ /x?$args ¦ $http_a ¦ $cookie_a ¦ $arg_a ¦ $unknown ¦ ${UNSET} ¦ $upstream_addr ¦ http://u ¦ http://u/ ¦ https://b:1/c$1 ¦ http://$m ¦ ` +
		`unix:/s ¦ http://unix:s ¦ [::]:80 ¦ 443 ¦ ssl ¦ udp ¦ proxy_protocol ¦ 10.0.0.0/8 ¦ ::1 ¦ zone=z ¦ z ¦ Host ¦ X-A ¦ last ¦ break ¦ ^/a/(.*) ¦ (?=a) ¦ ( ¦ ` +
		`*.a ¦ a.* ¦ ~a(b) ¦ "a\nb" ¦ $scheme://$host:$server_port$1 ¦ 99999999999999999999`
	someRules = `proxy_pass http://u; ¦ proxy_pass http://u/p/; ¦ rewrite ^/a(.*)$ /b$1 last; ¦ rewrite (x|y) /$1?q break; ¦ return 301 /r; ¦ root /r; ¦ alias /r/; ¦ ` +
		`try_files $uri /a @n; ¦ try_files $uri /i.html; ¦ error_page 404 502 = @n; ¦ error_page 403 /e.html; ¦ set $v $uri$v; ¦ auth_request /a; ¦ deny 10.1.0.0/16; ¦ ` +
		`limit_req zone=z; ¦ add_header X-M $m; ¦ fastcgi_pass p; ¦ include absent;`
	someBlocks = `location / ¦ location /a ¦ location /a/ ¦ location = /b ¦ location ^~ /b ¦ location ~ \.c$ ¦ location ~* ^/(a|b)/(.+) ¦ location @n ¦ ` +
		`location ~ ^/(?!a) ¦ limit_except GET ¦ if ($v) ¦ if ($uri ~ b) ¦ if ($http_a != "") ¦ if ($host = a) ¦ if ($m) ¦ if (!-e $request_filename) ¦ ` +
		`if ($request_method = PUT) ¦ if ($args ~ ^a) ¦ if () ¦ if (`
)

func (g generator) directive(names []string) string {
	name := names[g.IntN(len(names))]
	for range converted()[name].least + g.IntN(min(converted()[name].most-converted()[name].least, 2)+1) {
		name += " " + g.one(someValues)
	}
	return name + ";"
}

func (g generator) block(names []string, depth int) string {
	var b strings.Builder
	for range g.IntN(7) {
		switch n := g.IntN(10); {
		case n < 3 && depth < 3:
			b.WriteString(g.one(someBlocks) + " {\n" + g.block(names, depth+1) + "}\n")
		case n < 6:
			b.WriteString(g.one(someRules) + "\n")
		default:
			b.WriteString(g.directive(names) + "\n")
		}
	}
	return b.String()
}

func TestImport_RandomConfigurationsGetVerdictsAndApply(t *testing.T) {
	names := []string{"listen", "listen", "listen", "server_name", "server_name"}
	for name := range converted() {
		if !blocks()[name] && name != "include" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	file, accepted := filepath.Join(t.TempDir(), "nginx.conf"), uint64(0)
	for seed := range uint64(scale.Seeds(t, 300)) {
		g := generator{rand.New(rand.NewPCG(seed, 0))}
		config := g.one("http ¦ http ¦ http ¦ stream") + " {\nupstream u { server " + g.one("a:1 ¦ "+someValues) + "; server b; }\n" +
			"limit_req_zone " + g.one(someValues) + " zone=z:1m rate=1r/s;\nmap " + g.one(someValues) + " $m { default $v; ~^(a) $1; b c; }\n" + g.directive(names) +
			"\nserver {\n" + g.block(names, 0) + "}\nserver {\nlisten 81;\n" + g.block(names, 0) + "}}\n"
		if seed%5 == 0 {
			at := g.IntN(len(config))
			config = config[:at] + g.one("{ ¦ } ¦ ; ¦ \" ¦ # ¦ \\ ¦ $ ¦ \xff") + config[at+1:]
		}
		testio.WriteFile(t, file, config)
		result, err := Import(file, conversion.Options{})
		if err == nil {
			accepted++
			err = invariants(result)
		} else if fault.Is(err, fault.Invalid) && strings.Contains(err.Error(), file+":") {
			continue
		}
		if err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, config)
		}
	}
	if accepted < uint64(scale.Seeds(t, 300))/2 {
		t.Errorf("only %d configurations were accepted", accepted)
	}
}

// A modelLocation is a location in a direct model of how NGINX selects one.
type modelLocation struct {
	modifier, path, body string
	nested               []modelLocation
}

func (g generator) locations(below string, depth int, count *int) (all []modelLocation, config string) {
	for range g.IntN(6 - 2*depth) {
		l := modelLocation{modifier: g.one(" ¦  ¦ = ¦ ^~ ¦ ~ ¦ ~"), path: below + g.one("a ¦ b ¦ a/ ¦ ab ¦ a/b ¦ a.c")}
		if l.modifier == "~" {
			l.path = g.one(`\.c$ ¦ ^/a ¦ b ¦ ^/a/.+b$ ¦ /b/|c ¦ ^/[ab]+$`)
		}
		if slices.ContainsFunc(all, func(o modelLocation) bool { return o.path == l.path }) {
			continue
		}
		*count++
		l.body = strconv.Itoa(*count)
		inner := ""
		if depth < 2 && (l.modifier == "" || l.modifier == "^~") {
			l.nested, inner = g.locations(l.path, depth+1, count)
		}
		all, config = append(all, l), config+fmt.Sprintf("location %s %s { return 200 %s; %s}\n", l.modifier, l.path, l.body, inner)
	}
	return all, config
}

func modelSelect(all []modelLocation, path string) (body string, final bool) {
	var longest modelLocation
	for _, l := range all {
		if l.modifier == "=" && l.path == path {
			return l.body, true
		}
		if (l.modifier == "" || l.modifier == "^~") && strings.HasPrefix(path, l.path) && len(l.path) > len(longest.path) {
			longest = l
		}
	}
	if body = longest.body; longest.nested != nil {
		if nested, final := modelSelect(longest.nested, path); final {
			return nested, true
		} else if nested != "" {
			body = nested
		}
	}
	for _, l := range all {
		if l.modifier == "~" && longest.modifier != "^~" && regexp.MustCompile(l.path).MatchString(path) {
			return l.body, true
		}
	}
	return body, false
}

func routeMatches(r *pb.Route, path string, compiled map[string]*regexp.Regexp) bool {
	whole := func(re string) bool {
		if compiled[re] == nil {
			compiled[re] = regexp.MustCompile("^(?:" + re + ")$")
		}
		return compiled[re].MatchString(path)
	}
	m := r.GetMatch()
	return strings.HasPrefix(path, r.GetPrefix()+m.GetStartsWith()) && (m.GetPath() == "" || m.GetPath() == path) &&
		(m.GetRegex() == "" || whole(m.GetRegex())) && !slices.ContainsFunc(m.GetExcept().GetPaths(), whole)
}

func TestImport_RoutesSelectTheLocationThatNGINXDoes(t *testing.T) {
	compiled := map[string]*regexp.Regexp{}
	for seed := range uint64(scale.Seeds(t, 40)) {
		g, count := generator{rand.New(rand.NewPCG(seed, 1))}, 0
		model, config := g.locations("/", 0, &count)
		r := convert(t, "server { rewrite ^/old/(.*)$ /a/$1;\n"+config+"}")
		routes := documents[*pb.Route](r)
		for range 60 {
			path := g.one("/ ¦ / ¦ /old/")
			for range g.IntN(5) {
				path += g.one("a ¦ b ¦ a/ ¦ b/ ¦ .c")
			}
			want, _ := modelSelect(model, strings.Replace(path, "/old/", "/a/", 1))
			got := routes[slices.IndexFunc(routes, func(route *pb.Route) bool { return routeMatches(route, path, compiled) })].GetAnswer()
			if got.GetBody() != want && (got.GetStatus() != notConverted || !strings.HasPrefix(path, "/old/")) {
				t.Fatalf("seed %d: %s gets %v, want %q\n%s\n%v", seed, path, got, want, config, routes)
			}
		}
	}
}
