package servers

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/demo"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/node/devmode"
)

// demoGatewayOffset is the distance from the HTTP port of the first region to the demo's gateway.
const demoGatewayOffset = 8

// demoFlags are the flags of `dev` for the example shop.
type demoFlags struct{ enabled, traffic bool }

func (f *demoFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.enabled, "demo", false, "load an example shop with backends, routes, policies and configuration")
	cmd.Flags().BoolVar(&f.traffic, "demo-traffic", true, "with --demo, start a gateway and send it requests: Envoy if it is on the PATH, or else the built-in proxy")
}

func (f *demoFlags) check(cmd *cobra.Command) error {
	if !f.enabled && cmd.Flags().Changed("demo-traffic") {
		return fault.Field("--demo-traffic", "requires --demo")
	}
	return nil
}

// run calls serve, which runs the regions, and calls announce when they are ready. With --demo, it
// loads the demo first and passes its description to announce; otherwise that is empty.
func (f *demoFlags) run(cmd *cobra.Command, version string, regions []config.Server, announce func(demo string),
	serve func(ctx context.Context, ready func()) error,
) error {
	if !f.enabled {
		return serve(cmd.Context(), func() { announce("") })
	}
	first := regions[0]
	cfg := demo.Config{
		Dir: filepath.Join(first.DataDir, "demo"), GatewayPort: devmode.Port(first.Listen.HTTP) + demoGatewayOffset,
		Traffic: f.traffic, Version: version, Warnings: cmd.ErrOrStderr(), DNS: first.Listen.DNS, Domain: first.DNS.Domain,
	}
	for _, c := range regions {
		cfg.Regions = append(cfg.Regions, demo.Region{Name: c.Region, GRPC: c.Listen.GRPC})
	}
	ctx, stop := context.WithCancel(cmd.Context())
	// The regions stop after the demo, which releases its lock.
	regionsCtx, stopRegions := context.WithCancel(context.WithoutCancel(ctx))
	serving, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		defer stopRegions()
		select {
		case <-serving:
			ended <- demo.Run(ctx, cfg, func(s demo.Summary) { announce(s.Text(devmode.CLI(first))) })
		case <-ctx.Done():
			ended <- nil
		}
	}()
	err := serve(regionsCtx, func() { close(serving) })
	stop()
	return errors.Join(err, <-ended)
}
