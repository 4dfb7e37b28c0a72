package fleet

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// restartLeader stops the leader with SIGTERM, and starts it again.
func (f *fleet) restartLeader(ctx context.Context) error {
	node, err := f.region.leader(ctx)
	if err != nil {
		return err
	}
	f.result.RestartOne, err = f.restart(ctx, false, func() error {
		f.region.Servers[node].Stop()
		return f.region.restart(node)
	})
	return err
}

// restartAll kills all servers, and starts them again.
func (f *fleet) restartAll(ctx context.Context) error {
	r, err := f.restart(ctx, true, func() (err error) {
		for _, p := range f.region.Servers {
			err = errors.Join(err, p.Kill())
		}
		for node := range Nodes {
			err = errors.Join(err, f.region.restart(node))
		}
		return err
	})
	f.result.RestartAll = append(f.result.RestartAll, r)
	f.say("all sidecars are current after %.1f s and %d attempts; once a server was ready, the slowest write took %.2f s and heartbeat %.2f s",
		r.Took.Seconds(), r.Attempts, r.SlowestWrite.Seconds(), r.SlowestHeartbeat.Seconds())
	return err
}

// restart measures a restart until every sidecar has a change that was made after it. A response alone would not prove
// that, and a sidecar that is up to date need not get one.
func (f *fleet) restart(ctx context.Context, all bool, restart func() error) (Restart, error) {
	var out Restart
	stop, err := f.startProber(ctx, all, &out.Probes)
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
		err = wait.Sleep(ctx, 200*time.Millisecond)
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
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
