package engines

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quic-go/quic-go/http3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

func testFiles(t *testing.T, s *contentSite) {
	large := strings.Repeat("0123456789", 300_000)
	root := tree(t, filepath.Join(s.allowed, "site"), map[string]string{
		"index.html": "home", "a.css": "css", "A.PNG": "png", "app.mjs": "js", "README": "text", "x.own": "own", "empty.txt": "", "large.bin": large,
		"a b+ü%.txt": "odd", "docs/index.html": "docs", "docs/start.htm": "start", "bare/a.txt": "a", ".well-known/acme-challenge/token": "proof",
	})
	s.Routing(t, "site", &pb.Route{Prefix: "/site", Files: &pb.Files{Root: s.allowed}})
	s.Routing(t, "alias", &pb.Route{Prefix: "/alias", Files: &pb.Files{
		Root: root + "/", StripPrefix: "/alias/", Index: []string{"none.html", "start.htm"},
		ContentTypes: map[string]string{".OWN": "x/own", "css": "text/css; charset=utf-8"}, DefaultContentType: "text/plain",
	}})
	s.Routing(t, "one", &pb.Route{Prefix: "/one", Files: &pb.Files{Root: root, File: "a.css"}})
	s.sync(t)
	s.expect(t, "GET /site/a.css?v=1", "200 css", "<content-type: text/css", "<content-length: 3", "<accept-ranges: bytes")
	s.expect(t, "HEAD /site/a.css", "200", "<content-type: text/css", "<content-length: 3")
	s.expect(t, "GET /site/A.PNG", "200 png", "<content-type: image/png")
	s.expect(t, "GET /site/app.mjs", "200 js", "<content-type: application/javascript")
	s.expect(t, "GET /site/README", "200 text", "<content-type: application/octet-stream")
	s.expect(t, "GET /site/empty.txt", "200", "<content-length: 0")
	s.expect(t, "GET /site/large.bin", "200 "+large)
	s.expect(t, "GET /site/a%20b+%C3%BC%25.txt", "200 odd")
	s.expect(t, "GET /site/.well-known/acme-challenge/token", "200 proof")
	s.expect(t, "GET /site/", "200 home", "<content-type: text/html")
	s.expect(t, "GET /site/docs/?a=/b", "200 docs")
	s.expect(t, "GET /site/docs?a=b", "301", "<location: /site/docs/?a=b")
	s.expect(t, "GET /site/bare/", "403 forbidden")
	s.expect(t, "GET /site/none", "404 not found")
	s.expect(t, "GET /site/a.css/", "404 not found")
	s.expect(t, "GET /site/a.css%3Fx", "404 not found")
	s.expect(t, "GET /site/"+strings.Repeat("a", 5000), "404 not found")
	s.expect(t, "POST /site/a.css", "405 method not allowed", "<allow: GET, HEAD")
	s.expect(t, "POST /site/none", "404 not found")
	s.expect(t, "DELETE /site/none", "405 method not allowed")
	s.expect(t, "GET /alias", "301", "<location: /alias/")
	s.expect(t, "GET /alias/docs/", "200 start")
	s.expect(t, "GET /alias/a.css", "200 css", "<content-type: text/css; charset=utf-8")
	s.expect(t, "GET /alias/x.own", "200 own", "<content-type: x/own")
	s.expect(t, "GET /alias/README", "200 text", "<content-type: text/plain")
	s.expect(t, "GET /one/any/thing.png", "200 css", "<content-type: text/css")
	if res, body := s.exchange("GET", "/site/a.css", "a body"); body != "css" {
		t.Errorf("a GET request with a body: %d %s", res.StatusCode, body)
	}
	if res, body := s.exchange("GET", "/site/large.bin", "a body", "range: bytes=1-3"); body != "123" || res.Header.Get("content-range") != "bytes 1-3/3000000" {
		t.Errorf("a GET request with a body and a range: %d %s", res.StatusCode, body)
	}
	if _, body := s.overHTTP2(t).get("shop.example", "/site/large.bin"); body != large {
		t.Errorf("over HTTP/2: %d bytes", len(body))
	}
}

func testFileValidators(t *testing.T, s *contentSite) {
	const etag, date = `"5f5e1000-a"`, "Sun, 13 Sep 2020 12:26:40 GMT"
	root := tree(t, filepath.Join(s.allowed, "ranges"), map[string]string{"n.txt": "0123456789"})
	check(os.Chtimes(filepath.Join(root, "n.txt"), time.Time{}, time.Unix(1_600_000_000, 0)))
	s.Routing(t, "ranges", &pb.Route{Prefix: "/ranges", Files: &pb.Files{Root: s.allowed}})
	s.sync(t)
	const get, whole = "GET /ranges/n.txt", "200 0123456789"
	s.expect(t, get, whole, "<etag: "+etag, "<last-modified: "+date)
	s.expect(t, get, "304", `if-none-match: "x", W/`+etag, "<etag: "+etag)
	s.expect(t, get, "304", "if-modified-since: "+date)
	s.expect(t, get, whole, `if-none-match: "x"`, "if-modified-since: "+date)
	s.expect(t, get, "412", `if-match: "x"`)
	s.expect(t, get, "412", "if-unmodified-since: Sun, 13 Sep 2020 12:26:39 GMT")
	s.expect(t, get, whole, "if-unmodified-since: "+date)
	s.expect(t, get, "206 0", "range: bytes=0-0", "<content-range: bytes 0-0/10", "<etag: "+etag, "<content-type: text/plain")
	s.expect(t, get, "206 0123456789", "range: bytes=0-", "<content-range: bytes 0-9/10")
	s.expect(t, get, "206 89", "range: bytes=8-99999999999999999999999")
	s.expect(t, get, "206 789", "range: bytes=-3")
	s.expect(t, get, "416", "range: bytes=10-", "<content-range: bytes */10")
	s.expect(t, get, whole, "range: bytes=0-1,3-4")
	s.expect(t, get, "206 23", "range: bytes=2-3", "if-range: "+etag)
	s.expect(t, get, whole, "range: bytes=2-3", `if-range: "older"`)
}

func testFileConfinement(t *testing.T, s *contentSite) {
	tree(t, s.outside, map[string]string{"secret.txt": "secret", "index.html": "secret"})
	tree(t, s.allowed, map[string]string{"sibling.txt": "secret", "jail/a.txt": "a", "jail/hidden/b.txt": "secret", "releases/1/v.txt": "one"})
	root := filepath.Join(s.allowed, "jail")
	check(os.Symlink(filepath.Join(s.outside, "secret.txt"), filepath.Join(root, "link.txt")))
	check(os.Symlink(s.outside, filepath.Join(root, "out")))
	check(os.Symlink("../releases/1", filepath.Join(root, "current")))
	check(syscall.Mkfifo(filepath.Join(root, "pipe"), 0o600))
	s.Routing(t, "jail", &pb.Route{Match: &pb.RouteMatch{StartsWith: "/jail"}, Files: &pb.Files{Root: root, StripPrefix: "/jail"}})
	s.Routing(t, "hidden", &pb.Route{Prefix: "/jail/hidden", Priority: 1, Answer: &pb.Answer{Status: 403}})
	s.Routing(t, "linked", &pb.Route{Prefix: "/linked", Files: &pb.Files{Root: filepath.Join(root, "out"), StripPrefix: "/linked"}})
	s.Routing(t, "outside", &pb.Route{Prefix: "/outside", Service: "echo", Files: &pb.Files{Root: s.outside, StripPrefix: "/outside"}})
	s.Routing(t, "files", &pb.Route{
		Tenant: "acme", Hosts: []string{"acme.example"}, Prefix: "/files", Files: &pb.Files{Root: root, StripPrefix: "/files"},
	})
	s.sync(t)
	s.expect(t, "GET /jail/current/v.txt", "200 one")
	for _, path := range []string{
		"../sibling.txt", "/../sibling.txt", "/%2e%2e/sibling.txt", "/..%2Fsibling.txt", "/..%5Csibling.txt", "/%252e%252e/sibling.txt", "/a.txt%00", "/a.txt%",
		"/link.txt", "/out/secret.txt", "/out/", "/pipe", "//hidden/b.txt", "/hidden%2fb.txt", "/%68idden/b.txt", "/./hidden/b.txt",
	} {
		s.expect(t, "GET /jail"+path, "40*")
	}
	s.expect(t, "GET /jail/..%2F%5cother.example%2F%3f%2F..%2F..", "404 not found") // no redirect to another host
	s.expect(t, "GET /linked/secret.txt", "403 forbidden")
	s.expect(t, "GET /outside/secret.txt", "503 the proxy was not started with --allow-path*")
	s.awaitStatus("acme.example", "/files/a.txt", 503)
	wait.For(t, patience, "the reason in the proxy's status", s.server.mentions("route outside: its files are in no directory that the proxy allows"))
	wait.For(t, patience, "the reason in the route's status", s.server.isRejected(t, "route outside", "--allow-path"))
	wait.For(t, patience, "another route of the host", s.server.isApplied(t, "route jail"))

	other := runEnvoy(t, s.server.address) // without --allow-path
	other.awaitStatus("shop.example", "/jail/a.txt", 503)
	other.stop()
	s.expect(t, "GET /jail/a.txt", "200 a")
}

func testFileFallbacks(t *testing.T, s *contentSite) {
	root := tree(t, filepath.Join(s.allowed, "app"), map[string]string{"index.html": "app", "a.js": "js", "docs/index.html": "docs", "assets/b.js": "b"})
	s.Routing(t, "spa", &pb.Route{Prefix: "/spa", Files: &pb.Files{Root: root, StripPrefix: "/spa", Fallback: "/index.html"}})
	s.Routing(t, "lost", &pb.Route{Prefix: "/lost", Files: &pb.Files{Root: root, Fallback: "/none.html"}})
	s.Routing(t, "app", &pb.Route{Prefix: "/app", Service: "echo", Rewrite: &pb.Rewrite{Prefix: "/v1"}, Files: &pb.Files{Root: s.allowed}})
	s.Routing(t, "down", &pb.Route{Prefix: "/down", Service: "echo", Files: &pb.Files{Root: root, File: "/down.html"}})
	s.sync(t)
	s.expect(t, "GET /spa/a.js", "200 js")
	s.expect(t, "GET /spa/users/1.png?a=b", "200 app", "<content-type: text/html")
	s.expect(t, "GET /spa/assets", "200 app")
	s.expect(t, "GET /spa/docs", "301", "<location: /spa/docs/")
	s.expect(t, "POST /spa/users", "405*")
	s.expect(t, "GET /lost/a", "404 not found")
	s.expect(t, "GET /app/a.js", "200 js")
	s.expect(t, "GET /app/users?a=%2F", "200 GET /v1/users?a=%2F", "<etag: ")
	s.expect(t, "GET /app/", "200 GET /v1/")
	s.expect(t, "GET /app/docs", "200 GET /v1/docs")
	s.expect(t, "PUT /app/a.js", "200 PUT /v1/a.js")
	s.expect(t, "GET /down/a", "200 GET /down/a")
	tree(t, root, map[string]string{"down.html": "maintenance"})
	s.expect(t, "GET /down/a", "200 maintenance")
}

func testFilePolicies(t *testing.T, s *contentSite) {
	long := strings.Repeat("text ", 1000)
	root := tree(t, filepath.Join(s.allowed, "p"), map[string]string{
		"a.txt": long, "admin/index.html": "secret", "docs/index.html": "secret", "team/a/index.html": "secret", "open/index.html": "open",
	})
	files := func(name, fallback string) {
		s.Routing(t, name, &pb.Route{Prefix: "/" + name, Files: &pb.Files{Root: root, StripPrefix: "/" + name, Fallback: fallback}})
	}
	files("closed", "/a.txt")
	s.Attach(t, onRoute, "closed", nobody())
	s.Register(t, "doorman", handler(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	files("asked", "")
	s.Attach(t, onRoute, "asked", &pb.Access{External: &pb.ExternalAuthorization{Service: "doorman", Path: "/"}, LiteralPaths: true})
	s.Routing(t, "scripted", &pb.Route{Prefix: "/scripted", Service: "echo", Files: &pb.Files{Root: root}})
	s.Attach(t, onRoute, "scripted", &pb.Transform{
		Lua: fmt.Sprintf(`function envoy_on_request(h) h:headers():replace(":path", %q) end`, "file:"+root+"/a.txt"),
	})
	files("limited", "")
	s.limit(t, "limited", `target {kind: TARGET_KIND_ROUTE name: "limited"} rates {requests: 1 per {seconds: 3600}}`)
	files("styled", "/admin/index.html")
	s.Attach(t, onRoute, "styled", &pb.Transform{
		Response: setting("x-for", "${uri}"), Compress: &pb.Compress{With: []pb.Compression{gzipCoding}}, Cors: &pb.Cors{Origins: []string{"https://a.example"}},
	})
	for name, match := range map[string]*pb.RouteMatch{
		"admin": {Prefix: "/styled/admin"}, "docs": {Path: "/styled/docs/index.html"}, "team": {Regex: `/styled/team/.*\.html`},
	} {
		s.Routing(t, name, &pb.Route{Match: match, Files: &pb.Files{Root: root, StripPrefix: "/styled"}})
		s.Attach(t, onRoute, name, nobody())
	}
	s.sync(t)
	s.expect(t, "GET /closed/a.txt", "403*")
	s.awaitStatus("shop.example", "/asked/a.txt", 401)
	s.expect(t, "GET /scripted", byEngine(t, "400", "503*")) // the built-in proxy runs no Lua
	s.expect(t, "GET /closed/none", "403*")
	s.expect(t, "GET /limited/open/", "200 open")
	s.awaitStatus("shop.example", "/limited/open/", 429) // an update of the routes refills the bucket
	s.expect(t, "GET /styled/a.txt?a=b", "200 text*", "origin: https://a.example", "<x-for: /styled/a.txt?a=b", "<access-control-allow-origin: https://a.example")
	res := s.expect(t, "GET /styled/a.txt", "200 *", "accept-encoding: gzip", "<content-encoding: gzip", "<content-type: text/plain")
	s.expect(t, "GET /styled/a.txt", "304", "accept-encoding: gzip", "if-none-match: "+res.Header.Get("etag"))
	s.expect(t, "GET /styled/a.txt", "206 text", "accept-encoding: gzip", "range: bytes=0-3")
	s.expect(t, "GET /styled/open/", "200 open")
	for _, path := range []string{"/none", "/docs/", "/team/a/"} {
		s.expect(t, "GET /styled"+path, "403 the fallback belongs to a route with another access policy")
	}
}

// A request of HTTP/3 ends in the packet with its headers or in a later one.
func testFilesOverHTTP3(t *testing.T, s *contentSite) {
	small, large := strings.Repeat("a", 2<<20), strings.Repeat("b", 3<<20)
	root := tree(t, filepath.Join(s.allowed, "quic"), map[string]string{"small.txt": small, "large.txt": large})
	s.Routing(t, "quic", &pb.Route{
		Hosts: []string{"shop.example", "127.0.0.1"}, Prefix: "/quic", Files: &pb.Files{Root: filepath.Dir(root)},
	})
	s.sync(t)
	s.awaitStatus("127.0.0.1", "/quic/none", 404)
	quic := &http3.Transport{TLSClientConfig: s.tls}
	defer quic.Close()
	for _, c := range []struct{ name, span, want string }{{"small.txt", "", small}, {"large.txt", "bytes=1-3", "bbb"}} {
		req, err := http.NewRequestWithContext(t.Context(), "GET", "https://"+s.secure+"/quic/"+c.name, nil)
		check(err)
		req.Header.Set("range", c.span)
		res, err := quic.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || string(body) != c.want || res.Header.Get("content-type") != "text/plain" || res.Header.Get("etag") == "" {
			t.Errorf("%s: status %d, %d bytes, %v, %v", c.name, res.StatusCode, len(body), res.Header, err)
		}
	}
	for path, want := range map[string]string{"/quic/small.txt": "200", "/quic/large.txt": byEngine(t, "307", "200")} {
		if got := s.endInData(t, "GET", path, 0); got != want {
			t.Errorf("%s with a late end: status %s", path, got)
		}
	}
}
