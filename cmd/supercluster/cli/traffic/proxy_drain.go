package traffic

import (
	"context"
	"net"

	"github.com/spf13/cobra"

	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/xds/proxystatus"
)

func proxyDrainCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "drain", Short: "Prepare a proxy on this machine for its shutdown",
		Long: `Prepare a proxy on this machine for its shutdown, for example in a preStop hook. It requires "proxy run --status-listen".

The proxy reports that it is not ready, and asks HTTP clients to close their connections. Its ports stay open until
SIGTERM, and the application of a sidecar can still call other services. A drain cannot be undone.

Run the command as the proxy's user or as root, with the proxy's TMPDIR.`,
		Example: "  supercluster proxy drain\n  supercluster proxy drain --status 127.0.0.1:15021 --wait 10s",
		Args:    cli.Args(0, 0),
	}
	address := cmd.Flags().String("status", "127.0.0.1:15021", "loopback address and port of the proxy's --status-listen")
	wait := cmd.Flags().Duration("wait", 0, "how long to wait before returning, so that load balancers can remove the proxy")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if _, _, err := net.SplitHostPort(*address); err != nil || !client.IsLoopback(*address) {
			return fault.Field("--status", "%q is not a loopback address and port", *address).WithHint("run the command on the proxy's machine")
		}
		if *wait < 0 {
			return fault.Field("--wait", "must not be negative")
		}
		if err := a.CheckOutput(); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout)
		defer cancel()
		if err := proxystatus.Drain(ctx, *address); err != nil {
			return err
		}
		lifecycle.Sleep(cmd.Context(), *wait)
		var t cli.Table
		t.Note("the proxy at %s is draining", *address)
		return a.PrintPlain(map[string]any{"draining": true}, &t)
	}
	return cmd
}
