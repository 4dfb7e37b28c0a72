package servers

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/node"
	"supercluster/node/devmode"
)

// devKeys are the keys that dev has flags for; the rest has one sensible value on a desk.
var devKeys = []string{
	"data-dir", "listen.http", "listen.grpc", "listen.dns", "listen.raft", "listen.federation", "listen.probe", "listen.admin", "listen.vault", "listen.etcd",
	"dns.domain", "dns.aliases", "dns.tenants", "dns.rate", "dns.trusted", "dns.consul", "dns.consul-domain", "http.hosts", "ofrep.origins", "log.level", "log.format", "otlp.endpoint", "otlp.sample", "health.allow-link-local",
	"audit.enabled", "audit.reads", "audit.export-file", "audit.export-otlp", "ui.enabled", "ui.dir", "mesh.leaf-ttl", "xds.max-streams", "xds.new-stream-rate",
}

// DevCommand returns `supercluster dev`.
func DevCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a single-node region on this machine for development",
		Long: `Run region "dc1" with node "n1" in one process on loopback. Data is stored in a temporary directory that is removed
on exit, unless you specify --data-dir. There is no access control: anyone who can reach the ports has full access.
The command prints "ready in N ms" when it starts serving; the time excludes loading the binary. Press Ctrl-C to stop.

The identity of the region (its ID and keys; see ` + "`supercluster region init`" + `) is created in the identity subdirectory
of the data directory.

Vault's KV version 2 API is served on 127.0.0.1:8200 and accepts the token "dev". It is skipped if that port is in use,
and with --port-offset. --vault chooses another address, and --vault "" disables it. The same applies to the etcd v3
API on 127.0.0.1:2379 and --etcd.

With --regions, the command runs regions dc1, dc2, ... in one process, connected by QUIC on loopback. Region n uses the
default ports + 10 x (n-1), and all regions share one admin listener. The regions are joined and share the "default"
tenant, and the "default" namespace is federated with its home in dc1. --delay adds a one-way delay to each packet
between regions. The subcommands partition, stop and restart regions.

With --demo, the command loads an example shop into the "default" namespace: services with loopback backends and health
checks, a gateway, routes, policies, configuration and secrets. It also sends light traffic. If envoy is on the PATH,
Envoy runs as the gateway and as two sidecars. Otherwise all three are the built-in proxy.
With --data-dir, a restart keeps your changes to the routes, policies, configuration and secrets.`,
		Example: "  supercluster dev\n  supercluster dev --demo --regions 3\n  supercluster dev --data-dir ./data --port-offset 100\n  supercluster dev --regions 3 --delay 40ms",
		Args:    cli.UnknownCommand,
	}
	keyFlags(cmd, false, devKeys...)
	level := cmd.Flags().Lookup("log-level")
	level.Usage = strings.Replace(level.Usage, "(default info)", "(default warn)", 1)
	cmd.Flags().Lookup("vault").Usage += " (default " + devmode.VaultAddress + ")"
	cmd.Flags().Lookup("etcd").Usage += " (default " + devmode.EtcdAddress + ")"
	offset := cmd.Flags().Int("port-offset", 0, "offset to add to every default port")
	regions := cmd.Flags().Int("regions", 1, fmt.Sprintf("number of regions to run, at most %d", devmode.MaxRegions))
	delay := cmd.Flags().Duration("delay", 0, "one-way delay between regions")
	var demo demoFlags
	demo.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		began := time.Now()
		if err := demo.check(cmd); err != nil {
			return err
		}
		warn(cmd, contextWarnings(a))
		d, err := node.NewDev(node.DevOptions{
			Flags: GivenFlags(cmd), PortOffset: *offset, Federated: *regions != 1, Regions: *regions, Delay: *delay,
			Version: a.Version, Logs: cmd.ErrOrStderr(),
		})
		if err != nil {
			return err
		}
		defer d.Close()
		announce := func(next string) { d.PrintBanner(cmd.OutOrStdout(), next, time.Since(began)) }
		return demo.run(cmd, a.Version, d.Configs(), announce, d.Run)
	}
	cmd.AddCommand(controlCommands()...)
	return noClientFlags(cmd)
}

// contextWarnings reports a saved context that would send the commands of a tutorial to another region.
func contextWarnings(a *cli.App) []string {
	s, err := a.Settings()
	if err != nil || a.Getenv("SUPERCLUSTER_SERVER") != "" || slices.Equal(s.Servers, []string{cli.DefaultServer}) {
		return nil // dev does not use the contexts, so it starts even if they are invalid
	}
	return []string{fmt.Sprintf("your current context sends commands to %s; to ignore it in another terminal, run: "+
		`export XDG_CONFIG_HOME="$(mktemp -d)"`, strings.Join(s.Servers, ","))}
}
