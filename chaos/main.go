// Command chaos plays one scene: regions under faults while clients write, read and send requests, and checks what they may notice.
// Without a name it lists the scenes. It exits non-zero when a check fails. See docs/internals/chaos.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"supercluster/chaos/bugs"
	"supercluster/chaos/demo"
	"supercluster/chaos/federation"
	"supercluster/chaos/full"
	"supercluster/chaos/inproc"
	"supercluster/chaos/internal/actions"
	"supercluster/chaos/internal/survival"
	"supercluster/chaos/leaders"
	"supercluster/chaos/load"
	"supercluster/chaos/power"
	"supercluster/chaos/rates"
	"supercluster/chaos/regions"
	"supercluster/chaos/soak"
)

// scene is a scene or, without a text about it, a process that scenes start.
type scene struct {
	name, about string
	limit       time.Duration // of all of it; 0: none
	// define adds the flags, and returns what plays the scene once they are parsed.
	define func(*flag.FlagSet) func(context.Context) error
}

var scenes = []scene{
	{"demo", "a step-by-step tour: one region, then three, with Envoy and gRPC clients under load", 3 * time.Minute, demo.Scene},
	{"inproc", "run seeded fault schedules against three regions in one process", 0, inproc.Scene},
	{"full", "run the same schedules against real processes: kills, pauses, partitions, disk and clock faults; requires root", 0, full.Scene},
	{"survival", "run seeded faults against a namespace that survives its region, on real processes", 0, survival.Scene},
	{"bugs", "check that the tests and the seeds detect the seeded bugs", 0, bugs.Scene},
	{"leaders", "kill leaders and the servers that Envoy is connected to, under load", 10 * time.Minute, leaders.Scene},
	{"rates", "enforce a global limit of 1,000 requests per second across three servers and two Envoys, while each server is killed in turn", 5 * time.Minute, rates.Scene},
	{"members", "upgrade from the released version, replace two nodes, shrink to one node and grow to three, under load", 10 * time.Minute, leaders.MembersScene},
	{"catch-up", "measure the time and memory that a new node needs to catch up with 100,000 and 1,000,000 records", 30 * time.Minute, leaders.CatchUpScene},
	{"power", "cut the power of one server and of three at once, and corrupt the files of a replica; requires root", 0, power.Scene},
	{"regions", "kill one region and partition another while Envoy and gRPC clients send requests; requires root", 10 * time.Minute, regions.Scene},
	{"federation", "kill servers in three regions, partition a region while 100,000 keys change, and kill relays", 15 * time.Minute, federation.Scene},
	{"operator", "run seeded operator actions, such as restores, adoptions and peer removals, against real regions", 0, actions.Scene},
	{"soak", "use every feature in three regions under random faults for 30 minutes, and check for lost writes and leaks", 0, soak.Scene},
	{name: load.Backend, define: load.ServeBackend},
	{name: load.Caller, define: load.Call},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) == 0 {
		list(out)
		return nil
	}
	for _, s := range scenes {
		if s.name == args[0] {
			return s.play(ctx, args[1:])
		}
	}
	list(out)
	return fmt.Errorf("unknown scenario %q", args[0])
}

func list(out io.Writer) {
	fmt.Fprintln(out, "go run ./chaos SCENARIO [flags]; --help lists the flags of a scenario.\n\nScenarios:")
	for _, s := range scenes {
		if s.about != "" {
			fmt.Fprintf(out, "  %-11s %s\n", s.name, s.about)
		}
	}
}

func (s *scene) play(ctx context.Context, args []string) error {
	f := flag.NewFlagSet(s.name, flag.ExitOnError)
	play := s.define(f)
	f.Usage = func() {
		fmt.Fprintf(f.Output(), "go run ./chaos %s: %s\n\nFlags:\n", s.name, s.about)
		f.PrintDefaults()
	}
	_ = f.Parse(args) // it ends the process
	if f.NArg() > 0 {
		return fmt.Errorf("%s: %q is not a valid flag", s.name, f.Arg(0))
	}
	if s.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.limit)
		defer cancel()
	}
	if err := play(ctx); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return nil
}
