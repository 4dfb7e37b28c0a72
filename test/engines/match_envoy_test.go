package engines

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/ir"
)

// legacyRoute writes a route without whole-segment matching, like old versions.
func (r *registryOf) legacyRoute(t failer, route *pb.Route) {
	t.Helper()
	r.Put(t, record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindRoute, Name: route.GetName()}, 0, route)
}

// asked is a request and the expected answer: the name of a backend, or a status.
type asked struct{ host, path, want string }

// requireAnswers requests each path from Envoy unchanged.
func (e *envoy) requireAnswers(t *testing.T, all []asked) {
	t.Helper()
	for _, a := range all {
		if got := e.ask(t, a.host, a.path); got != a.want {
			t.Errorf("%s%s: %s, want %s", a.host, a.path, got, a.want)
		}
	}
}

func (e *envoy) ask(t *testing.T, host, path string) string {
	t.Helper()
	conn, err := net.DialTimeout("tcp", e.listen, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", path, host)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return strconv.Itoa(res.StatusCode)
	}
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return err.Error()
	}
	name, _, _ := strings.Cut(string(body), " ")
	return name
}

func TestEnvoy_MatchesSegmentsAndWiderHosts(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	for _, name := range []string{"one", "two", "three"} {
		r.Register(t, name, runBackend(t, name).Port)
	}
	r.Route(t, "api", "shop.example", "/api", "one")
	r.Route(t, "below", "shop.example", "/below/", "one")
	r.legacyRoute(t, &pb.Route{Name: "old", Hosts: []string{"shop.example"}, Prefix: "/old", Service: "one"})
	r.Route(t, "wild", "*.example", "/wild", "two")
	r.Route(t, "all", "*", "/", "three")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/api"); return code == 200 })
	e.requireAnswers(t, []asked{
		{"shop.example", "/api", "one"},
		{"shop.example", "/api?x=1", "one"},
		{"shop.example", "/api/v1", "one"},
		{"shop.example", "/apiary", "three"},
		{"shop.example", "/below/x", "one"},
		{"shop.example", "/below", "three"},
		{"shop.example", "/oldest", "one"},
		{"shop.example", "/wild/x", "two"},
		{"shop.example:8080", "/wild", "two"},
		{"other.example", "/wild", "two"},
		{"other.example", "/api", "three"},
		{"other.org", "/wild", "three"},
	})
	requireNoNacks(t, s)
}

// A route's prefix matches paths in every form in which clients send them. Each row is a prefix and paths as sent.
func TestEnvoy_MatchesWhatClientsSend(t *testing.T) {
	envoyBinary(t)
	table := []struct {
		prefix string
		paths  []string
	}{
		{"/café", []string{"/caf%C3%A9", "/caf%c3%a9/x", "/caf%C3%A9?x=1"}},
		{"/caf%c3%a9", []string{"/caf%C3%A9", "/caf%c3%a9"}},
		{"//a", []string{"//a", "//a/b"}},
		{"/a//b/", []string{"/a//b/", "/a//b/c"}},
		{"/%7Euser", []string{"/~user", "/%7Euser/x", "/%7euser"}},
		{"/~user", []string{"/~user", "/%7Euser"}},
		{"/q/%2f/x", []string{"/q/%2F/x", "/q/%2f/x/y"}},
		{"/a%20b", []string{"/a%20b/c"}},
		{"/a+b", []string{"/a+b"}},
		{"/a;v=1", []string{"/a;v=1/x"}},
		{"/Products(1)!", []string{"/Products(1)!", "/Products%281%29%21"}},
		{"/x-*", []string{"/x-*/_search", "/x-%2A"}},
		{"/100%", []string{"/100%25"}},
		{"/%7Bid%7D", []string{"/{id}", "/%7bid%7d"}},
		{"/x/%2A(1)", []string{"/x/*(1)", "/x/%2A(1)", "/x/%2A%281%29"}},
		{"/%41pi", []string{"/Api"}},
		{"/dots", []string{"/x/../dots", "/./dots"}},
	}
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Route(t, "first", "first.example", "/", "web")
	var all []asked
	for n, row := range table {
		host := fmt.Sprintf("h%d.example", n)
		r.Route(t, fmt.Sprint("r", n), host, row.prefix, "web")
		for _, path := range row.paths {
			all = append(all, asked{host, path, "web"})
		}
		all = append(all, asked{host, "/other", "404"})
	}
	// Routes of old versions match as before, or more.
	for n, prefix := range []string{"/*", "/{id}", "/café", "/a%zz", `/a\b`, "/a%2"} {
		r.legacyRoute(t, &pb.Route{Name: fmt.Sprint("old", n), Hosts: []string{fmt.Sprintf("old%d.example", n)}, Prefix: prefix, Service: "web"})
	}
	all = append(all, asked{"old0.example", "/*", "web"}, asked{"old0.example", "/a", "404"}, asked{"old1.example", "/{id}", "web"},
		asked{"old2.example", "/caf%C3%A9teria", "web"}, asked{"old5.example", "/a%2Fb", "web"})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("first.example", "/"); return code == 200 })
	e.requireAnswers(t, all)
	requireNoNacks(t, s)
}

// sent returns the paths that clients send for a text: Go for a URL, Go for a path, and a browser.
func sent(text string) []string {
	var all []string
	// Go escapes a URL with non-ASCII letters again as a whole, which turns an escaped slash into a slash.
	ascii := !strings.ContainsFunc(text, func(c rune) bool { return c >= 0x80 })
	if u, err := url.Parse("http://shop.example" + text); err == nil && (ascii || !strings.Contains(strings.ToUpper(text), "%2F")) {
		all = append(all, u.EscapedPath())
	}
	if !strings.Contains(text, "%") {
		all = append(all, (&url.URL{Path: text}).EscapedPath())
	}
	browser := ""
	for _, c := range []byte(text) {
		if c >= 0x80 || strings.IndexByte(" \"<>^`{}", c) >= 0 {
			browser += fmt.Sprintf("%%%02X", c)
		} else {
			browser += string(rune(c))
		}
	}
	return append(all, browser)
}

// Every accepted prefix matches, at an edge and in a sidecar.
func testEnvoy_MatchesEveryPrefixThatIsAccepted(t *testing.T) {
	envoyBinary(t)
	parts := []string{
		"a", "B", "7", "-", "_", ".", "..", "~", "é", "日本", "/", "/", "/", "//", "%7E", "%7e", "%c3%A9", "%2F", "%2f", "%20", "%25", "%2e", "%41",
		"+", ";v=1", "!", "(1)", "*", "[x]", "@", "$", "&", "=", ",", "'", ":", "|", "{id}", "\\", "^", "%5B", "%2A", "%7B", "%00", "%0a", "%7F", "%C0",
	}
	random := rand.New(rand.NewPCG(1, 2))
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Route(t, "first", "first.example", "/", "web")
	var all []asked
	for n := 0; n < 300; {
		prefix := "/"
		for range 1 + random.IntN(6) {
			prefix += parts[random.IntN(len(parts))]
		}
		host := fmt.Sprintf("h%d.example", n)
		op, _, err := registry.PutRouteOp(r.View(), &pb.Route{Name: fmt.Sprint("r", n), Hosts: []string{host}, Prefix: prefix, Service: "web"}, 0, registry.Write{})
		if err != nil {
			continue
		}
		r.Write(t, op, nil)
		n++
		for _, path := range sent(prefix) {
			all = append(all, asked{host, path, "web"}, asked{host, strings.TrimSuffix(path, "/") + "/x", "web"})
		}
	}
	s := start(t, r)
	for _, role := range byEngine(t, []ir.Role{ir.RoleEdge, ir.RoleSidecar}, []ir.Role{ir.RoleEdge}) {
		t.Run(string(role), func(t *testing.T) {
			o := envoyOptions(t, s.address)
			o.Role = string(role)
			e := runEnvoyWith(t, o)
			wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("first.example", "/"); return code == 200 })
			e.requireAnswers(t, all)
		})
	}
	requireNoNacks(t, s)
}

func TestEnvoy_Hosts(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	for n, host := range []string{"bücher.example", "*.Wild.example", "::1", "10.0.0.1", "a_b.example"} {
		r.Route(t, fmt.Sprint("r", n), host, "/", "web")
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("10.0.0.1", "/"); return code == 200 })
	e.requireAnswers(t, []asked{
		{"xn--bcher-kva.example", "/", "web"},
		{"XN--Bcher-KVA.example:80", "/", "web"},
		{"a.wild.example", "/", "web"},
		{"b.a.wild.example", "/", "web"},
		{"wild.example", "/", "404"},
		{"[::1]", "/", "web"},
		{"[::1]:8080", "/", "web"},
		{"10.0.0.1:8080", "/", "web"},
		{"a_b.example", "/", "web"},
	})
	requireNoNacks(t, s)
}

// A sidecar serves the services of its namespace by their DNS names.
func TestEnvoy_SidecarKnowsTheNamesOfDNS(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Register(t, "api", runBackend(t, "api").Port)
	r.Route(t, "some", "api.service.sc.internal", "/web", "web")
	s := start(t, r, func(c *xds.Config) { c.Domains = []string{"sc.internal", "Consul.", "consul"} })
	o := envoyOptions(t, s.address)
	o.Role = string(ir.RoleSidecar)
	e := runEnvoyWith(t, o)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("web", "/"); return code == 200 })
	e.requireAnswers(t, []asked{
		{"web", "/", "web"},
		{"web.default", "/", "web"},
		{"web.service.sc.internal", "/", "web"},
		{"web.service.sc.internal:8080", "/", "web"},
		{"web.service.consul", "/", "web"},
		{"web.service.default.ns.sc.internal", "/", "web"},
		{"web.service.global.sc.internal", "/", "web"},
		{"api.service.sc.internal", "/", "api"},
		{"api.service.sc.internal", "/web", "web"},
		{"v1.web.service.sc.internal", "/", "404"},
		{"web.service.dc1.sc.internal", "/", "404"},
	})
	requireNoNacks(t, s)
}
