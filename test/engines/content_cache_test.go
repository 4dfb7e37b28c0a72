package engines

import (
	"fmt"
	"net/http"
	"strconv"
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

// origin responds with the number of requests that it has had for the target. The query sets the
// status, the size and the headers of the response.
func origin(t *testing.T) int {
	var counts sync.Map
	return handler(t, func(w http.ResponseWriter, r *http.Request) {
		n, _ := counts.LoadOrStore(r.RequestURI, new(atomic.Int64))
		query := r.URL.Query()
		w.Header()["Content-Type"] = nil
		for name, values := range query {
			w.Header()[http.CanonicalHeaderKey(name)] = values
		}
		if status, err := strconv.Atoi(query.Get("status")); err == nil {
			w.WriteHeader(status)
		}
		size, _ := strconv.Atoi(query.Get("size"))
		fmt.Fprint(w, n.(*atomic.Int64).Add(1), strings.Repeat("\x00\xff", size/2))
	})
}

func caching(ttl time.Duration, statuses ...uint32) *pb.Transform {
	c := &pb.Cache{Enabled: proto.Bool(true), Statuses: statuses, BypassHeaders: []string{"X-Fresh"}}
	if ttl > 0 {
		c.Ttl = durationpb.New(ttl)
	}
	return &pb.Transform{Cache: c, Response: setting("x-cache", "${cache_status}")}
}

func testCache(t *testing.T, s *contentSite) {
	s.transform(t, "ttl", "origin", caching(time.Hour))
	s.transform(t, "strict", "origin", caching(0))
	s.transform(t, "brief", "origin", caching(time.Second, 200, 500))
	s.sync(t)
	s.expect(t, "GET /brief", "200 1")
	later := strings.ReplaceAll(time.Now().Add(time.Hour).UTC().Format(http.TimeFormat), " ", "+")
	for target, stored := range map[string]bool{
		"/ttl": true, "/ttl?status=302": true, "/ttl?cache-control=public": true, "/ttl?size=2000000": true, "/strict?expires=" + later: true,
		"/strict?cache-control=max-age=600": true, "/strict?cache-control=max-age=0,s-maxage=600": true, "/strict?status=404&cache-control=max-age=600": true,
		"/strict": false, "/ttl?status=500": false, "/ttl?status=500&cache-control=max-age=600": false, "/ttl?set-cookie=a": false, "/ttl?vary=*": false,
		"/ttl?cache-control=max-age=600&cache-control=Private": false, "/ttl?cache-control=no-store": false, "/ttl?cache-control=no-cache": false,
		"/ttl?cache-control=max-age=0": false, "/ttl?expires=0": false, "/ttl?cache-control=max-age=60&age=60": false, "/ttl?size=2200000": false,
	} {
		s.expect(t, "GET "+target, "*", "<x-cache: MISS")
		s.expect(t, "GET "+target, "*", "<x-cache: "+map[bool]string{true: "HIT", false: "MISS"}[stored])
	}
	s.expect(t, "GET /ttl", "200 1", "cache-control: no-cache", "<cache-control: ", "<content-type: ")
	s.expect(t, "GET /ttl?size=2000000", "200 1"+strings.Repeat("\x00\xff", 1_000_000))
	s.expect(t, "HEAD /ttl", "200", "<x-cache: HIT", "<content-length: 1")
	for n, header := range []string{"authorization: Basic YTpi", "x-fresh: 1", "range: bytes=0-"} {
		s.expect(t, "GET /ttl", fmt.Sprint("200 ", n+2), header, "<x-cache: BYPASS")
	}
	s.expect(t, "POST /ttl/post", "200 1", "<x-cache: BYPASS")
	s.expect(t, "HEAD /ttl/head", "200", "<x-cache: MISS")
	s.expect(t, "GET /ttl/head", "200 2")

	const tagged = "GET /ttl?etag=%22a%22&link=a&link=b&content-type=x/y&age=5"
	s.expect(t, tagged, "200 1")
	if res := s.expect(t, tagged, "200 1", "<link: a|b", "<content-type: x/y"); len(res.Header.Values("age")) != 1 || res.Header.Get("age") == "0" {
		t.Errorf("a hit has the age %q", res.Header.Values("age"))
	}
	s.expect(t, tagged, "304", `if-none-match: "a"`, `<etag: "a"`)

	for range 12 { // new connections reach all worker threads
		s.client.CloseIdleConnections()
		s.expect(t, "GET /ttl", "200 1")
	}
	wait.For(t, patience, "the expiry", func() bool { return s.expect(t, "GET /brief", "200 *").Header.Get("x-cache") == "EXPIRED" })
}

func testCacheKeys(t *testing.T, s *contentSite) {
	s.Routing(t, "keys", &pb.Route{Hosts: []string{"shop.example", "other.example"}, Prefix: "/keys", Service: "origin"})
	s.Attach(t, onRoute, "keys", caching(time.Hour))
	s.Routing(t, "beta", &pb.Route{Match: &pb.RouteMatch{Prefix: "/keys", Headers: map[string]string{"x-beta": "1"}}, Service: "origin"})
	s.Attach(t, onRoute, "beta", caching(time.Hour))
	s.sync(t)
	s.awaitStatus("other.example", "/keys/ready", 200)
	for range 2 {
		for n, header := range []string{"x-any: 1", "host: other.example", "x-beta: 1", "x-forwarded-host: evil.example"} {
			s.expect(t, "GET /keys", fmt.Sprint("200 ", n+1), header)
		}
		for n, language := range []string{"de", "fr"} {
			s.expect(t, "GET /keys?vary=Accept-Language", fmt.Sprint("200 ", n+1), "accept-language: "+language)
		}
		for n, coding := range []string{"br", "identity"} { // the service omits Vary
			s.expect(t, "GET /keys?content-encoding=br", fmt.Sprint("200 ", n+1), "accept-encoding: "+coding)
		}
	}
	secure := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tls, DisableKeepAlives: true}}
	req, err := http.NewRequestWithContext(t.Context(), "GET", "https://"+s.secure+"/keys", nil)
	check(err)
	req.Host = "shop.example"
	res, err := secure.Do(req)
	if check(err); res.Header.Get("x-cache") != "MISS" {
		t.Errorf("over HTTPS: %v", res.Header)
	}
	res.Body.Close()
	s.Attach(t, onRoute, "keys", caching(time.Minute))
	s.Routing(t, "moved", &pb.Route{Prefix: "/moved", Service: "echo", Rewrite: &pb.Rewrite{Prefix: "/v2"}})
	s.Attach(t, onRoute, "moved", caching(time.Hour))
	s.sync(t)
	s.expect(t, "GET /moved/a", "200 GET /v2/a", "<x-cache: MISS")
	s.expect(t, "GET /moved/a", "200 GET /v2/a", "<x-cache: HIT")
	s.expect(t, "GET /keys", "200 6", "<x-cache: MISS")
}

func testCachePolicies(t *testing.T, s *contentSite) {
	s.Register(t, "anyone", handler(t, func(http.ResponseWriter, *http.Request) {}))
	s.transform(t, "members", "origin", caching(time.Hour))
	s.Attach(t, onRoute, "members", &pb.Access{External: &pb.ExternalAuthorization{Service: "anyone", Path: "/"}, LiteralPaths: true})
	s.transform(t, "keyed", "origin", caching(time.Hour))
	s.Attach(t, onRoute, "keyed", &pb.Access{Allow: []*pb.AccessRule{{Methods: []string{"GET"}}}, LiteralPaths: true})
	s.limit(t, "keyed", `target {kind: TARGET_KIND_ROUTE name: "keyed"} rates {requests: 3 per {seconds: 3600}}`)
	s.sync(t)
	s.awaitStatus("shop.example", "/members/ready", 200)
	s.expect(t, "GET /members", "200 1")
	s.expect(t, "GET /members", "200 2")
	s.expect(t, "GET /members?cache-control=public", "200 1")
	s.expect(t, "GET /members?cache-control=public", "200 1")
	s.expect(t, "GET /keyed", "200 1")
	s.expect(t, "GET /keyed", "200 1")
	s.expect(t, "HEAD /keyed", "403")
	s.expect(t, "GET /keyed", "429*")
}

// An access policy removes the API key before the cache sees the request.
func testCacheCredentials(t *testing.T, s *contentSite) {
	for name, header := range map[string]string{"by-key": "X-Api-Key", "by-fresh": "x-fresh"} {
		s.transform(t, name, "origin", caching(time.Hour))
		s.Attach(t, onRoute, name, &pb.Access{ApiKey: &pb.ApiKey{Header: header}, LiteralPaths: true})
	}
	s.sync(t)
	wait.For(t, patience, "the consumers", func() bool { return s.expect(t, "GET /by-key", "*", "x-api-key: bob-key").StatusCode == http.StatusOK })
	for n, key := range []string{"ann-key", "bob-key"} {
		own := fmt.Sprint("200 ", n+1)
		s.expect(t, "GET /by-key?cache-control=public&vary=Origin,X-Api-Key", own, "x-api-key: "+key)
		s.expect(t, "GET /by-key?cache-control=public&vary=Origin", "200 1", "x-api-key: "+key)
		s.expect(t, "GET /by-fresh?cache-control=public", own, "x-fresh: "+key, "<x-cache: BYPASS")
	}
}

// The cache holds 64 MiB. Several clients write more than that, and never receive a damaged response.
func testCacheBound(t *testing.T, s *contentSite) {
	s.expect(t, "GET /ttl/first", "200 1")
	want := "1" + strings.Repeat("\x00\xff", 1_000_000)
	var clients sync.WaitGroup
	for client := range 3 {
		clients.Go(func() {
			for n := range 12 {
				for range 2 {
					if code, body := s.get("shop.example", fmt.Sprintf("/ttl/%d/%d?size=2000000", client, n)); code != 200 || body[1:] != want[1:] {
						t.Errorf("status %d with %d bytes", code, len(body))
						return
					}
				}
			}
		})
	}
	clients.Wait()
	s.expect(t, "GET /ttl/first", "200 2", "<x-cache: MISS")
	s.expect(t, "GET /ttl/first", "200 2", "<x-cache: HIT")
}
