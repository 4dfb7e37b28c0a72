package httpserver

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/encoding/protowire"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
)

// futureField is a field that no message declares.
var futureField = protowire.AppendVarint(protowire.AppendTag(nil, 9999, protowire.VarintType), 1)

func TestUnknownConfigurationFailsClosed(t *testing.T) {
	const edits = "type.googleapis.com/supercluster.v1.BuiltinRoute"
	future := fmt.Sprintf(`typed_per_filter_config { key: "supercluster.route" value { type_url: %q value: %q } }`, edits, futureField)
	for name, c := range map[string]struct {
		host, route, match, action string
		// others is the status of the route that follows.
		others int
	}{
		"filter":          {route: `typed_per_filter_config { key: "envoy.filters.http.rbac" value { [` + edits + `] {} } }`, others: 200},
		"future field":    {route: future, others: 200},
		"field of route":  {route: `request_headers_to_remove: "a"`, others: 200},
		"field of action": {action: `rate_limits {}`, others: 200},
		"retry condition": {action: `retry_policy { retry_on: "future" }`, others: 200},
		"future value":    {action: `request_mirror_policies { runtime_fraction { default_value { denominator: 9 } } }`, others: 200},
		"field of match":  {match: `case_sensitive {}`, others: 503},
		"condition":       {match: `filter_state { key: "future" }`, others: 503},
		"field of host":   {host: `require_tls: ALL`, others: 503},
	} {
		t.Run(name, func(t *testing.T) {
			p := start(t, h1, h1)
			p.strictBackend()
			err := p.table.PutHost(p.host(fmt.Sprintf(`%s routes { %s match { prefix: "/admin" %s } route { cluster: "web" %s } }
				routes { match { prefix: "/" } route { cluster: "web" } }`, c.host, c.route, c.match, c.action)))
			equal(t, "rejected", err != nil, true)
			equal(t, "status", p.send(p.get("/admin")).StatusCode, 503)
			equal(t, "status of another route", p.send(p.get("/")).StatusCode, c.others)
		})
	}
}

func TestUnknownSharedSettingFailsClosed(t *testing.T) {
	p := start(t, h1, h1)
	p.strictBackend()
	equal(t, "routes rejected", p.table.PutRoutes(&routev3.RouteConfiguration{RequestHeadersToRemove: []string{"a"}}) != nil, true)
	equal(t, "status", p.send(p.get("/admin")).StatusCode, 503)
	check(t, p.table.PutRoutes(&routev3.RouteConfiguration{}))
	p.expectHealthy()

	listener := &pb.BuiltinListener{}
	listener.ProtoReflect().SetUnknown(futureField)
	_, err := p.table.Handler(listener, nil, nil)
	equal(t, "listener rejected", err != nil, true)
}

func randomPath(random *rand.Rand) (path string) {
	for range 1 + random.IntN(3) {
		path += []string{"/a", "/ab", "/b", "/A"}[random.IntN(4)]
	}
	return path
}

// randomMatch returns the fields of a match, and an expression for the methods and paths that it selects.
func randomMatch(random *rand.Rand) (string, *regexp.Regexp) {
	path, field, method := randomPath(random), "", "[A-Z]+"
	switch random.IntN(4) {
	case 0:
		field = fmt.Sprintf("path: %q", path)
	case 1:
		path = path[:len(path)-random.IntN(2)]
		field, path = fmt.Sprintf("prefix: %q", path), path+".*"
	case 2:
		field, path = fmt.Sprintf("path_separated_prefix: %q", path), path+"(/.*)?"
	default:
		forms := []string{"%s", "^%s$", "%s?", "%s*/b", "^%s|/b/.*", "(?i)%s", "(%s)+", ".*%s", "(^%s)?/a", `\A%s/.`}
		path = fmt.Sprintf(forms[random.IntN(len(forms))], path)
		field = fmt.Sprintf("safe_regex { regex: %q }", path)
	}
	if n := random.IntN(4); n < 2 {
		field += fmt.Sprintf(` headers { name: ":method" string_match { exact: "GET" } invert_match: %t }`, n == 1)
		method = []string{"GET", "POST"}[n]
	}
	return field, regexp.MustCompile("^(?:" + path + ")$|^" + method + "$")
}

func TestRouteIndexEqualsLinearScan(t *testing.T) {
	p := newProxy(t)
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var routes strings.Builder
		var model []*regexp.Regexp
		for n := range 1 + random.IntN(60) {
			match, selected := randomMatch(random)
			fmt.Fprintf(&routes, "routes { name: \"%d\" match { %s } direct_response { status: 200 } }\n", n, match)
			model = append(model, selected)
		}
		check(t, p.table.PutHost(p.host(routes.String())))
		for n := range 100 {
			method, path, got := []string{"GET", "POST"}[n%2], randomPath(random)+"/"[:random.IntN(2)], "-1"
			r := &message.Request{Conn: &message.Conn{}, Method: method, Authority: "a", Target: path + "?/a"}
			if p.handler.Serve(r); r.Route != nil {
				got = r.Route.Name
			}
			want := slices.IndexFunc(model, func(m *regexp.Regexp) bool { return m.MatchString(method) && m.MatchString(path) })
			if got != fmt.Sprint(want) {
				t.Fatalf("seed %d: %s %s selects route %s, want %d of\n%s", seed, method, path, got, want, routes.String())
			}
		}
	}
}

func TestStagedHostsWaitForTheCommit(t *testing.T) {
	p := start(t, h1, h1)
	p.strictBackend()
	commit := p.table.Stage()
	check(t, p.table.PutHost(p.host(`routes { match { prefix: "/" } direct_response { status: 403 } }`)))
	equal(t, "status before", p.send(p.get("/")).StatusCode, 200)
	commit()
	equal(t, "status after", p.send(p.get("/")).StatusCode, 403)
}
