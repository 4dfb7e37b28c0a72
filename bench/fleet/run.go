package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"supercluster/bench/fleet/sidecar"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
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
	// Restarts, if positive, replaces the phases after the first load: the fleet is idle until every sidecar has reported
	// statistics, and then all servers restart that many times.
	Restarts int
	// Profile is the directory for CPU and heap profiles of the servers, or empty.
	Profile  string
	Progress io.Writer
	// Name begins each line of Progress.
	Name string
}

// The names of phases.
const (
	// RebalancingPhase waits for streams to return to a restarted server.
	RebalancingPhase = "rebalancing"
	RestartAllPhase  = "restart of all"
)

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
	// reportInterval is the time between two reports of a sidecar's statistics.
	reportInterval time.Duration
	// background runs a function until the run ends. Its error ends the run.
	background func(func(context.Context) error)
}

// Run starts a region and a fleet for each of the options, measures them, and stops them. The fleets begin each phase
// together, so whatever else slows the machine affects all of them. They must have the same Restarts.
func Run(ctx context.Context, options ...Options) ([]*Result, error) {
	var fleets []*fleet
	for _, opt := range options {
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
		fleets = append(fleets, f)
	}
	return runTogether(ctx, fleets)
}

func runTogether(ctx context.Context, fleets []*fleet) (results []*Result, _ error) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, f := range fleets {
		f.background = func(fn func(context.Context) error) {
			running.Go(func() {
				if err := fn(ctx); err != nil {
					cancel(err)
				}
			})
		}
	}
	for n := range fleets[0].steps() {
		var step sync.WaitGroup
		for _, f := range fleets {
			step.Go(func() {
				if err := f.steps()[n](ctx); err != nil {
					cancel(errors.Join(fmt.Errorf("%s of %d: %w", f.opt.Name, f.opt.Services, err), f.region.alive()))
				}
			})
		}
		step.Wait()
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
	for _, f := range fleets {
		f.result.Requests, f.result.FailedRequests, f.result.EnvoyMemory = f.envoys.requests.Load(), f.envoys.failed.Load(), f.envoys.memory()
		results = append(results, &f.result)
	}
	return results, nil
}

type step = func(context.Context) error

// steps returns the parts of a run, in their order.
func (f *fleet) steps() []step {
	phase := func(name string, run step) step {
		return func(ctx context.Context) error { return f.phase(ctx, name, run) }
	}
	heap := func(ctx context.Context) (err error) {
		f.result.LiveHeap, err = f.region.liveHeap(ctx)
		return err
	}
	steps := []step{phase("registration", f.populate), f.newSidecars, f.startEnvoys, phase("first load", f.firstLoad)}
	restartAll := phase(RestartAllPhase, f.restartAll)
	if f.opt.Restarts > 0 {
		steps = append(steps, phase("idle", func(ctx context.Context) error { return wait.Sleep(ctx, f.reportInterval) }), heap)
		return append(steps, slices.Repeat([]step{restartAll}, f.opt.Restarts)...)
	}
	return append(steps, heap,
		phase("idle", func(ctx context.Context) error { return wait.Sleep(ctx, f.opt.Duration) }),
		phase("single changes", f.singleChanges),
		phase("shared changes", f.sharedChanges),
		phase("churn", f.churn),
		phase("commands", f.inspect),
		phase("restart of one", f.restartLeader),
		phase(RebalancingPhase, f.rebalance),
		restartAll,
	)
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
	text := fmt.Sprintf(format, args...)
	fmt.Fprintf(f.opt.Progress, "%s of %d, %4.0f s: %s\n", f.opt.Name, f.opt.Services, time.Since(f.began).Seconds(), text)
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
		if err := errors.Join(f.region.alive(), wait.Sleep(ctx, 5*time.Millisecond)); err != nil {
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
