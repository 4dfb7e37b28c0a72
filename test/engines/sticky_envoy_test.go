package engines

import (
	"fmt"
	"net/http"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// instances registers instances of a service that respond with its name and their number.
func (s *edgeSite) instances(t *testing.T, service string, count int) {
	for n := range count {
		s.Register(t, service, handler(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, service, n) }))
	}
}

// reached counts the instances that some equal requests reach.
func (s *edgeSite) reached(t *testing.T, path string, headers ...string) map[string]int {
	all := map[string]int{}
	for range 6 {
		all[s.do(t, "GET", path, headers...).body]++
	}
	return all
}

// requireSticky checks that each user stays on one instance and that users reach several.
func (s *edgeSite) requireSticky(t *testing.T, path, header string) {
	t.Helper()
	used := map[string]bool{}
	for user := range 24 {
		all := s.reached(t, path, fmt.Sprint(header, user))
		if len(all) != 1 {
			t.Fatalf("%s with %s%d reaches %v", path, header, user, all)
		}
		for instance := range all {
			used[instance] = true
		}
	}
	if len(used) < 2 {
		t.Errorf("%s: all users reach %v", path, used)
	}
}

func laneCookie() *pb.Hash { return &pb.Hash{Cookie: "lane", Ttl: durationpb.New(0)} }

// The hash of a route applies whatever the service's policy is, and to no other route.
func testStickyRoutes(t *testing.T, s *edgeSite) {
	s.instances(t, "three", 3)
	s.Attach(t, onService, "three", &pb.Resilience{Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_ROUND_ROBIN}})
	for name, h := range map[string]*pb.Hash{"cookie": laneCookie(), "header": {Header: "X-User"}, "source": {Source: true}} {
		s.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "three"})
		s.Attach(t, onRoute, name, testxds.Hashing(h))
	}
	s.Routing(t, "turns", &pb.Route{Prefix: "/turns", Service: "three"})
	s.Routing(t, "pinned", &pb.Route{Prefix: "/pinned", Backends: []*pb.Backend{{Service: "three", Region: "dc1"}}})
	s.Attach(t, onRoute, "pinned", testxds.Hashing(laneCookie()))
	s.sync(t)
	s.requireSticky(t, "/cookie", "cookie: lane=")
	s.requireSticky(t, "/header", "x-user: ")
	s.requireSticky(t, "/pinned", "cookie: lane=")
	if got := s.reached(t, "/source"); len(got) != 1 {
		t.Errorf("one address reaches %v", got)
	}
	if got := fmt.Sprint(s.reached(t, "/turns", "cookie: lane=1")); got != "map[three0:2 three1:2 three2:2]" {
		t.Errorf("a route without a hash reaches %s, want round robin", got)
	}
	// The routes move to the service's own cluster once that hashes.
	s.Attach(t, onService, "three", testxds.Hashing(&pb.Hash{Source: true}))
	s.sync(t)
	s.requireSticky(t, "/cookie", "cookie: lane=")
}

// A user stays with one backend of a split, from the request that gets the cookie on.
func testStickySplits(t *testing.T, s *edgeSite) {
	for _, service := range []string{"old", "new", "other"} {
		s.instances(t, service, 2)
	}
	s.Attach(t, onService, "old", testxds.Hashing(laneCookie()))
	s.Attach(t, onService, "new", testxds.Hashing(laneCookie()))
	s.Routing(t, "split", &pb.Route{Prefix: "/split", Backends: []*pb.Backend{{Service: "old"}, {Service: "new"}}})
	s.Routing(t, "second", &pb.Route{Prefix: "/second", Backends: []*pb.Backend{{Service: "echo"}, {Service: "new"}}})
	s.Routing(t, "own", &pb.Route{Prefix: "/own", Backends: []*pb.Backend{{Service: "other"}, {Service: "echo"}}})
	s.Attach(t, onRoute, "own", testxds.Hashing(&pb.Hash{Header: "x-user"}))
	s.sync(t)
	s.requireSticky(t, "/split", "cookie: a=b; lane=")
	s.requireSticky(t, "/second", "cookie: lane=")
	s.requireSticky(t, "/own", "x-user: ")
	services := map[string]bool{}
	for range 40 {
		res, first := s.exchange("GET", "/split", "", "cookie: plane=1")
		services[first[:3]] = true
		cookies := res.Cookies()
		if len(cookies) != 1 || cookies[0].Name != "lane" || cookies[0].Path != "/" || !cookies[0].HttpOnly {
			t.Fatalf("the first response sets %v", cookies)
		}
		res, next := s.exchange("GET", "/split", "", "cookie: lane="+cookies[0].Value)
		if next != first || len(res.Cookies()) > 0 {
			t.Fatalf("the first request reaches %s, the second %s and gets %v", first, next, res.Cookies())
		}
	}
	if len(services) != 2 {
		t.Errorf("new users reach only %v", services)
	}
}

func testGatewayHash(t *testing.T, s *edgeSite) {
	s.instances(t, "gated", 3)
	s.Routing(t, "gated", &pb.Route{Prefix: "/gated", Service: "gated"})
	s.Attach(t, onGateway, "edge", testxds.Hashing(&pb.Hash{Header: "x-user", Source: true}))
	s.sync(t)
	s.requireSticky(t, "/gated", "x-user: ")
	tcp := &envoy{t: t, listen: s.forwarding, client: s.client}
	wait.For(t, patience, "TCP connections to one instance", func() bool {
		reached := map[string]bool{}
		for range 6 {
			s.client.CloseIdleConnections()
			code, body := tcp.get("any", "/")
			if reached[body] = true; code != 200 {
				return false
			}
		}
		return len(reached) == 1
	})
	user := 0
	s.Register(t, "gated", handler(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "late") }))
	wait.For(t, patience, "a user on a new instance", func() bool {
		user++
		return s.do(t, "GET", "/gated", fmt.Sprint("x-user: ", user)).body == "late"
	})
}

// The policies for a namespace apply to its services on the routes of other namespaces too.
func testPoliciesOfABackendsNamespace(t *testing.T, s *edgeSite) {
	s.AddNamespace(t, 1, "far", 2)
	for n := range 3 {
		port := handler(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n) })
		s.Register(t, "ledger", port, func(in *pb.Instance) { in.Namespace = "far" })
	}
	s.Routing(t, "far", &pb.Route{Prefix: "/far", Backends: []*pb.Backend{{Service: "ledger", Namespace: "far"}}})
	hash, headers := testxds.Hashing(laneCookie()), responseHeaders(&pb.HeaderChange{Set: map[string]string{"x-space": "far"}})
	hash.Namespace, headers.Namespace = "far", "far"
	s.Attach(t, onNamespace, "", hash)
	s.Attach(t, onNamespace, "", headers)
	s.sync(t)
	s.requireSticky(t, "/far", "cookie: lane=")
	if res, _ := s.exchange("GET", "/far", ""); res.Header.Get("x-space") != "far" {
		t.Errorf("the response has the headers %v", res.Header)
	}
}
