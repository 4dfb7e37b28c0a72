package xds

import (
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
)

// A gRPC client without a proxy honours the hash and the total timeout of a route.
func TestGRPC_HashAndTimeoutOfARoute(t *testing.T) {
	r := newRegistry(t)
	for range 3 {
		r.Register(t, "greeter", serveCalls(t, func(ctx context.Context) error {
			if _, limited := ctx.Deadline(); !limited {
				t.Error("a call has no deadline")
			}
			return nil
		}))
	}
	r.Routing(t, "calls", &pb.Route{
		Hosts: []string{"greeter"}, Service: "greeter", Timeouts: &pb.Timeouts{Total: durationpb.New(time.Minute)},
	})
	r.Attach(t, pb.TargetKind_TARGET_KIND_ROUTE, "calls", testxds.Hashing(&pb.Hash{Header: "X-User"}))
	s := start(t, r)
	c, used := testxds.GRPCClient(t, "greeter", s.address), map[string]bool{}
	for user := range 24 {
		ctx, reached := grpcmetadata.AppendToOutgoingContext(t.Context(), "x-user", fmt.Sprint(user)), map[string]bool{}
		for range 4 {
			var p peer.Peer
			if _, err := c.Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&p), grpc.WaitForReady(true)); err != nil {
				t.Fatal(err)
			}
			reached[p.Addr.String()], used[p.Addr.String()] = true, true
		}
		if len(reached) != 1 {
			t.Fatalf("user %d reaches %v", user, reached)
		}
	}
	if len(used) < 2 {
		t.Error("all users reach one instance")
	}
	testxds.RequireNoNacks(t, s)
}
