package xds

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/wait"
	"supercluster/registry"
)

// policy writes a traffic policy.
func (r *registryOf) policy(t failer, in *pb.Resource) {
	t.Helper()
	op, _, err := registry.PutResourceOp(r.View(), in, registry.Condition{}, registry.Write{})
	r.write(t, op, err)
}

func faultFor(name string, target *pb.Target, status uint32, until time.Time) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{Name: name, Target: target, Status: status, Until: timestamppb.New(until)}}}
}

// A fault is for the requests to its target. The one for a route goes before that for its service, and each ends by itself.
func TestEnvoy_FailsRequestsOnPurpose(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	for _, name := range []string{"web", "api"} {
		r.register(t, name, runBackend(t, name).port)
	}
	r.routing(t, "web", &pb.Route{Service: "web"})
	r.routing(t, "one", &pb.Route{Prefix: "/one", Service: "web"})
	r.routing(t, "api", &pb.Route{Prefix: "/api", Service: "api"})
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
	r.policy(t, faultFor("web", web, 500, later))
	becomes([3]int{500, 500, 200})
	r.policy(t, faultFor("one", one, 501, later))
	becomes([3]int{500, 501, 200})
	r.policy(t, faultFor("one", one, 501, time.Now().Add(500*time.Millisecond)))
	becomes([3]int{500, 500, 200})
	r.policy(t, faultFor("web", web, 500, time.Now()))
	becomes([3]int{200, 200, 200})
	// Of several backends only the one that it is for.
	r.routing(t, "api", &pb.Route{Prefix: "/api", Backends: []*pb.Backend{{Service: "api"}, {Service: "web", Weight: proto.Uint32(0)}}})
	r.policy(t, faultFor("web", web, 500, later))
	becomes([3]int{500, 500, 200})
	r.routing(t, "api", &pb.Route{Prefix: "/api", Backends: []*pb.Backend{{Service: "api", Weight: proto.Uint32(0)}, {Service: "web"}}})
	becomes([3]int{500, 500, 500})
	r.routing(t, "api", &pb.Route{Prefix: "/api", Service: "api"})
	none := faultFor("web", web, 500, later)
	none.GetFault().Percent = proto.Float64(0)
	r.policy(t, none)
	r.policy(t, faultFor("one", one, 502, later))
	becomes([3]int{200, 200, 200}) // the percent of the service holds for its route
	requireNoNacks(t, s)
}
