// Package soak runs three federated regions of real processes for a long time, with every feature in use and with random faults.
//
// A run is a sequence of rounds. Each round injects faults and ends at a quiet point, where every feature must work again, every
// acknowledged write must be on every node that should have it, and the resources of the processes are measured. The first node of
// each region is never restarted, and leads at quiet points, so that its measurements are comparable.
//
// Only the goroutine of the scene starts and stops processes. See docs/internals/soak.md.
package soak

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"supercluster/chaos/tally"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// patience is how long the run waits for anything that must happen. It is generous, because the machine may be busy.
const patience = 3 * time.Minute

// The defects that --defect simulates.
const (
	defectLostWrite = "lost-write"
	defectLeak      = "leak"
)

type options struct {
	binary, envoy, out, defect string
	duration                   time.Duration
	seed                       uint64
	slowdown                   int
}

// run is one soak test.
type run struct {
	options
	*world
	began   time.Time
	probes  []*probe
	ledgers []*ledger
	mover   *mover
	report  report
}

// Scene defines the flags of the soak test, and returns the function that runs it.
func Scene(f *flag.FlagSet) func(context.Context) error {
	r := &run{}
	f.StringVar(&r.options.binary, "binary", "bin/supercluster", "server binary to test")
	f.StringVar(&r.options.envoy, "envoy", "", "Envoy binary to run; default: ENVOY_BIN, then .tools/bin/envoy, then PATH")
	f.DurationVar(&r.duration, "duration", 30*time.Minute, "how long to inject faults, at least 1m; setup and the final checks take extra time")
	f.Uint64Var(&r.seed, "seed", 1, "seed of the fault plan")
	f.IntVar(&r.slowdown, "slowdown", 1, "divide the request rates and multiply the request timeouts by this factor, on a busy machine")
	f.StringVar(&r.out, "out", "", "directory for report.json, logs and profiles; default: a new temporary directory")
	f.StringVar(&r.defect, "defect", "", "simulate a defect to see the run fail: lost-write or leak")
	return r.play
}

func (o *options) resolve() (err error) {
	if o.duration < time.Minute {
		return fmt.Errorf("--duration is %v, but must be at least 1m", o.duration)
	}
	if o.slowdown < 1 {
		return fmt.Errorf("--slowdown is %d, but must be at least 1", o.slowdown)
	}
	if o.defect != "" && o.defect != defectLostWrite && o.defect != defectLeak {
		return fmt.Errorf("--defect is %q, but must be %s or %s", o.defect, defectLostWrite, defectLeak)
	}
	if o.envoy = procs.FindEnvoy(o.envoy, "."); o.envoy == "" {
		return errors.New("there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	if o.out == "" {
		if o.out, err = os.MkdirTemp("", "supercluster-soak-"); err != nil {
			return err
		}
	}
	for _, path := range []*string{&o.binary, &o.envoy, &o.out} { // processes start in another directory
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	return os.MkdirAll(o.out, 0o750)
}

func (r *run) play(ctx context.Context) error {
	if err := r.resolve(); err != nil {
		return err
	}
	r.began, r.world = time.Now(), &world{binary: r.options.binary, envoy: r.options.envoy}
	r.report.Seed, r.report.Defect, r.report.Slowdown = r.seed, r.defect, r.slowdown
	err := r.soak(ctx)
	if err != nil {
		r.report.Error = err.Error()
	}
	r.report.Crashes = r.crashes()
	kept := r.keepLogs(r.out)
	r.close()

	r.report.Seconds = time.Since(r.began).Seconds()
	r.report.summarize(r.probes, r.ledgers)
	var checks tally.Tally
	r.report.printFeatures(os.Stdout)
	r.report.judge(&checks)
	r.report.Passed = err == nil && checks.Failed() == 0
	path := r.reportPath()
	return checks.End(errors.Join(err, kept, r.report.save(path)), "chaos soak: seed %d, report in %s;", r.seed, path)
}

func (r *run) reportPath() string { return filepath.Join(r.out, "report.json") }

func (r *run) say(format string, args ...any) {
	fmt.Printf("%7s  %s\n", time.Since(r.began).Round(time.Second), fmt.Sprintf(format, args...))
}

func (r *run) soak(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	var load sync.WaitGroup
	defer func() { stop(); load.Wait() }()
	r.say("starting three regions; the output goes to %s", r.out)
	if err := r.start(ctx); err != nil {
		return fmt.Errorf("start the regions: %w", err)
	}
	if err := errors.Join(
		r.addLedgers(ctx), r.addSurvival(ctx), r.addMoves(ctx), r.addStoreProbes(ctx), r.addRegistryProbes(ctx),
		r.addOperationProbes(ctx), r.addTraffic(ctx), r.addMesh(ctx), r.addAgent(),
	); err != nil {
		return fmt.Errorf("set up the features: %w", err)
	}
	loading, stopLoad := context.WithCancel(ctx)
	defer stopLoad()
	for _, p := range r.probes {
		if !p.slow {
			p.every, p.timeout = p.every*time.Duration(r.slowdown), p.timeout*time.Duration(r.slowdown)
		}
		load.Go(func() { p.run(loading) })
	}
	r.say("waiting for %d clients to succeed", len(r.probes))
	if err := r.recovered(ctx, true); err != nil {
		return err
	}
	for _, p := range r.probes {
		p.reset() // failures while proxies start say nothing about faults
	}
	rounds, from := plan(r.seed, r.duration), time.Now()
	for i, round := range rounds {
		for _, s := range round {
			if err := r.step(ctx, s); err != nil {
				return err
			}
		}
		end := from.Add(r.duration * time.Duration(i+1) / time.Duration(len(rounds)))
		count := roundCount(len(rounds), i+1, r.duration-time.Since(from))
		if count < len(rounds) {
			r.say("%v have passed, so the run ends after %d of %d planned rounds", r.duration, count, len(rounds))
		}
		if err := r.quietPoint(ctx, i, count, end); err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
		if i+1 == count {
			break
		}
	}
	// Replaying the backups takes many times as long while the clients compete for the CPU.
	stopLoad()
	load.Wait()
	return errors.Join(r.violations(), r.verifyArchives(ctx))
}

// quietPoint checks the regions after the faults of a round, and measures the processes at the end of the round.
func (r *run) quietPoint(ctx context.Context, round, rounds int, end time.Time) error {
	healed := time.Now()
	if crashes := r.crashes(); len(crashes) > 0 {
		return errors.New("a process crashed")
	}
	if err := r.settle(ctx); err != nil {
		return err
	}
	if err := r.recovered(ctx, round == rounds-1); err != nil {
		return err
	}
	recovery := time.Since(healed)
	if err := errors.Join(r.violations(), r.verifyLedgers(ctx)); err != nil {
		return err
	}
	if err := eventually(ctx, r.mover.agreed); err != nil {
		return err
	}
	verification := time.Since(healed) - recovery
	if r.defect == defectLeak {
		r.leak(ctx)
	}
	if err := wait.Sleep(ctx, time.Until(end)); err != nil {
		return err
	}
	if err := r.settle(ctx); err != nil {
		return err
	}
	usages, err := r.measure(ctx, round)
	if err != nil {
		return err
	}
	r.report.Points = append(r.report.Points, point{
		Second: time.Since(r.began).Seconds(), RecoverySeconds: recovery.Seconds(), VerificationSeconds: verification.Seconds(), Usage: usages,
	})
	r.report.summarize(r.probes, r.ledgers)
	u := usages["dc1-n1"]
	r.say("round %d of %d: recovered in %.1f s; %.2f%% of %d requests succeeded; dc1-n1 has %d goroutines, %d descriptors and a heap of %d MiB",
		round+1, rounds, recovery.Seconds(), r.report.Total.Percent, r.report.Total.Requests, u.Goroutines, u.Descriptors, u.Heap>>20)
	return r.report.save(r.reportPath()) // so that a long run can be examined before it ends
}

// eventually repeats try for the run's patience, with a time limit for each attempt.
func eventually(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return wait.Poll(ctx, wait.NoTimeout, 250*time.Millisecond, func() error {
		attempt, cancel := context.WithTimeout(ctx, patience/6)
		defer cancel()
		return try(attempt)
	})
}

// expect returns err, or else an error if got differs from want.
func expect[T comparable](got, want T, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return err
}
