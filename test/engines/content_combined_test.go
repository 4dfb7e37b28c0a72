package engines

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// No other spelling of a path reaches the files that another route or a rule hides.
func testHiddenFiles(t *testing.T, s *contentSite) {
	names := []string{"private", ".git", "~ann", "a@b", "a+b", "a,b", "a:b", "a(1)", "a=b"}
	root := filepath.Join(s.allowed, "hiding")
	s.Routing(t, "hiding", &pb.Route{Match: &pb.RouteMatch{StartsWith: "/hiding"}, Files: &pb.Files{Root: root, StripPrefix: "/hiding"}})
	for n, name := range names {
		tree(t, root, map[string]string{name + "/a.txt": "secret", "open/" + name: "open"})
		s.Routing(t, fmt.Sprint("hiding-", n), &pb.Route{Prefix: "/hiding/" + name, Answer: &pb.Answer{Status: 403}})
	}
	s.sync(t)
	for _, name := range names {
		s.expect(t, "GET /hiding"+name+"/a.txt", "404*")
		s.expect(t, "GET /hiding/open/"+name, "200 open")
		for at := range len(name) {
			encoded := fmt.Sprintf("%s%%%02x%s", name[:at], name[at], name[at+1:])
			if res := s.expect(t, "GET /hiding/"+encoded+"/a.txt", "*"); res.StatusCode == http.StatusOK {
				t.Errorf("%s was served", encoded)
			}
		}
	}
	s.expect(t, "GET /hiding/PRIVATE/a.txt", "404 not found")
	tree(t, root, map[string]string{"open/Private": "open", "open/я": "open"}) // with these, the proxy lists the directory
	s.expect(t, "GET /hiding/open/private", "200 open")
	s.expect(t, "GET /hiding/open/%D1%8F", "200 open")
	s.expect(t, "GET /hiding/open/%C3%a9", "301", "<location: /hiding/open/%C3%A9")
	s.expect(t, "GET /hiding/open/a%40b?c", "301", "<location: /hiding/open/a@b?c")
	for n := range names { // they would affect the other files of the host
		s.DeleteRoute(t, fmt.Sprint("hiding-", n))
	}
	s.sync(t)
	s.expect(t, "GET /hiding/open/a%40b", "200 open")
}

// Templates neither exceed what Envoy accepts nor multiply each other's results.
func testLargeTemplates(t *testing.T, s *contentSite) {
	longest := "${query." + strings.Repeat("[", 64) + "|query." + strings.Repeat(".", 64) + "}"
	s.transform(t, "longest", "echo", &pb.Transform{Response: setting("x-long", strings.Repeat("%", 1440)+strings.Repeat(longest, 8))})
	s.transform(t, "widest", "echo", &pb.Transform{Response: setting("x-long", strings.Repeat("%", 3950)+strings.Repeat("${query.a|query.b}", 8))})
	s.Routing(t, "growing", &pb.Route{Prefix: "/growing", Answer: &pb.Answer{Status: 200}})
	s.Attach(t, onRoute, "growing", &pb.Transform{
		Request: setting("x-b", strings.Repeat("${header.x-a}", 16)), Response: setting("x-c", "${header.x-b}"),
	})
	s.sync(t)
	s.expect(t, "GET /longest", "200 *", "<x-long: "+strings.Repeat("%", 1440))
	if n := len(s.expect(t, "GET /growing", "200", "x-a: "+strings.Repeat("a", 10_000)).Header.Get("x-c")); n != 64<<10 {
		t.Errorf("a variable has %d bytes", n)
	}
}

// The cache runs after request transforms and before rewrites, and neither makes it mix up responses.
func testCacheWithEdits(t *testing.T, s *contentSite) {
	s.Register(t, "teller", handler(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Host, " ", r.Header.Get("x-told"), r.Header.Get("x-supercluster-scratch-cache-key"), r.Header.Get("x-supercluster-scratch-cache-bypass"))
	}))
	s.Routing(t, "by-site", &pb.Route{Prefix: "/by-site", Service: "teller", Rewrite: &pb.Rewrite{HostTemplate: "${cookie.site}.internal"}})
	s.Attach(t, onRoute, "by-site", caching(time.Hour))
	s.Routing(t, "by-site-split", &pb.Route{
		Prefix: "/split-site", Backends: []*pb.Backend{{Service: "teller"}}, Rewrite: &pb.Rewrite{HostTemplate: "${cookie.site}.internal"},
	})
	s.Attach(t, onRoute, "by-site-split", caching(time.Hour))
	moved := caching(time.Hour)
	moved.Request = setting("x-told", "${header.authorization}${header.x-fresh}")
	moved.Request.Headers.Remove = []string{"authorization", "x-fresh"}
	s.transform(t, "by-user", "teller", moved)
	port := caching(time.Hour)
	port.Request = setting("x-told", "${listener_port}")
	port.Request.Headers.Set = map[string]string{"x-forwarded-proto": "https"}
	s.transform(t, "by-port", "teller", port)
	s.sync(t)
	s.awaitStatus("shop.example", "/by-port/ready", 200)
	for _, status := range []string{"MISS", "HIT"} {
		for _, path := range []string{"/by-site", "/split-site"} {
			s.expect(t, "GET "+path, "200 a.internal", "cookie: site=a", "<x-cache: "+status)
			s.expect(t, "GET "+path, "200 b.internal", "cookie: site=b", "<x-cache: "+status)
		}
		s.expect(t, "GET /by-user", "200 shop.example ann", "authorization: ann", "<x-cache: BYPASS")
		s.expect(t, "GET /by-user", "200 shop.example bob", "x-fresh: bob", "<x-cache: BYPASS")
		s.expect(t, "GET /by-user", "200 shop.example", "<x-cache: "+status)
	}
	s.expect(t, "GET /by-port", "200 *", "<x-cache: MISS")
	secure := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tls, DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(t.Context(), "GET", "https://"+s.secure+"/by-port", nil)
	check(err)
	req.Host = "shop.example"
	res, err := secure.Do(req)
	if check(err); res.Header.Get("x-cache") != "MISS" {
		t.Errorf("on another listener: %v", res.Header)
	}
	res.Body.Close()

	// A repeated name must not repeat the value in the key, which would then exceed the cache.
	varied := "GET /ttl/varied?vary=" + strings.Repeat("a,", 4000)
	for _, status := range []string{"MISS", "HIT"} {
		s.expect(t, varied, "200 1", "a: "+strings.Repeat("v", 20_000), "<x-cache: "+status)
	}
}

func testErrorPagesWithLimits(t *testing.T, s *contentSite) {
	s.transform(t, "crowded", "origin", &pb.Transform{ErrorPages: []*pb.ErrorPage{
		{Statuses: []uint32{429}, Body: "slow down"}, {Statuses: []uint32{503}, Body: "busy"},
	}})
	s.limit(t, "crowded", `target {kind: TARGET_KIND_ROUTE name: "crowded"} status: 503 rates {requests: 1`+hourly+`}`)
	s.Routing(t, "back", &pb.Route{Hosts: []string{"back.example"}, Answer: &pb.Answer{Status: 410}})
	s.Attach(t, onRoute, "back", &pb.Transform{ErrorPages: []*pb.ErrorPage{{Statuses: []uint32{410}, Redirect: "${path}/new"}}})
	s.sync(t)
	s.expect(t, "GET /crowded", "200 1", "<x-supercluster-scratch-response: ")
	s.expect(t, "GET /crowded", "503 busy")
	s.expect(t, "GET //other.example", "302", "host: back.example", "<location: http://back.example//other.example/new")
}

// A sidecar has no gateway listener. It serves files, caches and edits, and skips the routes that only edges can match.
func TestEnvoy_ContentOnASidecar(t *testing.T) {
	envoyBinary(t)
	r, root := newRegistry(t), tree(t, t.TempDir(), map[string]string{"a.txt": "file"})
	r.Register(t, "origin", origin(t))
	server := start(t, r)
	o := envoyOptions(t, server.address)
	o.Role, o.AllowPaths = string(ir.RoleSidecar), []string{root}
	s := &contentSite{edgeSite: &edgeSite{registryOf: r, envoy: runEnvoyWith(t, o)}}
	s.Routing(t, "files", &pb.Route{Files: &pb.Files{Root: root}})
	s.Routing(t, "listeners", &pb.Route{Priority: 1, Listeners: []string{"web"}, Service: "origin"})
	s.Routing(t, "clients", &pb.Route{Priority: 1, Match: &pb.RouteMatch{Clients: []string{"127.0.0.1"}}, Service: "origin"})
	s.Routing(t, "cached", &pb.Route{Prefix: "/cached", Service: "origin", Rewrite: &pb.Rewrite{HostTemplate: "${host}", DropQuery: true}})
	s.Attach(t, onRoute, "cached", caching(time.Hour))
	s.sync(t)
	s.awaitStatus("shop.example", "/cached/ready", 200)
	s.expect(t, "GET /a.txt", "200 file", "x-envoy-external-address: 127.0.0.1")
	s.expect(t, "GET /cached?status=500", "200 1", "<x-cache: MISS")
	s.expect(t, "GET /cached?status=500", "200 1", "<x-cache: HIT")
	requireNoNacks(t, server)
}
