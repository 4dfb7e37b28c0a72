// Package actions runs the seeded operator actions of package operator against real regions of three
// nodes. It acts through the CLI and observes through the API. The regions are connected by UDP
// proxies on loopback, so only faults of disks require root. Nothing here may be called concurrently.
package actions

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"supercluster/chaos/disk"
	"supercluster/chaos/wan"
	"supercluster/internal/testutil/operator"
)

// seedLimit bounds one seed, which usually takes a few minutes.
const seedLimit = 20 * time.Minute

// Scene runs a range of seeds.
func Scene(f *flag.FlagSet) func(context.Context) error {
	binary := f.String("binary", "bin/supercluster", "the server to test")
	seeds := f.Uint64("seeds", 10, "number of seeds")
	from := f.Uint64("from", 1, "the first seed")
	return func(ctx context.Context) error {
		program, err := filepath.Abs(*binary)
		if err != nil {
			return err
		}
		failed := 0
		for seed := *from; seed < *from+*seeds && ctx.Err() == nil; seed++ {
			began, plan := time.Now(), operator.Generate(seed, true)
			if err := run(ctx, program, plan); err != nil {
				failed++
				fmt.Printf("FAIL seed %d: %v\nrerun: go run ./chaos operator --seeds 1 --from %[1]d\n", seed, err)
				continue
			}
			fmt.Printf("PASS seed %d: %d regions, %d actions, %.0f s\n", seed, len(plan.Regions), len(plan.Actions), time.Since(began).Seconds())
		}
		if failed > 0 {
			return fmt.Errorf("%d of %d seeds failed", failed, *seeds)
		}
		return ctx.Err()
	}
}

func run(ctx context.Context, binary string, plan operator.Plan) (err error) {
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
	d := &driver{ctx: ctx, binary: binary, dir: dir, names: map[string]string{}}
	d.disks, d.repairs = map[string][]*disk.Disk{}, map[string][]func() error{}
	defer func() { err = errors.Join(err, d.close()) }()
	if err := d.start(network, plan); err != nil {
		return err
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
