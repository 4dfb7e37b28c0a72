package engines

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// A fault is for the requests to its target. The one for a route goes before that for its service, and each ends by itself.
func TestEnvoy_FailsRequestsOnPurpose(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	for _, name := range []string{"web", "api"} {
		r.Register(t, name, runBackend(t, name).Port)
	}
	r.Routing(t, "web", &pb.Route{Service: "web"})
	r.Routing(t, "one", &pb.Route{Prefix: "/one", Service: "web"})
	r.Routing(t, "api", &pb.Route{Prefix: "/api", Service: "api"})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	statuses := func() (all [3]int) {
		for n, path := range []string{"/", "/one", "/api"} {
			all[n], _ = e.get("shop.example", path)
		}
		return all
	}
	becomes := func(want [3]int) {
		t.Helper()
		wait.For(t, patience, "the answers of a fault", func() bool { return statuses() == want })
	}
	becomes([3]int{200, 200, 200})
	web := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}
	one := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "one"}
	later := time.Now().Add(time.Hour)
	r.Policy(t, testxds.FaultFor("web", web, 500, later))
	becomes([3]int{500, 500, 200})
	r.Policy(t, testxds.FaultFor("one", one, 501, later))
	becomes([3]int{500, 501, 200})
	r.Policy(t, testxds.FaultFor("one", one, 501, time.Now().Add(500*time.Millisecond)))
	becomes([3]int{500, 500, 200})
	r.Policy(t, testxds.FaultFor("web", web, 500, time.Now()))
	becomes([3]int{200, 200, 200})
	// Of several backends only the one that it is for.
	r.Routing(t, "api", &pb.Route{Prefix: "/api", Backends: []*pb.Backend{{Service: "api"}, {Service: "web", Weight: proto.Uint32(0)}}})
	r.Policy(t, testxds.FaultFor("web", web, 500, later))
	becomes([3]int{500, 500, 200})
	r.Routing(t, "api", &pb.Route{Prefix: "/api", Backends: []*pb.Backend{{Service: "api", Weight: proto.Uint32(0)}, {Service: "web"}}})
	becomes([3]int{500, 500, 500})
	r.Routing(t, "api", &pb.Route{Prefix: "/api", Service: "api"})
	none := testxds.FaultFor("web", web, 500, later)
	none.GetFault().Percent = proto.Float64(0)
	r.Policy(t, none)
	r.Policy(t, testxds.FaultFor("one", one, 502, later))
	becomes([3]int{200, 200, 200}) // the percent of the service holds for its route
	requireNoNacks(t, s)
}
