package engines

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// reply is what a client gets for a request.
type reply struct {
	status         int
	body, location string
	kind           string // content type
}

// do sends a request with a method, a path and headers in the form "name: value".
func (e *envoy) do(t *testing.T, method, path string, headers ...string) reply {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+e.listen+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "shop.example"
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if req.Header.Add(name, value); strings.EqualFold(name, "host") {
			req.Host = value
		}
	}
	client := *e.client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	res, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return reply{res.StatusCode, strings.TrimSpace(string(body)), res.Header.Get("Location"), res.Header.Get("Content-Type")}
}

// A request goes where the most exact of the matching routes says.
func TestEnvoy_MatchesRequests(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	for _, name := range []string{"all", "exact", "regex", "post", "beta", "canary", "both", "query"} {
		r.Register(t, name, runBackend(t, name).Port)
	}
	r.Routing(t, "all", &pb.Route{Service: "all"})
	r.Routing(t, "exact", &pb.Route{Service: "exact", Match: &pb.RouteMatch{Path: "/api/café"}})
	r.Routing(t, "regex", &pb.Route{Service: "regex", Match: &pb.RouteMatch{Regex: "/users/[0-9]+"}})
	r.Routing(t, "post", &pb.Route{Service: "post", Match: &pb.RouteMatch{Methods: []string{"post", "PUT"}}})
	r.Routing(t, "beta", &pb.Route{Service: "beta", Match: &pb.RouteMatch{Headers: map[string]string{"X-Beta": "1"}}})
	r.Routing(t, "canary", &pb.Route{Service: "canary", Match: &pb.RouteMatch{HeaderPatterns: map[string]string{"x-canary": ".*"}}})
	r.Routing(t, "both", &pb.Route{
		Service: "both", Match: &pb.RouteMatch{
			Headers: map[string]string{"x-beta": "1"}, HeaderPatterns: map[string]string{"x-canary": "a|b"},
		},
	})
	r.Routing(t, "query", &pb.Route{
		Service: "query", Match: &pb.RouteMatch{Query: map[string]string{"v": "2"}, QueryPatterns: map[string]string{"id": "[a-z]+"}},
	})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	for _, tt := range []struct {
		method, path string
		headers      []string
		want         string
	}{
		{"GET", "/", nil, "all"},
		{"GET", "/api/caf%C3%A9?x=1", nil, "exact"},
		{"GET", "/api/caf%C3%A9/x", nil, "all"},
		{"POST", "/api/caf%C3%A9", nil, "exact"},
		{"GET", "/users/12?x=1", nil, "regex"},
		{"GET", "/users/12/a", nil, "all"},
		{"POST", "/users/a", nil, "post"},
		{"PUT", "/", []string{"x-beta: 1"}, "post"},
		{"DELETE", "/", nil, "all"},
		{"GET", "/", []string{"X-BETA: 1"}, "beta"},
		{"GET", "/", []string{"x-beta: 2", "x-beta: 1"}, "beta"},
		{"GET", "/", []string{"x-beta: 11"}, "all"},
		{"GET", "/", []string{"x-canary: "}, "canary"},
		{"GET", "/", []string{"x-canary: c", "x-beta: 1"}, "beta"},
		{"GET", "/", []string{"x-canary: b", "x-beta: 1"}, "both"},
		{"GET", "/?id=ab&v=2", nil, "query"},
		{"GET", "/?id=ab1&v=2", nil, "all"},
		{"GET", "/?v=2", nil, "all"},
	} {
		if got, _, _ := strings.Cut(e.do(t, tt.method, tt.path, tt.headers...).body, " "); got != tt.want {
			t.Errorf("%s %s %q: %s, want %s", tt.method, tt.path, tt.headers, got, tt.want)
		}
	}
	requireNoNacks(t, s)
}

func TestEnvoy_RewritesRedirectsAndAnswers(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	rewrite := func(name, prefix string, to *pb.Rewrite) {
		r.Routing(t, name, &pb.Route{Prefix: prefix, Service: "web", Rewrite: to})
	}
	rewrite("root", "/api", &pb.Rewrite{Prefix: "/"})
	rewrite("other", "/v1", &pb.Rewrite{Prefix: "/v2"})
	rewrite("slash", "/old/", &pb.Rewrite{Prefix: "/new/"})
	rewrite("whole", "/whole", &pb.Rewrite{Path: "/one.html"})
	rewrite("groups", "/users", &pb.Rewrite{Regex: "^/users/([0-9]+)", Substitution: `/u?id=\1`})
	redirect := func(name, prefix string, to *pb.Redirect) {
		r.Routing(t, name, &pb.Route{Prefix: prefix, Redirect: to})
	}
	redirect("tls", "/tls", &pb.Redirect{Scheme: "https", Port: 8443, Status: 301})
	redirect("host", "/host", &pb.Redirect{Host: "www.shop.example", Status: 308})
	redirect("path", "/path", &pb.Redirect{Path: "/there"})
	redirect("moved", "/moved", &pb.Redirect{Prefix: "/"})
	r.Routing(t, "answer", &pb.Route{Prefix: "/robots.txt", Answer: &pb.Answer{Status: 200, Body: "none"}})
	r.Routing(t, "json", &pb.Route{
		Prefix: "/json", Answer: &pb.Answer{Status: 410, Body: `{"gone": true}`, ContentType: "application/json"},
	})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/api"); return code == 200 })
	for _, tt := range []struct {
		path string
		want reply
	}{
		{"/api", reply{200, "web /", "", ""}},
		{"/api/", reply{200, "web /", "", ""}},
		{"/api/users?x=1", reply{200, "web /users", "", ""}},
		{"/v1/a", reply{200, "web /v2/a", "", ""}},
		{"/old/a", reply{200, "web /new/a", "", ""}},
		{"/whole/a/b", reply{200, "web /one.html", "", ""}},
		{"/users/12", reply{200, "web /u", "", ""}},
		{"/tls/a?x=1", reply{301, "", "https://shop.example:8443/tls/a?x=1", ""}},
		{"/host/a", reply{308, "", "http://www.shop.example/host/a", ""}},
		{"/path/a?x=1", reply{302, "", "http://shop.example/there?x=1", ""}},
		{"/moved/a/b", reply{302, "", "http://shop.example/a/b", ""}},
		{"/robots.txt", reply{200, "none", "", "text/plain"}},
		{"/json", reply{410, `{"gone": true}`, "", "application/json"}},
	} {
		got := e.do(t, "GET", tt.path)
		if tt.want.kind == "" {
			got.kind = ""
		}
		if got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.path, got, tt.want)
		}
	}
	requireNoNacks(t, s)
}

// Backends get their shares, one that does not exist answers 503 for its own, and the mirror gets copies.
func TestEnvoy_SharesRequests(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	web, next, copies := runBackend(t, "web"), runBackend(t, "next"), runBackend(t, "copies")
	r.Register(t, "web", web.Port)
	r.Register(t, "copies", copies.Port)
	r.AddNamespace(t, 1, "beta", 2)
	r.Register(t, "next", next.Port, func(in *pb.Instance) { in.Namespace = "beta" })
	r.Imported(t, "far", next.Port)
	shares := func(next, nobody uint32) *pb.Route {
		return &pb.Route{Mirror: &pb.Mirror{Service: "copies", Percent: proto.Float64(50)}, Backends: []*pb.Backend{
			{Service: "web", Weight: proto.Uint32(60)},
			{Service: "next", Namespace: "beta", Weight: proto.Uint32(next)},
			{Service: "nobody", Weight: proto.Uint32(nobody)},
		}}
	}
	r.Routing(t, "split", shares(30, 10))
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	const requests = 2000
	count := func() (one, two, failed int) {
		before := [2]int64{web.Hits.Load(), next.Hits.Load()}
		for range requests {
			if code, _ := e.get("shop.example", "/"); code != 200 {
				failed++
			}
		}
		return int(web.Hits.Load() - before[0]), int(next.Hits.Load() - before[1]), failed
	}
	about := func(what string, got int, share float64) {
		if want := share * requests; float64(got) < want*0.75-5 || float64(got) > want*1.25+5 { // at least four standard deviations
			t.Errorf("%s: %d of %d, want about %.0f", what, got, requests, want)
		}
	}
	one, two, failed := count()
	about("web", one, 0.6)
	about("next", two, 0.3)
	about("nobody", failed, 0.1)
	wait.For(t, patience, "copies", func() bool { return copies.Hits.Load() > requests*3/8 })
	if n := copies.Hits.Load(); n > requests*5/8+10 {
		t.Errorf("%d copies of %d requests, want half of them", n, requests)
	}
	r.Routing(t, "split", shares(0, 0))
	s.awaitPublished(t)
	s.acknowledged(t)
	wait.For(t, patience, "all to web", func() bool { _, two, failed := count(); return two == 0 && failed == 0 })
	requireNoNacks(t, s)
}

func TestEnvoy_LimitsTheTimeOfRequests(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	cases := map[string]int64{"GET /total": 1, "GET /idle": 1, "GET /try": 3, "POST /try": 1}
	tries := map[string]*atomic.Int64{}
	for request := range cases {
		tries[request] = new(atomic.Int64)
	}
	r.Register(t, "web", handler(t, func(_ http.ResponseWriter, req *http.Request) {
		if n := tries[req.Method+" "+req.URL.Path]; n != nil {
			n.Add(1)
			<-req.Context().Done()
		}
	}))
	limit := durationpb.New(time.Second) // each attempt must reach the backend within it
	r.Routing(t, "total", &pb.Route{Prefix: "/total", Service: "web", Timeouts: &pb.Timeouts{Total: limit}})
	r.Routing(t, "idle", &pb.Route{Prefix: "/idle", Service: "web", Timeouts: &pb.Timeouts{Idle: limit}})
	r.Routing(t, "try", &pb.Route{Prefix: "/try", Service: "web", Timeouts: &pb.Timeouts{Try: limit}})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	e.awaitStatus("shop.example", "/total/ready", http.StatusOK)
	var all sync.WaitGroup
	for request, want := range cases {
		all.Go(func() {
			t.Run(request, func(t *testing.T) {
				method, path, _ := strings.Cut(request, " ")
				got := e.do(t, method, path)
				wait.Until(patience, time.Millisecond, func() bool { return tries[request].Load() >= want })
				if n := tries[request].Load(); got.status != http.StatusGatewayTimeout || n != want {
					t.Errorf("%+v after %d tries, want 504 after %d", got, n, want)
				}
			})
		})
	}
	all.Wait()
	requireNoNacks(t, s)
}
