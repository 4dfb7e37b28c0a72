package engines

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

// What `explain route` answers for a request is what Envoy does with it: for seeded sets of routes, each of which answers with its
// name, and requests that are likely to match some.
func TestEnvoy_DecidesAsExplained(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Routing(t, "ready", &pb.Route{Hosts: []string{"ready.example"}, Answer: &pb.Answer{Status: 200, Body: "no round yet"}})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	const seed, rounds, requests = 7, 8, 150
	rnd := rand.New(rand.NewPCG(seed, seed))
	some := func(all ...string) string { return all[rnd.IntN(len(all))] }
	maybe := func(name string, values ...string) map[string]string {
		if rnd.IntN(4) > 0 {
			return nil
		}
		return map[string]string{name: some(values...)}
	}
	hosts := []string{"a.shop.example", "shop.example", "*.shop.example", "*.example", "*"}
	paths := []string{"/", "/a", "/a/", "/a/b", "/a/b/c", "/ab", "/a-", "/caf%C3%A9", "/a%20b", "/a//b", "/~x"}
	matched := 0
	for round := range rounds {
		for n := range 30 {
			route := &pb.Route{Hosts: []string{some(hosts...)}, Answer: &pb.Answer{Status: 200, Body: fmt.Sprintf("r%d", n)}, Match: &pb.RouteMatch{
				Headers: maybe("x-a", "1", "2"), HeaderPatterns: maybe("x-b", ".*", "[0-9]+", "1|22"),
				Query: maybe("q", "1", "a%20b", ""), QueryPatterns: maybe("p", "[a-z]+", ".*"),
			}}
			if rnd.IntN(4) == 0 {
				route.Match.Methods = []string{some("GET", "POST", "PUT")}
			}
			switch rnd.IntN(5) {
			case 0:
				route.Match.Path = some(paths...)
			case 1:
				route.Match.Regex = some("/a.*", "/[a-z]+", "/a/(b|c)", "/a/b/?", ".*")
			default:
				route.Prefix = some(paths...)
			}
			r.Routing(t, fmt.Sprintf("r%d", n), route)
		}
		ready := fmt.Sprint(round)
		r.Routing(t, "ready", &pb.Route{Hosts: []string{"ready.example"}, Answer: &pb.Answer{Status: 200, Body: ready}})
		wait.For(t, patience, "the routes of the round", func() bool { _, body := e.get("ready.example", "/"); return body == ready })
		var all []*pb.Route
		for rv := range r.View().Routes("default", "default") {
			all = append(all, rv.Route)
		}
		for range requests {
			q := ir.Request{
				Method: some("GET", "POST", "PUT"), Host: some("a.shop.example", "b.shop.example:80", "shop.example", "x.example", "other.org", "SHOP.example"),
				Path: some(append([]string{"/a/../a/b", "/./a", "/%61", "/caf%c3%a9/x", "/a/c", "/b"}, paths...)...) +
					some("", "?q=1", "?q=a%20b&p=x", "?p=a&q=1", "?q", "?q=2&q=1"),
				Headers: map[string]string{},
			}
			var sent []string
			for name, value := range map[string]string{"X-A": some("", "1", "2"), "x-b": some("", "1", "22", "a")} {
				if value != "" {
					q.Headers[name] = value
					sent = append(sent, name+": "+value)
				}
			}
			want := "404 "
			if found := ir.Matching(q, slices.Values(all)); len(found) > 0 {
				want = "200 " + found[0].Name
				matched++
			}
			got := e.do(t, q.Method, q.Path, append(sent, "host: "+q.Host)...)
			if text := fmt.Sprint(got.status, " ", got.body); text != want {
				t.Errorf("seed %d round %d: %+v: Envoy says %q, want %q", seed, round, q, text, want)
			}
		}
	}
	if matched < rounds*requests/4 {
		t.Errorf("only %d requests matched", matched)
	}
	requireNoNacks(t, s)
}
