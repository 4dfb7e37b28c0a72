// Package regions is the scene that loses a region whole, as real processes in network namespaces with lines of 40, 80 and 150 ms between
// them, while Envoy and a gRPC client of another region send 200 requests a second each to a service whose endpoints are
// there. Once its processes are killed, once the network swallows what it sends and gets. Then a region is cut from all
// others. Each figure is printed and checked. It needs root.
package regions

import (
	"context"
	"flag"
	"fmt"
	"os"

	"supercluster/chaos/tally"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/procs"
)

// Scene loses a region twice, and cuts one off.
func Scene(f *flag.FlagSet) func(context.Context) error {
	r := &runner{Tally: tally.Tally{Good: "  PASS ", Bad: "  FAIL "}}
	f.StringVar(&r.binary, "binary", "bin/supercluster", "the server to test")
	f.StringVar(&r.envoy, "envoy", "", "the Envoy to use; default: ENVOY_BIN, then .tools/bin/envoy, then PATH")
	f.IntVar(&r.rate, "rate", 200, "requests a second, of each client")
	only := f.String("only", "", "run one part only: killed, black-hole or island")
	return func(ctx context.Context) error { return r.End(r.run(ctx, *only), "chaos regions:") }
}

// runner is one run and what it found.
type runner struct {
	tally.Tally
	binary, envoy string
	rate          int
}

func (r *runner) run(ctx context.Context, only string) error {
	if err := wan.Unavailable(); err != nil {
		if os.Getenv(wan.RequireEnv) != "" {
			return err
		}
		fmt.Printf("SKIP: %v\n", err)
		return nil
	}
	if r.envoy = procs.FindEnvoy(r.envoy, "."); r.envoy == "" {
		return fmt.Errorf("there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	for _, part := range []struct {
		name string
		do   func(context.Context, *scene) error
	}{{"killed", r.killed}, {"black-hole", r.blackHole}, {"island", r.island}} {
		if only != "" && only != part.name {
			continue
		}
		fmt.Println(part.name)
		if err := r.play(ctx, part.do); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}
