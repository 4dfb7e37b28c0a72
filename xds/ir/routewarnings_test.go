package ir

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/urlpath"
)

func serving(string, string) Target {
	return Target{Known: true, Instances: 1, Protocol: pb.Protocol_PROTOCOL_HTTP}
}

// warningsAbout validates routes for one host and returns the warnings about the first.
func warningsAbout(t *testing.T, routes ...*pb.Route) string {
	t.Helper()
	for n, r := range routes {
		r.Name, r.Hosts = string(rune('m'-n)), []string{"a"}
		if r.GetRedirect() == nil && r.GetAnswer() == nil {
			r.Service = "web"
		}
		var err error
		if routes[n], err = registry.NormalRoute(r); err != nil {
			return "rejected: " + err.Error()
		}
	}
	first := routes[0]
	slices.Reverse(routes)
	return strings.Join(OverlapsOf([]*pb.Route{first}, slices.Values(routes)).Warnings(first, serving), "; ")
}

func TestWarnings_OfRoutes(t *testing.T) {
	rewrite := func(prefix, regex, by string) *pb.Route {
		return &pb.Route{Prefix: prefix, Rewrite: &pb.Rewrite{Regex: regex, Substitution: by}}
	}
	matching := func(regex string) *pb.Route { return &pb.Route{Match: &pb.RouteMatch{Regex: regex}} }
	redirect := func(m *pb.RouteMatch, to *pb.Redirect) *pb.Route { return &pb.Route{Match: m, Redirect: to} }
	answer := func(body string) *pb.Route { return &pb.Route{Answer: &pb.Answer{Status: 200, Body: body}} }
	post, plain := []string{"POST"}, map[string]string{"x-forwarded-proto": "http"}
	for _, tt := range []struct {
		route, other *pb.Route
		want         string
	}{
		{rewrite("/api", "^/api/(.*)", "/$1"), nil, "contains `$1`, which is used literally: write `\\1`"},
		{rewrite("/api", "^/api/(.*)", "/${1}"), nil, "write `\\1`"},
		{rewrite("/api", "^/api/(.*)", `/\1$is_args$args`), nil, "`$is_args`"},
		{rewrite("/api", "^/api/(.*)$", `/v2/\1`), nil, ""},
		{rewrite("/api", "^/api/(.*)", `\1`), nil, `turns /api/ into "", which does not start with`},
		{rewrite("/api", "^/api", ""), nil, `turns /api into ""`},
		{rewrite("/api/", "^/api", ""), nil, ""},
		{rewrite("/api", "^/api", ""), &pb.Route{Match: &pb.RouteMatch{Path: "/api"}}, ""},
		{rewrite("/", "^/api(/.*)", `\1`), nil, ""},
		{rewrite("/", `\.html$`, ""), nil, ""},
		{rewrite("/", "^/v[0-9]+", ""), nil, `turns /v1 into ""`},
		{rewrite("/api", "^/api(.*)", `/\1`), nil, "two slashes"},
		{rewrite("/u", "^/u/([0-9]+)", `/user?id=\1`), nil, ""},
		{rewrite("/u", "^/u/([0-9]+)", `/user?id=\1?a`), nil, `turns /u/1 into "/user?id=1?a", which contains a second`},
		{rewrite("/u", "^/u/(.+)", "/users/{id}"), nil, "must be percent-encoded"},
		{rewrite("/u", "^/u", "https://b.example/u"), nil, "does not start with"},
		{rewrite("/u", "^/u/(.*)", `/\1 break`), nil, "rejected: "},
		{rewrite("/u", "^/u", "/#top"), nil, "rejected: "},
		{rewrite("/api", "^/users", "/u"), nil, "never matches"},
		{rewrite("/api", "^/api/users", "/u"), nil, ""},
		{rewrite("/", `^/a\?b=1`, "/u"), nil, "without the query"},
		{&pb.Route{Rewrite: &pb.Rewrite{Path: "/100%"}}, nil, "does not start an escape"},
		{&pb.Route{Rewrite: &pb.Rewrite{Prefix: "/caf%C3%A9/thé"}}, nil, ""},
		{&pb.Route{Prefix: "/a$"}, nil, "use match.path"},
		{matching(`\.php$`), nil, "never matches"},
		{matching(`.*\.php$`), nil, ""},
		{matching(`^/api/`), nil, "matches only /api/"},
		{matching(`^/(a|b)$`), nil, ""},
		{answer("you are $remote_addr"), nil, "answer.body contains `$remote_addr`"},
		{answer(`{"$schema": "$5 or 10%, $hosted"}`), nil, ""},
		{redirect(nil, &pb.Redirect{Host: "b", Path: "/new$request_uri"}), nil, "redirect.path contains `$request_uri`"},
		{redirect(nil, &pb.Redirect{Host: "b", Scheme: "https", Port: 80}), nil, "redirect.port 80 is for http"},
		{redirect(nil, &pb.Redirect{Host: "b", Port: 443}), nil, "add `scheme: https`"},
		{redirect(&pb.RouteMatch{Headers: plain}, &pb.Redirect{Scheme: "https"}), nil, ""},
		{redirect(&pb.RouteMatch{Methods: post}, &pb.Redirect{Path: "/done", Status: 303}), nil, ""},
		{redirect(&pb.RouteMatch{Methods: post}, &pb.Redirect{Path: "/done", Status: 307}), nil, "redirect loop"},
		{redirect(&pb.RouteMatch{Query: map[string]string{"v": "1"}}, &pb.Redirect{Path: "/x"}), nil, "http://a/x?v=1, then http://a/x?v=1"},
		{redirect(&pb.RouteMatch{Regex: "/[a-z]+"}, &pb.Redirect{Path: "/x"}), nil, "redirect loop"},
		{redirect(nil, &pb.Redirect{Prefix: "/app"}), &pb.Route{Prefix: "/app"}, ""},
		{redirect(nil, &pb.Redirect{Prefix: "/app"}), &pb.Route{Match: &pb.RouteMatch{Path: "/app/"}}, "too many redirects: http://a/a redirects to http://a/app/a"},
		{&pb.Route{Match: &pb.RouteMatch{Methods: post}}, &pb.Route{Match: &pb.RouteMatch{Methods: []string{"GET", "POST"}}}, "the route is shadowed"},
		{&pb.Route{Match: &pb.RouteMatch{Methods: []string{"GET", "POST"}}}, &pb.Route{Match: &pb.RouteMatch{Methods: post}}, ""},
	} {
		routes := []*pb.Route{tt.route}
		if tt.other != nil {
			routes = append(routes, tt.other)
		}
		if got := warningsAbout(t, routes...); !strings.Contains(got, tt.want) || (tt.want == "") != (got == "") {
			t.Errorf("%v: %q, want %q", tt.route, got, tt.want)
		}
	}
}

func TestWarnings_OfPolicyText(t *testing.T) {
	set := func(name, value string) *pb.MessageChange {
		return &pb.MessageChange{Headers: &pb.HeaderChange{Set: map[string]string{name: value}}}
	}
	remove := func(name string) *pb.MessageChange {
		return &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{name}}}
	}
	for _, tt := range []struct {
		policy registry.TrafficPolicy
		want   string
	}{
		{&pb.Transform{Request: set("x-real-ip", "$remote_addr")}, "request.headers.set contains `$remote_addr`"},
		{&pb.Transform{Request: set("x-real-ip", "%[src]")}, "`%[src]`"},
		{&pb.Transform{Request: set("x-real-ip", "%DOWNSTREAM_REMOTE_ADDRESS%")}, "`%DOWNSTREAM_REMOTE_ADDRESS%`"},
		{&pb.Transform{Request: set("x-env", "100% caf%C3%A9 US$"), Lua: "-- $host"}, ""},
		{&pb.Transform{Request: set("x-forwarded-proto", "https"), Response: set("date", "x")}, ""},
		{&pb.Transform{Response: set("server", "shop")}, ""},
		{&pb.Transform{Response: remove("server"), Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE}}, "changes server"},
		{&pb.Transform{Request: set("x-real-ip", "${client_ip}")}, "use request.headers.set_template"},
		{&pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{SetTemplate: map[string]string{"a": "${host} $$x"}}}}, ""},
		{&pb.Transform{Response: remove("date")}, "removes date"},
		{&pb.Transform{Request: remove("x-envoy-original-path")}, "overwrites this header"},
		{&pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Header: "$http_x_user"}}}, "balance.hash.header contains `$http_x_user`"},
		{&pb.Telemetry{AccessLog: &pb.AccessLog{Format: "$remote_addr {status}"}}, "{client}"},
	} {
		all := fault.Texts(PolicyWarnings(tt.policy, serving, func(record.Kind, string) bool { return true }))
		got := strings.Join(slices.DeleteFunc(all, func(s string) bool { return strings.Contains(s, "gRPC") }), "; ")
		if !strings.Contains(got, tt.want) || (tt.want == "") != (got == "") {
			t.Errorf("%v: %q, want %q", tt.policy, got, tt.want)
		}
	}
}

// No path contradicts a warning that an expression never matches, and examples are matched.
func TestWarnings_NeverIsCertain(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	join := func(parts []string, most int) (text string) {
		for range random.IntN(most + 1) {
			text += parts[random.IntN(len(parts))]
		}
		return text
	}
	parts := []string{"^", "$", "/", "/", "a", "b", ".*", ".", `\?`, "(a|/b)", "[^/]+", "/?", "(?i)", "|"}
	for range 500 {
		expression := join(parts, 5) + "a?"
		r := &pb.Route{Prefix: "/" + join([]string{"a", "b", "a/"}, 2), WholeSegments: true, Rewrite: &pb.Rewrite{Regex: expression}}
		byPrefix, byRegex := wantedRoutes(r)[0], Route{Compare: CompareRegex, Prefix: expression}
		re, whole := regexp.MustCompile(expression), byRegex.pathMatcher()
		noRewrite, noMatch := neverRewrites(r) != "", !urlpath.MatchesSomePath(expression, true)
		for range 100 {
			path := "/" + join([]string{"a", "b", "/"}, 4)
			if noRewrite && byPrefix.matchesPath(path) && re.MatchString(path) || noMatch && whole(path) {
				t.Fatalf("%q with the prefix %q matches %q", expression, r.GetPrefix(), path)
			}
		}
		if examples := byPrefix.examplePaths(); !slices.Contains(examples, r.GetPrefix()) {
			t.Fatalf("the examples of %q are %q", r.GetPrefix(), examples)
		}
	}
}

func TestResult(t *testing.T) {
	for _, tt := range []struct {
		route *pb.Route
		want  string
	}{
		{&pb.Route{Rewrite: &pb.Rewrite{Prefix: "/app"}}, "/app/users?a=1"},
		{&pb.Route{Rewrite: &pb.Rewrite{Path: "/one"}}, "/one?a=1"},
		{&pb.Route{Rewrite: &pb.Rewrite{Regex: "s(e)", Substitution: `\1x$1`}}, "/uex$1rs?a=1"},
		{&pb.Route{Redirect: &pb.Redirect{Prefix: "/app"}}, "http://a:8080/app/users?a=1"},
		{&pb.Route{Redirect: &pb.Redirect{Scheme: "https"}}, "https://a/users?a=1"},
		{&pb.Route{Redirect: &pb.Redirect{Host: "b", Path: "/x"}}, "http://b/x?a=1"},
		{&pb.Route{Service: "web"}, ""},
	} {
		if got := wantedRoutes(tt.route)[0].Result(Request{Host: "a:8080", Path: "/users?a=1"}); got != tt.want {
			t.Errorf("%v: %q, want %q", tt.route, got, tt.want)
		}
	}
}
