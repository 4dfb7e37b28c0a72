package router

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/testgrpc"
)

// named returns a route that responds with status 200, in the text format of protobuf.
func named(name, match string) string {
	return fmt.Sprintf("routes {name: %q match {%s} direct_response {status: 200}} ", name, match)
}

func virtualHost(t testing.TB, domain, routes string) *routev3.VirtualHost {
	t.Helper()
	m := &routev3.VirtualHost{}
	if err := prototext.Unmarshal(fmt.Appendf(nil, "name: %q domains: %[1]q %s", domain, routes), m); err != nil {
		t.Fatal(err)
	}
	return m
}

func put(t testing.TB, h *handler, domain, routes string) {
	t.Helper()
	if err := h.table.PutHost(virtualHost(t, domain, routes)); err != nil {
		t.Fatal(err)
	}
}

func newHandler(t testing.TB, settings string) *handler {
	t.Helper()
	l := &pb.GatewayListener{}
	testgrpc.FromText(t, l, `name: "web" `+settings)
	h, err := New(nil, nil).Handler(&pb.BuiltinListener{Settings: l}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return h.(*handler)
}

func get(url string, headers ...string) *message.Request {
	host, path, _ := strings.Cut(url, "/")
	q := &message.Request{
		Conn:     &message.Conn{Remote: netip.MustParseAddrPort("10.0.0.1:1234")},
		Protocol: "HTTP/1.1", Method: "GET", Authority: host, Target: "/" + path, Length: message.UnknownLength,
	}
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		q.Header.Add(name, value)
	}
	return q
}

// expect checks the name of the route that responds with 200, or else the status and the location.
func expect(t *testing.T, h *handler, q *message.Request, want string) {
	t.Helper()
	url, res := q.Authority+q.Target, h.Serve(q)
	got := strings.TrimSpace(fmt.Sprint(res.Status, " ", res.Header.Get("location")))
	if got == "200" {
		got = q.Route.Name
	}
	if got != want {
		t.Errorf("%s on {%v}: got %q, want %q", url, h.settings, got, want)
	}
}

func TestHandler_PathSettings(t *testing.T) {
	const merge, keep = "normalize_slashes: true", "normalize_slashes: true keep_slashes: true"
	for _, c := range []struct{ settings, url, want string }{
		{"", "a//admin", "404"},
		{"", "a/x/../%61dmin", "admin"},
		{"", "a/admin%00", "400"},
		{"", "a/admin/é?é", "admin"},
		{"", "a:x/admin", "400"},
		{merge, "a//admin", "admin"},
		{keep, "a/admin%2Fx", "admin"},
		{merge, "a/moved//x", "301 http://b/moved/x"},
		{keep, "a/moved//x", "301 http://b/moved//x"},
		{keep, "a//old//x?q", "301 http://a/new/x?q"},
		{merge + " redirect_https: true", "a.:80//admin", "301 https://a/admin"},
	} {
		h := newHandler(t, c.settings)
		put(t, h, "a", named("admin", `path_separated_prefix: "/admin"`)+`
			routes {match {prefix: "/moved"} redirect {host_redirect: "b"}}
			routes {match {prefix: "/old"} redirect {prefix_rewrite: "/new"}}`)
		expect(t, h, get(c.url), c.want)
	}
}

func TestHandler_Conditions(t *testing.T) {
	for condition, want := range map[string]string{
		`headers {name: "X-A" string_match {exact: "2"}}`:                                                                       "yes",
		`headers {name: "x-a" string_match {exact: "2"} invert_match: true}`:                                                    "404",
		`headers {name: "x-a" present_match: false}`:                                                                            "404",
		`headers {name: "x_b" present_match: false}`:                                                                            "yes",
		`headers {name: "c" string_match {exact: "2"} invert_match: true}`:                                                      "404",
		`headers {name: "c" string_match {exact: "2"} invert_match: true treat_missing_header_as_empty: true}`:                  "yes",
		`headers {name: ":method" string_match {exact: "GET"} invert_match: true}`:                                              "404",
		`headers {name: ":path" string_match {contains: "?q"}}`:                                                                 "yes",
		`query_parameters {name: "q" string_match {safe_regex {regex: "1"}}}`:                                                   "404",
		`query_parameters {name: "q" string_match {prefix: "1"}}`:                                                               "yes",
		`filter_state {key: "supercluster.listener" string_match {exact: "web"}}`:                                               "yes",
		`filter_state {key: "supercluster.client" address_match {ranges {address_prefix: "192.0.2.0" prefix_len {value: 24}}}}`: "yes",
	} {
		t.Run(condition, func(t *testing.T) {
			h := newHandler(t, "drop_underscore_headers: true trusted_hops: 1")
			put(t, h, "a", named("yes", `prefix: "/" `+condition))
			expect(t, h, get("a/?q=12", "x-a: 1", "x-a: 2", "x_b: 1", "x-forwarded-for: 192.0.2.1"), want)
		})
	}
}

func TestHandler_SeparateHosts(t *testing.T) {
	h := newHandler(t, `separate_hosts: ["a.example", "*.example"]`)
	for url, want := range map[string]string{"a.example/": "421", "c.d.example:443/": "404", "other/": "421"} {
		q := get(url)
		q.Conn.TLS = &tls.ConnectionState{ServerName: "b.example"}
		expect(t, h, q, want)
	}
}

func TestTable_Hosts(t *testing.T) {
	h := newHandler(t, "")
	domains := []string{"a.shop.example", "*.shop.example", "*.example", "*"}
	for _, domain := range domains {
		put(t, h, domain, named(domain, `prefix: "/"`))
	}
	expect(t, h, get(".example/"), "*")
	for _, domain := range domains {
		commit := h.table.Stage()
		h.table.RemoveHost(domain)
		expect(t, h, get("A.shop.example.:80/"), domain)
		commit()
	}
	expect(t, h, get("a.shop.example/"), "404")
}

func TestTable_UnknownConditionBlocksLaterRoutes(t *testing.T) {
	for _, match := range []string{`safe_regex {regex: "("}`, `prefix: "/x" tls_context {}`, `prefix: "/x" filter_state {key: "other"}`} {
		h := newHandler(t, "")
		routes := named("first", `path: "/first"`) + named("unknown", match) + named("rest", `prefix: "/"`)
		if h.table.PutHost(virtualHost(t, "a", routes)) == nil {
			t.Errorf("%s is accepted", match)
		}
		expect(t, h, get("a/first"), "first")
		expect(t, h, get("a/other"), "503")
	}
}

func TestHost_IndexFindsTheFirstMatch(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	path := func() string { return "/" + strings.ReplaceAll(fmt.Sprintf("%b", 1+rnd.IntN(40)), "10", "/a") }
	kinds := []string{`prefix: "%s"`, `path: "%s"`, `path_separated_prefix: "%s"`, `safe_regex {regex: "%s?1"}`}
	for range 30 {
		h, routes := newHandler(t, ""), ""
		for n := range 3 * maxScanned {
			routes += named(fmt.Sprint(n), fmt.Sprintf(kinds[rnd.IntN(len(kinds))], path()))
		}
		put(t, h, "a", routes)
		indexed := h.table.hostsFor(nil, "a")[0]
		scanned := &host{entries: indexed.entries}
		for range 50 {
			q := get("a/")
			q.Path = path()
			if indexed.find(q, false) != scanned.find(q, false) {
				t.Fatalf("the index finds another route for %s among %s", q.Path, routes)
			}
		}
	}
}

func TestInheritedRoutes_FailClosed(t *testing.T) {
	h := newHandler(t, "")
	link := func(field, value string) string {
		const format = `metadata {filter_metadata {key: "supercluster.inherits" value {fields {key: %q value {string_value: %q}}}}}`
		return fmt.Sprintf(format, field, value)
	}
	put(t, h, "a", named("own", `path: "/own"`)+link("host", "*"))
	expect(t, h, get("a/own"), "own")
	expect(t, h, get("a/other"), "503")
	put(t, h, "*", named("wide", `path: "/wide"`))
	expect(t, h, get("a/wide"), "wide")
	expect(t, h, get("a/other"), "404")
	put(t, h, "*", named("wide", `path: "/wide"`)+link("owner", "another"))
	expect(t, h, get("a/wide"), "503")
	put(t, h, "*", link("host", "a"))
	expect(t, h, get("a/other"), "503")
}

// selection returns a function that normalizes a request and finds its route.
func selection(t testing.TB, url string) func() {
	h, rest, many := newHandler(t, "normalize_slashes: true"), named("rest", `prefix: "/"`), ""
	for n := range 100 {
		many += named("many", fmt.Sprintf(`path_separated_prefix: "/api/%d"`, n))
	}
	put(t, h, "shop.example", named("unsafe", `prefix: "/" headers {name: ":method" string_match {exact: "GET"} invert_match: true}`)+rest)
	put(t, h, "*.many.example", many)
	put(t, h, "beta.example", named("beta", `prefix: "/" headers {name: "x-beta" string_match {exact: "1"}}
		headers {name: ":method" string_match {exact: "GET"}} query_parameters {name: "page" string_match {exact: "2"}}
		filter_state {key: "supercluster.listener" string_match {exact: "web"}}`))
	q := get(url, "accept: */*", "user-agent: test", "x-beta: 1")
	target := q.Target
	return func() {
		q.Target, q.Listener = target, "web"
		valid := h.normalize(q)
		q.Path, _, _ = strings.Cut(q.Target, "?")
		var few [1]*host
		if !valid || h.table.hostsFor(few[:0], q.Authority)[0].find(q, false) == nil {
			t.Fatalf("%s has no route", url)
		}
	}
}

func TestSelection_DoesNotAllocate(t *testing.T) {
	for _, url := range []string{"shop.example:80/api/users", "beta.example/users?page=2"} {
		if n := testing.AllocsPerRun(100, selection(t, url)); n != 0 {
			t.Errorf("%s: %v allocations", url, n)
		}
	}
}

func BenchmarkSelection(b *testing.B) {
	for _, c := range []struct{ name, url string }{
		{"root", "shop.example/"},
		{"plain", "shop.example/api/users/42?page=2"},
		{"indexed", "a.many.example/api/42/users"},
		{"conditions", "beta.example/users?page=2"},
		{"escaped", "shop.example//api/caf%C3%A9%2Fx?page=2"},
	} {
		b.Run(c.name, func(b *testing.B) {
			run := selection(b, c.url)
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
		})
	}
}
