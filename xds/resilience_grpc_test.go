package xds

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	headers "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// answering is a gRPC server that answers as a function says.
type answering struct {
	healthpb.UnimplementedHealthServer
	answer func(context.Context) error
}

func (a answering) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	return &healthpb.HealthCheckResponse{}, a.answer(ctx)
}

// serveCalls starts a gRPC server and returns its port.
func serveCalls(t *testing.T, answer func(context.Context) error) int {
	t.Helper()
	g := grpc.NewServer()
	healthpb.RegisterHealthServer(g, answering{answer: answer})
	return testgrpc.Serve(t, g).Port
}

// The Go client honours what it is sent of a policy, and rejects nothing.
func TestGRPC_Resilience(t *testing.T) {
	r := newRegistry(t)
	s := start(t, r)
	unavailable := status.Error(codes.Unavailable, "not now")
	good := func(context.Context) error { return nil }
	serve := func(name string, p *pb.Resilience, answers ...func(context.Context) error) healthpb.HealthClient {
		r.Resilient(t, name, p)
		for _, answer := range answers {
			r.Register(t, name, serveCalls(t, answer))
		}
		s.awaitPublished(t)
		return testxds.GRPCClient(t, name, s.address)
	}

	var tries atomic.Int64
	c := serve("retry", &pb.Resilience{Retry: &pb.Retry{
		Attempts: proto.Uint32(3), On: []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE}, Backoff: durationpb.New(time.Millisecond),
	}}, func(context.Context) error { tries.Add(1); return unavailable })
	if _, err := testxds.Call(c); status.Code(err) != codes.Unavailable || tries.Load() != 4 {
		t.Errorf("a call that fails: %v after %d tries, want 4", err, tries.Load())
	}

	// The first backend holds its calls, so only a call that looks at it twice goes there: a quarter, not half.
	answered, held := make(chan struct{}), make(chan struct{})
	c = serve("least", &pb.Resilience{Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_LEAST_REQUEST}},
		func(ctx context.Context) error { held <- struct{}{}; <-ctx.Done(); return ctx.Err() }, good)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	var calls sync.WaitGroup
	n, all := 0, 0
	for answers, holds := false, false; all < 200; {
		connected := answers && holds
		calls.Go(func() {
			if _, err := c.Check(ctx, &healthpb.HealthCheckRequest{}); err == nil {
				answered <- struct{}{}
			}
		})
		select {
		case <-ctx.Done():
			t.Fatalf("only %d calls were made while both backends were connected", all)
		case <-answered:
			answers = true
		case <-held:
			holds = true
			if connected {
				n++
			}
		}
		if connected {
			all++
		}
	}
	if cancel(); n == 0 || n > 75 {
		t.Errorf("%d of %d calls went to a backend that answers none", n, all)
	}
	calls.Wait()

	c = serve("total", &pb.Resilience{Timeouts: &pb.Timeouts{Total: durationpb.New(50 * time.Millisecond)}},
		func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	if _, err := testxds.Call(c); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("a call without end: %v, want its deadline exceeded", err)
	}

	c = serve("maglev", &pb.Resilience{Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_MAGLEV, Hash: &pb.Hash{Header: "x-user", Cookie: "sid"}}}, good, good, good)
	used := map[string]bool{}
	for _, user := range []string{"ann", "bob", "cem", "dan", "eve", "fay", "gil", "hal", "ida", "jo"} {
		ctx, stays := headers.AppendToOutgoingContext(t.Context(), "x-user", user), ""
		for range 5 {
			var p peer.Peer
			if _, err := c.Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&p), grpc.WaitForReady(true)); err != nil {
				t.Fatal(err)
			}
			if stays != "" && stays != p.Addr.String() {
				t.Errorf("%s moves from %s to %s", user, stays, p.Addr)
			}
			stays = p.Addr.String()
		}
		used[stays] = true
	}
	if len(used) < 2 {
		t.Error("all users are on one instance")
	}

	var within atomic.Int64
	release := make(chan struct{})
	c = serve("bounds", &pb.Resilience{Bounds: &pb.Bounds{Requests: proto.Uint32(1)}}, func(context.Context) error { within.Add(1); <-release; return nil })
	first := make(chan error, 1)
	go func() { _, err := testxds.Call(c); first <- err }()
	wait.For(t, patience, "a call is in flight", func() bool { return within.Load() == 1 })
	if _, err := testxds.Call(c); status.Code(err) != codes.Unavailable || within.Load() != 1 {
		t.Errorf("a second call: %v, want unavailable", err)
	}
	close(release)
	if err := <-first; err != nil {
		t.Error(err)
	}

	c = serve("outliers", &pb.Resilience{Outliers: &pb.Outliers{Ratio: 50, MinRequests: 5, Recovery: durationpb.New(time.Minute)}},
		good, func(context.Context) error { return unavailable })
	wait.For(t, patience, "a call to the failing instance", func() bool { _, err := testxds.Call(c); return err != nil })
	wait.For(t, patience, "the failing instance is out", func() bool {
		for range 20 {
			if _, err := testxds.Call(c); err != nil {
				return false
			}
		}
		return true
	})

	r.Resilient(t, "zones", &pb.Resilience{Balance: &pb.Balance{ZoneAware: proto.Bool(true)}})
	ports := map[string]int{}
	for _, zone := range []string{"a", "b"} {
		ports[zone] = serveCalls(t, good)
		r.Register(t, "zones", ports[zone], func(in *pb.Instance) { in.Zone = zone })
	}
	s.awaitPublished(t)
	c = testxds.GRPCClientWith(t, "zones", resources.GRPCBootstrapOptions{
		ID: "near", Servers: []string{s.address}, Region: "dc1", Zone: "b",
	})
	for range 10 {
		if port, err := testxds.Call(c); err != nil || port != ports["b"] {
			t.Errorf("port %d, %v, want the instance of the zone", port, err)
		}
	}
	r.Deregister(t, "zones", ports["b"])
	wait.For(t, patience, "calls to the other zone", func() bool { port, err := testxds.Call(c); return err == nil && port == ports["a"] })
	testxds.RequireNoNacks(t, s)
}
