// Package actions runs the seeded operator actions of package operator against real regions of three
// nodes, or of one for plans of data. It acts through the CLI and observes through the APIs. The regions
// are connected by UDP proxies on loopback, so only faults of disks require root. Seeds can run in
// parallel, and each belongs to one goroutine.
package actions

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/chaos/disk"
	"supercluster/chaos/wan"
	"supercluster/region/record"
	"supercluster/test/testutil/operator"
)

// seedLimit bounds one seed, which usually takes a few minutes.
const seedLimit = 20 * time.Minute

// Scene runs a range of seeds.
func Scene(f *flag.FlagSet) func(context.Context) error {
	binary := f.String("binary", "bin/supercluster", "the server to test")
	seeds := f.Uint64("seeds", 10, "number of seeds")
	from := f.Uint64("from", 1, "the first seed")
	parallel := f.Int("parallel", 1, "number of seeds that run at once")
	patience := f.Duration("patience", 3*time.Minute, "how long to wait for the regions before a seed fails")
	return func(ctx context.Context) error {
		program, err := filepath.Abs(*binary)
		if err != nil {
			return err
		}
		var failed atomic.Int64
		var running errgroup.Group
		running.SetLimit(max(*parallel, 1))
		for seed := *from; seed < *from+*seeds && ctx.Err() == nil; seed++ {
			running.Go(func() error {
				began, plan := time.Now(), operator.Generate(seed, true)
				if err := run(ctx, program, plan, *patience); err != nil {
					failed.Add(1)
					fmt.Printf("FAIL seed %d: %v\nrerun: go run ./chaos operator --seeds 1 --from %[1]d\n", seed, err)
					return err
				}
				fmt.Printf("PASS seed %d: %d regions, %d actions, %.0f s\n", seed, len(plan.Regions), len(plan.Actions), time.Since(began).Seconds())
				return nil
			})
		}
		if running.Wait() != nil {
			return fmt.Errorf("%d of %d seeds failed", failed.Load(), *seeds)
		}
		return ctx.Err()
	}
}

func run(ctx context.Context, binary string, plan operator.Plan, patience time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(ctx, seedLimit)
	defer cancel()
	network, err := wan.NewProxy(plan.Regions...)
	if err != nil {
		return err
	}
	defer network.Close()
	dir, err := os.MkdirTemp("", "supercluster-operator-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	d := &driver{ctx: ctx, binary: binary, level: record.FeatureLevel, patience: patience, dir: dir, names: map[string]string{}}
	d.disks, d.repairs = map[string][]*disk.Disk{}, map[string][]func() error{}
	defer func() { err = errors.Join(err, d.close()) }()
	if err := d.start(network, plan); err != nil {
		return err
	}
	if plan.Data {
		return runData(d, plan)
	}
	if err := d.setUp(); err != nil {
		return fmt.Errorf("cannot federate the regions: %w", err)
	}
	if plan.Traffic {
		if err := d.startTraffic(); err != nil {
			return fmt.Errorf("cannot start the traffic: %w", err)
		}
		defer func() { fmt.Printf("%d of %d requests failed\n", d.traffic.failed, d.traffic.total) }()
	}
	if failure := operator.Run(plan, reporting{d}); failure != nil {
		return fmt.Errorf("%s\n%s", failure, d.logs())
	}
	if err := d.awaitReturn(); err != nil {
		return fmt.Errorf("%w\n%s", err, d.logs())
	}
	return nil
}

// reporting prints the outcome of the commands that change homes and members, because a seed also
// passes if all of them are rejected.
type reporting struct{ *driver }

func (d reporting) Do(a operator.Action) (operator.Result, error) {
	result, err := d.driver.Do(a)
	if a.Verb >= operator.MoveHome || len(d.traffic.edges) > 0 {
		fmt.Printf("%s %s   # error: %v\n", time.Now().Format(time.StampMilli), a, result.Err)
	}
	return result, err
}

// logs returns the end of the log of each server and proxy.
func (d *driver) logs() (text string) {
	for _, r := range d.Regions {
		for _, p := range r.Servers {
			text += fmt.Sprintf("\nlog of %s:\n%s\n", p.Name, p.Tail())
		}
	}
	for _, e := range d.traffic.edges {
		text += fmt.Sprintf("\nlog of %s:\n%s\n", e.Name, e.Tail())
	}
	return text
}
