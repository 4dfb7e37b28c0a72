package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"supercluster/bench/fleet/sidecar"
	"supercluster/internal/testutil/procs"
)

// Options configure a run.
type Options struct {
	// Binary and Envoy are the paths of the programs.
	Binary, Envoy string
	// Prober is the command of a process that calls Probe.
	Prober []string
	// Services is the number of services, and of simulated sidecars.
	Services int
	// Upstreams makes sidecars declare their services with --upstream instead of --listen and --uses.
	Upstreams bool
	// Changes is the number of changes that are measured one by one.
	Changes int
	// Rate is the number of changes per second. They last for Duration, and so does the idle phase.
	Rate     int
	Duration time.Duration
	// Rebalance is the longest wait for streams to return to a restarted server.
	Rebalance time.Duration
	// Profile is the directory for CPU and heap profiles of the servers, or empty.
	Profile  string
	Progress io.Writer
}

// RebalancingPhase is the name of the phase that waits for streams to return to a restarted server.
const RebalancingPhase = "rebalancing"

// fleet is one run.
type fleet struct {
	opt      Options
	began    time.Time
	mesh     *mesh
	region   *region
	tokens   []string
	sidecars []*sidecar.Sidecar
	counters sidecar.Counters
	delivery *delivery
	envoys   envoys
	result   Result
	// background runs a function until the run ends. Its error ends the run.
	background func(func(context.Context) error)
}

// Run starts a region and a fleet, measures them, and stops them.
func Run(ctx context.Context, opt Options) (*Result, error) {
	if opt.Services < MinServices || opt.Services > MaxServices || opt.Rate < 1 {
		return nil, fmt.Errorf("a fleet needs %d to %d services and a positive rate", MinServices, MaxServices)
	}
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	f := &fleet{opt: opt, began: time.Now(), mesh: newMesh(opt.Services)}
	f.delivery = newDelivery(f.mesh)
	if f.region, err = startRegion(ctx, group, opt.Binary); err != nil {
		return nil, err
	}
	defer f.region.close()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	f.background = func(fn func(context.Context) error) {
		running.Go(func() {
			if err := fn(ctx); err != nil {
				cancel(err)
			}
		})
	}
	if err := f.run(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("%d services: %w", opt.Services, err), context.Cause(ctx), f.region.alive())
	}
	f.result.Requests, f.result.FailedRequests, f.result.EnvoyMemory = f.envoys.requests.Load(), f.envoys.failed.Load(), f.envoys.memory()
	return &f.result, nil
}

func (f *fleet) run(ctx context.Context) error {
	if err := f.phase(ctx, "registration", f.populate); err != nil {
		return err
	}
	for _, prepare := range []func(context.Context) error{f.newSidecars, f.startEnvoys} {
		if err := prepare(ctx); err != nil {
			return err
		}
	}
	err := f.phase(ctx, "first load", f.firstLoad)
	if err == nil {
		f.result.LiveHeap, err = f.region.liveHeap(ctx)
	}
	for _, p := range []struct {
		name string
		run  func(context.Context) error
	}{
		{"idle", func(ctx context.Context) error { return sleep(ctx, f.opt.Duration) }},
		{"single changes", f.singleChanges},
		{"shared changes", f.sharedChanges},
		{"churn", f.churn},
		{"commands", f.inspect},
		{"restart of one", f.restartLeader},
		{RebalancingPhase, f.rebalance},
		{"restart of all", f.restartAll},
	} {
		if err == nil {
			err = f.phase(ctx, p.name, p.run)
		}
	}
	return err
}

// phase runs a part of the benchmark, records its cost, and checks the configuration of all sidecars.
func (f *fleet) phase(ctx context.Context, name string, run func(context.Context) error) error {
	if _, err := f.region.leader(ctx); err != nil {
		return err
	}
	f.say("%s", name)
	stop, before := f.profile(ctx, name), f.region.cpu()
	err := run(ctx)
	p := Phase{Name: name, CPU: f.region.cpu() - before, Memory: f.region.memory()}
	if err = errors.Join(err, stop()); err == nil {
		err = f.verify()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	f.result.Phases = append(f.result.Phases, p)
	f.say("%s is done: %.1f s of server CPU, %d MiB per server, streams %v", name, p.CPU.Seconds(), p.Memory>>20, f.streams())
	return nil
}

func (f *fleet) say(format string, args ...any) {
	fmt.Fprintf(f.opt.Progress, "fleet of %d, %4.0f s: %s\n", f.opt.Services, time.Since(f.began).Seconds(), fmt.Sprintf(format, args...))
}

// await waits until nothing is missing. It gives up if the count stays the same for too long.
func (f *fleet) await(ctx context.Context, what string, missing func() int) error {
	const sayInterval = 10 * time.Second
	last, changed, said := 0, time.Now(), time.Now()
	for {
		n := missing()
		if n == 0 {
			return nil
		}
		if n != last {
			last, changed = n, time.Now()
		}
		if time.Since(said) > sayInterval {
			said = time.Now()
			f.say("waiting for %d %s%s%s", n, what, f.lastError(), f.firstWaiting())
		}
		if time.Since(changed) > patience {
			return fmt.Errorf("waited %s for %d %s without progress%s%s", patience, n, what, f.lastError(), f.firstWaiting())
		}
		if err := errors.Join(f.region.alive(), sleep(ctx, 5*time.Millisecond)); err != nil {
			return err
		}
	}
}

func (f *fleet) lastError() string {
	if err := f.counters.LastError.Swap(nil); err != nil {
		return fmt.Sprintf(" (last error of a sidecar: %v)", *err)
	}
	return ""
}

// firstWaiting describes the first sidecar that waits for resources.
func (f *fleet) firstWaiting() string {
	for s, one := range f.sidecars {
		if awaited := one.Awaited(); awaited != "" {
			return fmt.Sprintf("; the sidecar of %s, on server %d, waits for %.300s", f.mesh.names[s], one.Server(), awaited)
		}
	}
	return ""
}
