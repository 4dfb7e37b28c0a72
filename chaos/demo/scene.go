// Package demo shows SuperCluster at work and checks what it shows: a region, three HTTP backends and a real Envoy
// under load, while backends leave gracefully, die, come back, share requests with a new version and break; then three
// regions with Envoy and a gRPC client in one of them, which loses its instance, is cut off and healed, and sees another
// region lost; then two services in the mesh, with mutual TLS, an intention and a failover; then a namespace whose
// clients survive the loss of their region. Each step prints its counts.
package demo

import (
	"context"
	"flag"
	"os"

	"supercluster/chaos/tally"
	"supercluster/test/testutil/procs"
)

// Scene plays the demo.
func Scene(f *flag.FlagSet) func(context.Context) error {
	d := &demo{Tally: tally.Tally{Out: os.Stdout, Good: "  ok  ", Bad: "  FAIL"}}
	f.StringVar(&d.binary, "binary", "bin/supercluster", "server binary to run")
	envoy := f.String("envoy", "", "Envoy binary to run; default: ENVOY_BIN, then .tools/bin/envoy, then PATH")
	f.IntVar(&d.rate, "rate", 250, "requests per second for each client")
	f.IntVar(&d.act, "act", 0, "play only this act: 1 (one region), 2 (three regions), 3 (the service mesh) or 4 (a surviving namespace)")
	return func(ctx context.Context) error { return d.End(d.run(ctx, procs.FindEnvoy(*envoy, ".")), "demo:") }
}
