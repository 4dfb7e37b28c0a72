package engines

import (
	"net/http"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// An Envoy rejects the new routes of a host. A second one that starts afterwards serves the host as before, and both take the next version.
func TestEnvoy_StartsWithWhatAnotherTook(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Routing(t, "shop", &pb.Route{Service: "web"})
	s := start(t, r)
	small := []string{"--config-yaml", "layered_runtime: {layers: [{name: first, static_layer: {re2: {max_program_size: {error_level: 100}}}}]}"}
	first := runEnvoyWith(t, envoyOptions(t, s.address), small...)
	answers := func(e *envoy, path string, want int) func() bool {
		return func() bool { code, _ := e.get("shop.example", path); return code == want }
	}
	wait.For(t, patience, "the first answer", answers(first, "/", http.StatusOK))
	status := func() *pb.TrafficStatus {
		x := &pb.TrafficStatus{Kind: "route", Tenant: "default", Namespace: "default", Name: "large"}
		if err := s.Applied(t.Context(), []*pb.TrafficStatus{x}); err != nil {
			t.Fatal(err)
		}
		return x
	}
	r.Routing(t, "large", &pb.Route{Match: &pb.RouteMatch{Regex: "/[a-z]{200}"}, Service: "web"})
	wait.For(t, patience, "the rejection", func() bool { all := status().GetRejections(); return len(all) > 0 && all[0].GetHeldBack() })
	if x := status().GetRejections()[0]; x.GetRecord() != "route large" || !strings.Contains(x.GetReason(), "program size") {
		t.Errorf("the status says %v", x)
	}

	second := runEnvoyWith(t, envoyOptions(t, s.address), small...)
	wait.For(t, patience, "an answer of the second", answers(second, "/", http.StatusOK))
	if x := status(); x.GetClients() != 2 || x.GetApplied() != 0 {
		t.Errorf("%d of %d have it", x.GetApplied(), x.GetClients())
	}
	r.Routing(t, "large", &pb.Route{Match: &pb.RouteMatch{Path: "/none"}, Answer: &pb.Answer{Status: http.StatusTeapot}})
	for _, e := range []*envoy{first, second} {
		wait.For(t, patience, "the next version", answers(e, "/none", http.StatusTeapot))
	}
	wait.For(t, patience, "both have it", func() bool { x := status(); return x.GetApplied() == 2 && len(x.GetRejections()) == 0 })
}
