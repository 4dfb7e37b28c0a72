package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
)

const (
	// HealthTTL is the TTL of the health check that is kept alive during restarts.
	HealthTTL     = 10 * time.Second
	probeInterval = 100 * time.Millisecond
	probeService  = "probe"
)

// restartLeader stops the leader with SIGTERM, and starts it again.
func (f *fleet) restartLeader(ctx context.Context) error {
	node, err := f.region.leader(ctx)
	if err != nil {
		return err
	}
	f.result.RestartOne, err = f.restart(ctx, func() error {
		f.region.Servers[node].Stop()
		return f.region.restart(node)
	})
	return err
}

// restartAll kills all servers, and starts them again.
func (f *fleet) restartAll(ctx context.Context) (err error) {
	f.result.RestartAll, err = f.restart(ctx, func() (err error) {
		for _, p := range f.region.Servers {
			err = errors.Join(err, p.Kill())
		}
		for node := range Nodes {
			err = errors.Join(err, f.region.restart(node))
		}
		return err
	})
	return err
}

// restart measures a restart until every sidecar has a change that was made after it. A response alone would not prove
// that, and a sidecar that is up to date need not get one.
func (f *fleet) restart(ctx context.Context, restart func() error) (Restart, error) {
	var out Restart
	stop, err := f.startProbes(ctx, &out)
	if err != nil {
		return out, err
	}
	before, began := f.traffic(), time.Now()
	if err = restart(); err == nil {
		err = f.change(ctx, shared, began)
	}
	if err == nil {
		_, err = f.delivered(ctx)
		out.Took = time.Since(began)
	}
	if err == nil {
		err = f.settle(ctx)
	}
	err = errors.Join(err, stop())
	out.Traffic, out.Streams = f.traffic().since(before), f.streams()
	return out, err
}

// settle waits until all servers answer and the sidecars have received nothing for a moment. Rebalancing can prevent
// the latter, so that wait is bounded.
func (f *fleet) settle(ctx context.Context) error {
	err := f.await(ctx, "servers to start", func() (missing int) {
		for _, conn := range f.region.conns {
			conn.ResetConnectBackoff()
			if _, err := pb.NewRegistryServiceClient(conn).Lookup(ctx, &pb.LookupRequest{Service: f.mesh.names[shared]}); err != nil {
				missing++
			}
		}
		return missing
	})
	for n, last := 0, int64(-1); err == nil && n < 10 && last != f.counters.Responses.Load(); n++ {
		last = f.counters.Responses.Load()
		err = sleep(ctx, 200*time.Millisecond)
	}
	return err
}

// rebalance waits until no node has a quarter less than its share of the streams, at most for Options.Rebalance.
func (f *fleet) rebalance(ctx context.Context) error {
	began := time.Now()
	for {
		streams := f.streams()
		f.result.Rebalanced, f.result.Rebalancing = streams, time.Since(began)
		if 4*Nodes*slices.Min(streams[:]) >= 3*len(f.sidecars) || f.result.Rebalancing >= f.opt.Rebalance {
			return nil
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// startProbes writes an instance and keeps a TTL check alive until stop is called, which completes the result.
func (f *fleet) startProbes(ctx context.Context, out *Restart) (stop func() error, err error) {
	checked := &pb.Instance{Service: probeService, Id: "checked", Address: "127.0.0.1", Port: 1, Checks: []*pb.Check{
		{Id: "alive", Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(HealthTTL)},
	}}
	if err := errors.Join(f.region.register(ctx, checked), f.region.heartbeat(ctx)); err != nil {
		return nil, err
	}
	if err := f.await(ctx, "the TTL check to pass", func() int { return f.region.failingChecks(ctx) }); err != nil {
		return nil, err
	}
	done := make(chan struct{})
	var group errgroup.Group
	repeat := func(result *measure.Sample, step func(n int) error) {
		group.Go(func() error {
			var took []time.Duration
			for {
				began := time.Now()
				if err := step(len(took)); err != nil {
					return err
				}
				took = append(took, time.Since(began))
				select {
				case <-done:
					*result = measure.Summary(took, 0)
					return nil
				case <-time.After(probeInterval):
				}
			}
		})
	}
	repeat(&out.Writes, func(n int) error {
		return f.region.register(ctx, &pb.Instance{Service: probeService, Id: "written", Address: "127.0.0.1", Port: 2, Weight: uint32(1 + n%1000)})
	})
	repeat(&out.Heartbeats, func(int) error {
		out.Unhealthy += f.region.failingChecks(ctx)
		return f.region.heartbeat(ctx)
	})
	return func() error { close(done); return group.Wait() }, nil
}

func (r *region) heartbeat(ctx context.Context) error {
	return r.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewRegistryServiceClient(conn).Heartbeat(ctx, &pb.HeartbeatRequest{
			Targets: []*pb.HeartbeatTarget{{Service: probeService, Instance: "checked", Check: "alive"}},
		})
		return err
	})
}

// failingChecks returns 1 if the instance with the TTL check is not reported as passing.
func (r *region) failingChecks(ctx context.Context) int {
	var answer *pb.ListInstancesResponse
	err := r.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		answer, err = pb.NewRegistryServiceClient(conn).ListInstances(ctx, &pb.ListInstancesRequest{Service: probeService, Health: pb.Health_HEALTH_PASSING})
		return err
	})
	if err == nil && slices.ContainsFunc(answer.GetInstances(), func(i *pb.Instance) bool { return i.GetId() == "checked" }) {
		return 0
	}
	return 1
}
