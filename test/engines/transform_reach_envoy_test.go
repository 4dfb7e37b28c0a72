package engines

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

func responseHeaders(h *pb.HeaderChange) *pb.Transform {
	return &pb.Transform{Response: &pb.MessageChange{Headers: h}}
}

func officePolicy() *pb.Access {
	return &pb.Access{Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}}}
}

// CORS works the same whoever responds: a service, the route itself, or another policy.
func testCORSEverywhere(t *testing.T, s *edgeSite) {
	hi := &pb.Answer{Status: 200, Body: "hi"}
	put := &pb.RouteMatch{Methods: []string{"GET", "PUT"}}
	for name, c := range map[string]struct {
		route  *pb.Route
		status int
	}{
		"service":  {&pb.Route{Service: "echo"}, 200},
		"answer":   {&pb.Route{Answer: hi}, 200},
		"methods":  {&pb.Route{Answer: hi, Match: put}, 200},
		"redirect": {&pb.Route{Redirect: &pb.Redirect{Path: "/"}}, 302},
		"missing":  {&pb.Route{Service: "nobody"}, 503},
		"denied":   {&pb.Route{Answer: hi}, 403},
		"split":    {&pb.Route{Backends: []*pb.Backend{{Service: "echo"}}, Match: put}, 200},
	} {
		name = "cors-" + name
		c.route.Hosts = []string{name}
		s.Routing(t, name, c.route)
		s.Attach(t, onRoute, name, &pb.Transform{Cors: &pb.Cors{
			Origins: []string{"https://a.example", "https://*.b.example"}, Methods: []string{"PUT"}, Expose: []string{"saw"}, Credentials: proto.Bool(true),
		}})
		if c.status == 403 {
			s.Attach(t, onRoute, name, officePolicy())
		}
		s.sync(t)
		for origin, allowed := range map[string]bool{"https://a.example": true, "https://x.b.example": true, "https://c.example": false, "": false} {
			want := fmt.Sprint(c.status, " [] [] [] [origin]")
			if allowed {
				want = fmt.Sprint(c.status, " [", origin, "] [true] [saw] [origin]")
			}
			res, _ := s.exchangeAt(name, "GET", "/", "", "origin: "+origin)
			h := res.Header
			got := fmt.Sprint(res.StatusCode, h["Access-Control-Allow-Origin"], h["Access-Control-Allow-Credentials"], h["Access-Control-Expose-Headers"], h["Vary"])
			if got != want {
				t.Errorf("%s for %q: %s, want %s", name, origin, got, want)
			}
			if origin == "" {
				continue
			}
			res, body := s.exchangeAt(name, "OPTIONS", "/", "", "origin: "+origin, "access-control-request-method: PUT")
			if h := res.Header; res.StatusCode != 200 || body != "" || h.Get("access-control-allow-methods") != "PUT" || (h.Get("access-control-allow-origin") == origin) != allowed {
				t.Errorf("%s, preflight for %q: %d %q %v", name, origin, res.StatusCode, body, h)
			}
		}
	}
}

// The share of a backend passes the merged policies once.
func testSplitTransforms(t *testing.T, s *edgeSite) {
	s.Register(t, "share", handler(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header["X-Trail"]) }))
	s.Routing(t, "share", &pb.Route{Prefix: "/share", Backends: []*pb.Backend{{Service: "share"}}})
	s.Attach(t, onRoute, "share", &pb.Transform{
		Request: &pb.MessageChange{Headers: &pb.HeaderChange{Add: map[string]string{"x-trail": "edge"}}},
	})
	s.Routing(t, "json", &pb.Route{
		Prefix: "/json", Answer: &pb.Answer{Status: 200, Body: `{"a":1,"b":2}`, ContentType: "application/json"},
	})
	s.Attach(t, onRoute, "json", &pb.Transform{Response: &pb.MessageChange{Body: &pb.BodyChange{Drop: []string{"a"}}}})
	s.sync(t)
	if got := s.do(t, "GET", "/share").body; got != "[edge]" {
		t.Errorf("the service saw %s", got)
	}
	if got := s.do(t, "GET", "/json").body; got != `{"b":2}` {
		t.Errorf("the changed answer is %s", got)
	}
}

// The headers of a gateway's policy merge with those of routes, and reach the responses of no route.
func testGatewayHeaders(t *testing.T, s *edgeSite) {
	general := responseHeaders(&pb.HeaderChange{Set: map[string]string{"x-frame-options": "DENY", "x-level": "gateway"}, Remove: []string{"x-powered-by"}})
	general.Cors = &pb.Cors{Origins: []string{"https://a.example"}}
	s.Attach(t, onGateway, "edge", general)
	s.Attach(t, onNamespace, "", responseHeaders(&pb.HeaderChange{Set: map[string]string{"x-space": "1"}}))
	s.transform(t, "merge", "echo", responseHeaders(&pb.HeaderChange{Set: map[string]string{"cache-control": "no-store", "x-level": "route"}, Remove: []string{"saw"}}))
	s.transform(t, "framed", "echo", responseHeaders(&pb.HeaderChange{Remove: []string{"x-frame-options"}}))
	for _, name := range []string{"closed", "open"} {
		s.Routing(t, name, &pb.Route{Hosts: []string{"guarded"}, Prefix: "/" + name, Service: "echo"})
	}
	s.Attach(t, onRoute, "closed", officePolicy())
	s.sync(t)
	show := func(res *http.Response) string {
		got := fmt.Sprint(res.StatusCode)
		for _, name := range []string{"x-frame-options", "x-level", "x-space", "cache-control", "x-powered-by", "access-control-allow-origin"} {
			got += " " + res.Header.Get(name)
		}
		return strings.Join(strings.Fields(got), " ")
	}
	const origin, usual = "origin: https://a.example", " DENY gateway 1 https://a.example"
	for _, c := range []struct{ host, path, want string }{
		{"shop.example", "/merge", "200 DENY route 1 no-store https://a.example"},
		{"shop.example", "/framed", "200 gateway 1 https://a.example"},
		{"shop.example", "/sync", "200" + usual},
		{"shop.example", "/no-route", "404" + usual},
		{"no-host.example", "/", "404" + usual},
		{"guarded", "/closed", "403" + usual},
		{"guarded", "/open//a", "400" + usual},
	} {
		if res, _ := s.exchangeAt(c.host, "GET", c.path, "", origin); show(res) != c.want {
			t.Errorf("%s%s: %s, want %s", c.host, c.path, show(res), c.want)
		}
	}
	wait.For(t, patience, "the headers on redirect_https", func() bool {
		req, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+s.redirecting, nil)
		req.Close, req.Header = true, http.Header{"Origin": {"https://a.example"}}
		res, err := s.client.Do(req)
		if err != nil {
			return false
		}
		defer res.Body.Close()
		return show(res) == "301"+usual
	})
}
