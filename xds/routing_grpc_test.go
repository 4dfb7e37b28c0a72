package xds

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// A route for the name of a service is for the gRPC clients that call it, too.
func TestGRPC_FollowsRoutes(t *testing.T) {
	r := newRegistry(t)
	port := map[string]int{}
	for _, name := range []string{"greeter", "next", "beta"} {
		port[name] = testxds.GRPCBackend(t)
		r.Register(t, name, port[name])
		r.Define(t, &pb.Service{Name: name, Protocol: pb.Protocol_PROTOCOL_GRPC})
	}
	r.Routing(t, "redirect", &pb.Route{Hosts: []string{"greeter"}, Prefix: "/other", Redirect: &pb.Redirect{Host: "b"}})
	r.Routing(t, "answer", &pb.Route{
		Hosts: []string{"greeter"}, Match: &pb.RouteMatch{Query: map[string]string{"a": "1"}}, Answer: &pb.Answer{Status: 200},
	})
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	answers := func(headers ...string) (all map[int]int) {
		all = map[int]int{}
		for range 200 {
			ctx, cancel := context.WithTimeout(grpcmetadata.AppendToOutgoingContext(t.Context(), headers...), patience)
			var p peer.Peer
			// For a moment grpc-go may choose a new backend that its balancer does not know yet ("unknown cluster selected"):
			// such calls count for nobody.
			if _, err := c.Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&p)); err == nil {
				all[p.Addr.(*net.TCPAddr).Port]++
			}
			cancel()
		}
		return all
	}
	if got := answers(); got[port["greeter"]] != 200 {
		t.Errorf("without a route for calls: %v of %v", got, port)
	}
	r.Routing(t, "split", &pb.Route{
		Hosts: []string{"greeter"}, Backends: []*pb.Backend{{Service: "greeter", Weight: proto.Uint32(3)}, {Service: "next"}},
	})
	wait.For(t, patience, "a quarter for the new version", func() bool {
		got := answers()
		return got[port["next"]] > 20 && got[port["next"]] < 90 && got[port["greeter"]]+got[port["next"]] == 200
	})
	r.Routing(t, "beta", &pb.Route{
		Hosts: []string{"greeter"}, Service: "beta", Match: &pb.RouteMatch{Headers: map[string]string{"x-beta": "1"}},
	})
	wait.For(t, patience, "calls with a header at the beta", func() bool { return answers("x-beta", "1")[port["beta"]] == 200 })
	if got := answers("x-beta", "2"); got[port["beta"]] != 0 {
		t.Errorf("calls without it: %v of %v", got, port)
	}
	r.Routing(t, "split", &pb.Route{Hosts: []string{"greeter"}, Backends: []*pb.Backend{{Service: "next"}, {Status: 503}}})
	wait.For(t, patience, "half of the calls to fail", func() bool {
		got := answers()
		return got[port["next"]] > 60 && got[port["next"]] < 140 && got[port["greeter"]] == 0
	})
	r.DeleteRoute(t, "split")
	wait.For(t, patience, "all at the service again", func() bool { return answers()[port["greeter"]] == 200 })
	testxds.RequireNoNacks(t, s)
}
