package ir

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/xds/internal/callmatch"
	"supercluster/xds/merging"
)

func TestWarnings_OfPrioritiesAndListeners(t *testing.T) {
	for _, tt := range []struct{ route, other, want string }{
		{`prefix: "/a/b"`, `priority: 1 match {starts_with: "/a"}`, "shadowed and never matches: route \"l\" receives the requests for a/a/b: the higher priority wins"},
		{`prefix: "/a"`, `priority: 1 listeners: "x"`, ""},
		{`listeners: "x"`, `priority: 1 listeners: ["x", "y"]`, "shadowed"},
		{`listeners: "x"`, `listeners: "y"`, ""},
		{`listeners: "x"`, `prefix: "/"`, ""},
		{`match {clients: "10.0.0.0/8"}`, `prefix: "/"`, ""},
		{`match {starts_with: "/."}`, "", ""},
		{`listeners: "http" redirect {scheme: "https"}`, "", ""},
		{`listeners: "http" redirect {url: "https://${host}${uri}"}`, "", ""},
		{`listeners: "https" redirect {url: "http://${host}${uri}"}`, "", ""},
		{`redirect {scheme: "https"}`, `listeners: "https"`, ""},
		{`redirect {scheme: "https"} match {except {header_patterns {key: "x-forwarded-proto" value: "https"}}}`, "", ""},
		{`redirect {url: "https://${host}${uri}"} match {headers {key: "x-forwarded-proto" value: "http"}}`, "", ""},
		{`redirect {url: "https://${host}${uri}"}`, "", "redirect loop"},
		{`listeners: "http" redirect {url: "/x"}`, "", "redirect loop"},
		{`redirect {url: "https://b$request_uri"}`, "", "variables in braces"},
		{`redirect {url: "https://b/$$x${uri}"}`, "", ""},
		{`redirect {host: "b" regex: "/(.*)" substitution: "/$1"}`, "", "write `\\1`"},
	} {
		routes := []*pb.Route{testgrpc.FromText(t, &pb.Route{}, tt.route)}
		if tt.other != "" {
			routes = append(routes, testgrpc.FromText(t, &pb.Route{}, tt.other))
		}
		if got := warningsAbout(t, routes...); !strings.Contains(got, tt.want) || (tt.want == "") != (got == "") {
			t.Errorf("%s beside %s: %q, want %q", tt.route, tt.other, got, tt.want)
		}
	}
}

// A client that cannot evaluate a condition does not get the route.
func TestConditions_RefuseGRPCCallsOnlyIfTheyCanBeTrue(t *testing.T) {
	pattern := func(name, regex string) string {
		return `header_patterns {key: "` + name + `" value: "` + regex + `"} `
	}
	except := func(name, regex string) string { return `except {` + pattern(name, regex) + `}` }
	const agent = "user-agent"
	for match, want := range map[string]bool{
		pattern(agent, "(?i).*(bot|curl|python-requests).*"): false,
		pattern(agent, ".*"):                                      true,
		pattern(agent, ".*java.*"):                                true,
		pattern(agent, "(?i)bot|GRPC-dotnet/.*"):                  true,
		pattern(agent, ".+") + except(agent, "grpc-.*"):           false,
		pattern(agent, ".*bot.*") + pattern("grpc-timeout", ".*"): false,
		`headers {key: "user-agent" value: "BadBot"}`:             false,
		`headers {key: "user-agent" value: "grpc-go/1.20.0"}`:     true,
		except(agent, "Mozilla.*"):                                true,
		except(agent, "grpc-go.*"):                                true,
		except(agent, ".+"):                                       false,
		pattern("te", ".*chunked.*"):                              false,
		`headers {key: "te" value: "trailers"}`:                   true,
		except("te", "trailers"):                                  false,
		except("te", "gzip"):                                      true,
		pattern("grpc-encoding", "gzip"):                          true,
		except("grpc-timeout", ".*"):                              true,
		pattern(":path", "(/a[?]b|.*[?]c)+"):                      false,
		pattern(":path", "/a([?].*)?|/b[?]"):                      true,
		pattern("x-key-bin", "a.*"):                               true,
	} {
		if got := callmatch.Used(testgrpc.FromText(t, &pb.Route{}, `answer {status: 403} match {`+match+`}`)); got != want {
			t.Errorf("%s: refuses calls: %t, want %t", match, got, want)
		}
	}
}

func TestConditions_OfSidecarsAndGRPCClients(t *testing.T) {
	for text, want := range map[string][2]bool{
		`priority: -1 match {starts_with: "/a"}`: {true, true},
		`match {host_pattern: "a"}`:              {true, true},
		`match {except {methods: "GET"}}`:        {true, true},
		`match {except {paths: "/a"}}`:           {true, false},
		`match {clients: "::1"}`:                 {false, false},
		`match {except {clients: "::1"}}`:        {false, false},
		`listeners: "a"`:                         {false, false},
	} {
		r := testgrpc.FromText(t, &pb.Route{Name: "r"}, text)
		m := &Mesh{namespaces: map[string]*namespace{"default": {hosts: map[string]*hostRules{"*": {routes: wantedRoutes(r)}}}}}
		h, _ := m.Host(RoleSidecar, "default", "*")
		if got := [2]bool{len(h.Routes) > 0, callmatch.Used(r)}; got != want {
			t.Errorf("%s: sidecars and gRPC clients serve it: %v, want %v", text, got, want)
		}
	}
}

// An exception is a regular expression, so /admin;.css must not avoid a limit.
func TestSpellings_OfAnException(t *testing.T) {
	limited := wantedRoutes(testgrpc.FromText(t, &pb.Route{}, `name: "a" service: "web" prefix: "/app" match {except {paths: ".*\\.css"}}`))[0]
	limited.Policies.Limit = &pb.LimitLevels{Levels: []*pb.Limit{{Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE}}}}
	h := Host{Routes: append([]Route{limited}, wantedRoutes(&pb.Route{Name: "b", Service: "web"})...)}
	for path, want := range map[string]bool{"/app/admin;.css": true, "/app/a.css": false, "/other;a": false} {
		if got := slices.ContainsFunc(h.Spellings(), func(s Spelling) bool { return s.matches(Request{Path: path}.routed()) }); got != want {
			t.Errorf("%s is rejected: %t", path, got)
		}
	}
}

func TestMerge_HeaderTemplates(t *testing.T) {
	general := testgrpc.FromText(t, &pb.HeaderChange{}, `
		set {key: "a" value: "1"} set_template [{key: "b" value: "1"}, {key: "c" value: "1"}] add_template {key: "d" value: "1"} skip_errors: ["a", "c"]
		replace [{name: "location" find: "general"}, {name: "b" find: "general"}]`)
	special := testgrpc.FromText(t, &pb.HeaderChange{}, `
		set_template {key: "a" value: "2"} remove: "b" add {key: "d" value: "2"} replace {name: "location" find: "special"}`)
	want := testgrpc.FromText(t, &pb.HeaderChange{}, `
		set_template [{key: "a" value: "2"}, {key: "c" value: "1"}] remove: "b" add {key: "d" value: "2"} skip_errors: "c"
		replace [{name: "location" find: "special"}, {name: "location" find: "general"}]`)
	if merging.OverridePart(general.ProtoReflect(), special.ProtoReflect()); !proto.Equal(general, want) {
		t.Errorf("got %v\nwant %v", general, want)
	}
}
