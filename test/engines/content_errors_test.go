package engines

import (
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

func testErrorPages(t *testing.T, s *contentSite) {
	large := strings.Repeat("a", 250<<10)
	dir := tree(t, filepath.Join(s.allowed, "errors"), map[string]string{"50x.html": "100% sorry", "large.html": large, "huge.html": large + "a"})
	tree(t, s.outside, map[string]string{"page.html": "secret"})
	on := func(statuses ...uint32) []uint32 { return statuses }
	s.Register(t, "dead", freePort(t))
	s.Attach(t, pb.TargetKind_TARGET_KIND_GATEWAY, "edge",
		&pb.Transform{Response: setting("x-frame-options", "DENY"), ErrorPages: []*pb.ErrorPage{
			{Statuses: on(503), File: filepath.Join(dir, "50x.html")},
			{Statuses: on(403, 404, 413), Body: `{"error":1}`, ContentType: "application/json"},
		}})
	s.Routing(t, "dead", &pb.Route{Prefix: "/dead", Service: "dead"})
	s.Routing(t, "absent", &pb.Route{Prefix: "/absent", Service: "absent"})
	s.Routing(t, "bare", &pb.Route{Prefix: "/bare", Answer: &pb.Answer{Status: 404}})
	s.Routing(t, "worded", &pb.Route{Prefix: "/worded", Answer: &pb.Answer{Status: 404, Body: "own"}})
	s.Routing(t, "pages", &pb.Route{Prefix: "/pages", Files: &pb.Files{Root: dir}})
	s.transform(t, "failing", "origin", &pb.Transform{MaxBodySize: proto.Uint64(1)})
	s.transform(t, "masked", "origin", &pb.Transform{ErrorPages: []*pb.ErrorPage{{Statuses: on(403), Body: "welcome", Status: 200}}})
	s.Attach(t, onRoute, "masked", nobody())
	s.transform(t, "caught", "origin", &pb.Transform{ErrorPages: []*pb.ErrorPage{
		{Statuses: on(500), Body: "caught", Status: 503, Intercept: true},
		{Statuses: on(401), Redirect: "https://login.example/?next=${path}", Intercept: true},
		{Statuses: on(501), File: filepath.Join(dir, "none.html"), Intercept: true},
		{Statuses: on(502), File: filepath.Join(s.outside, "page.html"), Intercept: true},
		{Statuses: on(504), File: filepath.Join(dir, "large.html"), Intercept: true},
		{Statuses: on(505), File: filepath.Join(dir, "huge.html"), Intercept: true},
	}})
	s.Routing(t, "pages", &pb.Route{Tenant: "acme", Hosts: []string{"acme.example"}, Prefix: "/pages", Answer: &pb.Answer{Status: 410}})
	s.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: &pb.Transform{
		Tenant: "acme", Name: "pages", Target: routeTarget("pages"), ErrorPages: []*pb.ErrorPage{{Statuses: on(410), File: filepath.Join(dir, "large.html")}},
	}}})
	s.sync(t)
	const page = `{"error":1}`
	s.expect(t, "GET /dead", "503 100% sorry", "<content-type: text/html", "<x-frame-options: DENY", "<x-supercluster-scratch-response: ")
	s.expect(t, "HEAD /dead", "503", "<content-length: 10")
	s.expect(t, "GET /absent", "503 100% sorry")
	s.expect(t, "GET /bare", "404 "+page, "<content-type: application/json")
	s.expect(t, "HEAD /bare", "404", "<content-length: 11")
	s.expect(t, "GET /no-route", "404 "+page)
	s.expect(t, "GET /pages/none", "404 "+page)
	s.expect(t, "GET /worded", "404 own")
	s.expect(t, "GET /failing?status=503", "503 1", "<x-supercluster-scratch-response: ")
	s.expect(t, "GET /masked", "200 welcome")
	if res, body := s.exchange("POST", "/failing", "ab"); res.StatusCode != 413 || body != page {
		t.Errorf("a large body: %d %s", res.StatusCode, body)
	}
	s.expect(t, "GET /caught", "200 1", "<x-supercluster-scratch-location-1: ")
	s.expect(t, "GET /caught?status=500&content-encoding=br&etag=1&retry-after=5", "503 caught", "<content-encoding: ", "<etag: ", "<retry-after: 5")
	s.expect(t, "GET /caught?status=500&size=3000000", "503 caught")
	s.expect(t, "GET /caught/a?status=401", "302", "<location: https://login.example/?next=/caught/a")
	s.expect(t, "GET /caught?status=501", "501 1")
	s.expect(t, "GET /caught?status=502", "502 1")
	s.expect(t, "GET /caught?status=504", "504 "+large)
	s.expect(t, "GET /caught?status=505", "505 1")
	if body := s.awaitStatus("acme.example", "/pages", 410); body != "" {
		t.Errorf("another tenant read %d bytes of the gateway's files", len(body))
	}
	wait.For(t, patience, "the reason for the page outside", s.server.mentions("transform caught: its files are in no directory"))
	tree(t, dir, map[string]string{"50x.html": "changed"})
	s.expect(t, "GET /dead", "503 changed")
}
