package grpcclients

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

// takesPolicy writes a policy with all that gRPC clients are sent, and wants the only client to accept it.
func takesPolicy(ctx context.Context, t *testing.T, conn *grpc.ClientConn) {
	t.Helper()
	types := func() (versions map[string]string) {
		list, err := pb.NewProxyServiceClient(conn).ListProxies(ctx, &pb.ListProxiesRequest{})
		if err != nil || len(list.GetProxies()) != 1 {
			t.Fatalf("%v, %v, want one client", list, err)
		}
		versions = map[string]string{}
		for _, of := range list.GetProxies()[0].GetTypes() {
			if of.GetNacks() > 0 {
				t.Fatalf("the client rejects its %s: %s", of.GetType(), of.GetNack())
			}
			versions[of.GetType()] = of.GetVersionAcked()
		}
		return versions
	}
	before := types()
	_, err := pb.NewResourceServiceClient(conn).PutResource(ctx, &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: "web", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"},
		Balance:  &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_MAGLEV, Hash: &pb.Hash{Header: "x-user", Cookie: "sid", Source: true}},
		Breaker:  &pb.Breaker{Failures: 5, Ratio: 50, Probe: pb.Probe_PROBE_GRADUAL},
		Retry:    &pb.Retry{On: []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE, pb.RetryOn_RETRY_ON_INTERNAL}, Budget: proto.Uint32(20), Backoff: durationpb.New(time.Millisecond)},
		Timeouts: &pb.Timeouts{Total: durationpb.New(10 * time.Second), Idle: durationpb.New(time.Minute)},
		Bounds:   &pb.Bounds{Connections: proto.Uint32(100), Pending: proto.Uint32(100), Requests: proto.Uint32(100)},
	}}}})
	if err != nil {
		t.Fatal(err)
	}
	err = procs.WaitUntil(ctx, "the policy at the client", func(context.Context) bool {
		now := types()
		return now["cluster"] != before["cluster"] && now["route"] != before["route"]
	})
	if err != nil {
		t.Fatal(err)
	}
}
