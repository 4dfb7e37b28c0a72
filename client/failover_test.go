package client

import (
	"context"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "supercluster/api/gen/supercluster/v1"
	apistatus "supercluster/api/status"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
)

// delayedServer answers every call after a delay, with a verdict.
func delayedServer(t *testing.T, verdict string, delay time.Duration) string {
	t.Helper()
	return serverWith(t, func(_ any, s grpc.ServerStream) error {
		if sleep(s.Context(), delay, nil); s.Context().Err() != nil {
			return s.Context().Err()
		}
		s.SetTrailer(metadata.Pairs(failover.Header, verdict))
		return s.SendMsg(&pb.GetConfigResponse{})
	})
}

// serverWith starts a server that passes every call to handler, and returns its address.
func serverWith(t *testing.T, handler grpc.StreamHandler) string {
	t.Helper()
	s := grpc.NewServer(grpc.UnknownServiceHandler(handler))
	return testgrpc.Serve(t, s).String()
}

func clientOfServers(t *testing.T, servers ...string) *Client {
	t.Helper()
	c, err := New(Config{Servers: servers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestFailover_NextReachesEveryOwnServer(t *testing.T) {
	server := delayedServer(t, "", 0)
	c := clientOfServers(t, "dc1="+server, server, "dc2="+server)
	c.regions.answered(1, false)
	if c.Next(); c.index() != 1 {
		t.Errorf("a regional stream reopens on server %d", c.index())
	}
}

func TestInvoke_TimeoutKeepsTheReasonForRetrying(t *testing.T) {
	for _, kind := range []fault.Kind{fault.Deadline, fault.OutcomeUnknown} {
		t.Run(kind.String(), func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var calls atomic.Int32
			c := clientOfServers(t, serverWith(t, func(any, grpc.ServerStream) error {
				switch calls.Add(1) {
				case 1:
					return apistatus.ToGRPC(fault.New(fault.Unavailable, "the region is fenced"))
				case 2:
					return apistatus.ToGRPC(fault.New(kind, "timed out"))
				}
				cancel() // an unknown outcome is retried until the caller gives up
				return apistatus.ToGRPC(fault.New(fault.Canceled, "canceled"))
			}))
			_, err := pb.NewConfigServiceClient(c).PutConfig(ctx, &pb.PutConfigRequest{})
			if !fault.Is(err, kind) || !strings.Contains(err.Error(), "timed out; an earlier attempt was rejected: the region is fenced") {
				t.Errorf("got %v: %v", fault.KindOf(err), err)
			}
		})
	}
}

func TestInvoke_TimeoutKeepsTheRefusalOfAnotherRegion(t *testing.T) {
	for _, kind := range []fault.Kind{fault.Deadline, fault.OutcomeUnknown} {
		var failed attempts
		_ = failed.record(failover.Refuse("dc1", "the namespace is not shared"))
		err := failed.final(failed.record(fault.New(kind, "timed out").WithHint("read the record")))
		if e, _ := fault.As(err); e.Kind != kind || e.Message != "timed out; the namespace is not shared" || e.Hint != "read the record" {
			t.Errorf("got %v: %v (%s)", e.Kind, err, e.Hint)
		}
	}
}

// The first server accepts calls and keeps its connection alive, so only its health check shows that it hangs.
func TestInvoke_LeavesAHungServerOfTheOwnRegion(t *testing.T) {
	hung := delayedServer(t, "own dc1", time.Hour)
	healthy := serverWith(t, func(_ any, s grpc.ServerStream) error {
		s.SetTrailer(metadata.Pairs(failover.Header, "own dc1"))
		if method, _ := grpc.MethodFromServerStream(s); method == grpc_health_v1.Health_Check_FullMethodName {
			return s.SendMsg(&grpc_health_v1.HealthCheckResponse{Status: grpc_health_v1.HealthCheckResponse_SERVING})
		}
		return s.SendMsg(&emptypb.Empty{})
	})
	options := &pb.WriteOptions{RequestId: "once"}
	for method, request := range map[string]any{
		pb.ConfigService_PutConfig_FullMethodName:    &pb.PutConfigRequest{Options: options},
		pb.ConfigService_GetConfig_FullMethodName:    &pb.GetConfigRequest{},
		pb.TenantService_CreateTenant_FullMethodName: &pb.CreateTenantRequest{Options: options},
	} {
		t.Run(path.Base(method), func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := clientOfServers(t, hung, healthy).Invoke(ctx, method, request, &emptypb.Empty{}); err != nil {
				t.Error(err)
			}
		})
	}
}
