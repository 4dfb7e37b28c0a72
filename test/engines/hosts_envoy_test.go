package engines

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// An Envoy that starts answers nothing before it has its hosts. While hosts change, come and go, no request to any other
// fails, nor to the changed one.
func TestEnvoy_ChangingHostsFailsNoRequest(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "one", runBackend(t, "one").Port)
	r.Register(t, "two", runBackend(t, "two").Port)
	for n := range 100 {
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "one")
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	var code int
	wait.For(t, patience, "the first answer", func() bool { code, _ = e.get("h1.example", "/"); return code != 0 })
	if code != http.StatusOK {
		t.Errorf("the first answer is %d", code)
	}
	changed, other := e.press("h1.example", 2), e.press("h2.example", 2)
	for n := range 30 {
		service := []string{"two", "one"}[n%2]
		r.Route(t, "r1", "h1.example", "/", service)
		r.Route(t, "new", "new.example", "/", service)
		wait.For(t, patience, "the change", func() bool { _, body := e.get("h1.example", "/"); return body == service+" /" })
		wait.For(t, patience, "the new host", func() bool { code, _ := e.get("new.example", "/"); return code == http.StatusOK })
		r.DeleteRoute(t, "new")
		wait.For(t, patience, "404 for the removed host", func() bool { code, _ := e.get("new.example", "/"); return code == http.StatusNotFound })
	}
	for _, p := range []*testxds.Pressure{changed, other} {
		p.Stop()
		if p.Failed.Load() > 0 || p.Sent.Load() == 0 {
			t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
		}
	}
	requireNoNacks(t, s)
}

// A handwritten bootstrap can allow small regular expressions only. A host with a large one is rejected and stays as it
// was, and all others go on changing.
func TestEnvoy_RejectedHost(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	for n := range 20 {
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "web")
	}
	s := start(t, r)
	e := runEnvoyWith(t, envoyOptions(t, s.address),
		"--config-yaml", "layered_runtime: {layers: [{name: first, static_layer: {re2: {max_program_size: {error_level: 100}}}}]}")
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("h1.example", "/"); return code == http.StatusOK })
	large := &pb.RouteMatch{Regex: "/[a-z]{200}"}
	r.Routing(t, "large", &pb.Route{Hosts: []string{"h1.example", "large.example"}, Match: large, Service: "web"})
	for n := range 5 {
		host := fmt.Sprintf("n%d.example", n)
		r.Route(t, fmt.Sprintf("n%d", n), host, "/", "web")
		wait.For(t, patience, "another host", func() bool { code, _ := e.get(host, "/"); return code == http.StatusOK })
	}
	if code, _ := e.get("h1.example", "/"); code != http.StatusOK {
		t.Errorf("the host whose new routes are rejected answers %d", code)
	}
	types := s.Proxies()[0].GetTypes()
	if at := slices.IndexFunc(types, func(pt *pb.ProxyType) bool { return pt.GetType() == "host" }); at < 0 || !strings.Contains(types[at].GetNack(), "program size") {
		t.Errorf("shown as %v", types)
	}
}
