package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/dns"
	"supercluster/internal/base/fault"
	"supercluster/internal/config"
)

// devKeys are the keys that dev has flags for; the rest has one sensible value on a desk.
var devKeys = []string{
	"data-dir", "listen.http", "listen.grpc", "listen.dns", "listen.raft", "listen.federation", "listen.probe", "listen.admin", "listen.vault", "listen.etcd",
	"dns.domain", "dns.aliases", "dns.tenants", "dns.rate", "dns.trusted", "dns.consul", "dns.consul-domain", "http.hosts", "ofrep.origins", "log.level", "log.format", "otlp.endpoint", "otlp.sample", "health.allow-link-local",
	"audit.enabled", "audit.reads", "audit.export-file", "audit.export-otlp", "ui.enabled", "ui.dir", "mesh.leaf-ttl", "xds.max-streams", "xds.new-stream-rate",
}

func devCommand(a *cli.App) *cobra.Command {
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
Envoy runs as the gateway and as two sidecars. Otherwise the gateway is the built-in proxy, and there are no sidecars.
With --data-dir, a restart keeps your changes to the routes, policies, configuration and secrets.`,
		Example: "  supercluster dev\n  supercluster dev --demo --regions 3\n  supercluster dev --data-dir ./data --port-offset 100\n  supercluster dev --regions 3 --delay 40ms",
		Args:    cli.UnknownCommand,
	}
	keyFlags(cmd, false, devKeys...)
	level := cmd.Flags().Lookup("log-level")
	level.Usage = strings.Replace(level.Usage, "(default info)", "(default warn)", 1)
	for _, api := range compatAPIs {
		cmd.Flags().Lookup(api.flag).Usage += " (default " + api.devAddress + ")"
	}
	offset := cmd.Flags().Int("port-offset", 0, "offset to add to every default port")
	regions := cmd.Flags().Int("regions", 1, fmt.Sprintf("number of regions to run, at most %d", maxDevRegions))
	delay := cmd.Flags().Duration("delay", 0, "one-way delay between regions")
	var demo demoFlags
	demo.add(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		began := time.Now()
		if err := demo.check(cmd); err != nil {
			return err
		}
		warn(cmd, contextWarnings(a))
		if *regions != 1 {
			return runDevRegions(cmd, began, *regions, *offset, *delay, demo)
		}
		return runDev(cmd, began, *offset, demo)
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

func runDev(cmd *cobra.Command, began time.Time, offset int, demo demoFlags) error {
	c, err := devConfig(givenFlags(cmd), offset)
	if err != nil {
		return err
	}
	ports := configureDevPorts(&c, givenFlags(cmd), offset, 0)
	temporary := c.DataDir == ""
	if temporary {
		if c.DataDir, err = os.MkdirTemp("", "supercluster-dev-"); err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot create a temporary directory")
		}
		defer os.RemoveAll(c.DataDir)
	}
	if err := errors.Join(devIdentity(&c, time.Now()), devSecretsKey(&c)); err != nil {
		return err
	}
	announce := func(next string) { printReady(cmd.OutOrStdout(), c, &ports, temporary, next, time.Since(began)) }
	return demo.run(cmd, []config.Server{c}, announce, func(ctx context.Context, ready func()) error {
		return serve(ctx, start{
			config: c, dev: true, version: version, logs: cmd.ErrOrStderr(), ready: ready,
			optionalPorts: ports.optional, made: func(p *process) { ports.opened(&c, p) },
		})
	})
}

// runDevRegions runs several regions.
func runDevRegions(cmd *cobra.Command, began time.Time, regions, offset int, delay time.Duration, demo demoFlags) error {
	flags := givenFlags(cmd)
	for _, own := range []string{"regions", "delay", "port-offset"} {
		delete(flags, own)
	}
	dir, temporary := "", len(flags["data-dir"]) == 0
	if temporary {
		var err error
		if dir, err = os.MkdirTemp("", "supercluster-dev-"); err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot create a temporary directory")
		}
		defer os.RemoveAll(dir)
	} else {
		named, _, err := config.Load(config.Sources{Flags: flags})
		if err != nil {
			return err
		}
		dir = named.DataDir
	}
	d, err := newDevRegions(flags, regions, offset, delay, dir, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	adminAddr := d.all[0].config.Listen.Admin
	admin, err := net.Listen("tcp", adminAddr)
	if err != nil {
		return portFault(err, "listen.admin", "--admin", adminAddr)
	}
	defer admin.Close()
	var configs []config.Server
	for _, r := range d.all {
		configs = append(configs, r.config)
	}
	announce := func(next string) { printRegionsReady(cmd.OutOrStdout(), d, dir, temporary, next, time.Since(began)) }
	return demo.run(cmd, configs, announce, func(ctx context.Context, ready func()) error { return d.run(ctx, admin, ready) })
}

// printRegionsReady is printReady for several regions.
func printRegionsReady(w io.Writer, d *devRegions, dir string, temporary bool, next string, took time.Duration) {
	kept := "kept"
	if temporary {
		kept = "temporary, removed on exit"
	}
	fmt.Fprintf(w, "supercluster dev: %d regions. For development only: anyone who can connect has full access.\n\n", len(d.all))
	for _, r := range d.all {
		l := r.config.Listen
		fmt.Fprintf(w, "  %s  HTTP http://%s  gRPC %s  DNS %s  federation %s/udp\n", r.config.Region, l.HTTP, l.GRPC, l.DNS, l.Federation)
	}
	first, last := d.all[0].config, d.all[len(d.all)-1].config
	compat := ""
	for _, r := range d.all {
		compat += r.ports.lines(r.config, r.config.Region+": ")
	}
	next = cmp.Or(next, fmt.Sprintf(`Next:
  supercluster --server %s service register web --address 127.0.0.1 --port 9001
  supercluster --server %s lookup web --all-regions
`, last.Listen.GRPC, first.Listen.GRPC))
	fmt.Fprintf(w, `
%s  Admin  http://%s/debug/pprof/, /dev/regions
%s  data   %s (%s)

  export SUPERCLUSTER_SERVER=%s
%s
%s  supercluster dev cut %s %s

ready in %d ms
`, uiLine(first), first.Listen.Admin, compat, dir, kept, first.Listen.GRPC, compatExports(first), next, first.Region, last.Region, took.Milliseconds())
}

// devConfig is the configuration of dev: the defaults of a server, shifted, and what flags say.
func devConfig(flags map[string][]string, offset int) (config.Server, error) {
	return devConfigOf(flags, "dc1", offset, shift(config.Default().Listen.Admin, offset))
}

// devConfigOf is that of one region of several, which share the admin listener.
func devConfigOf(flags map[string][]string, region string, offset int, admin string) (config.Server, error) {
	defaults := config.Default()
	given := map[string][]string{"region": {region}, "node": {"n1"}, "log-level": {"warn"}, "dns-consul": {"true"}}
	for flag, addr := range map[string]string{
		"http": defaults.Listen.HTTP, "grpc": defaults.Listen.GRPC, "dns": defaults.Listen.DNS, "raft": "127.0.0.1:8300",
		"federation": defaults.Listen.Federation, "probe": defaults.Listen.Probe, "admin": defaults.Listen.Admin,
	} {
		given[flag] = []string{shift(addr, offset)}
	}
	given["admin"] = []string{admin}
	for flag, values := range flags {
		given[flag] = values
	}
	given["member"] = []string{"n1=" + given["raft"][0]}
	c, _, err := config.Load(config.Sources{Flags: given})
	if err != nil {
		return c, err
	}
	folder := c.DataDir
	if folder == "" {
		c.DataDir = "temporary" // made once all else is right
	}
	err = c.Check()
	c.DataDir = folder
	if err != nil {
		return c, err
	}
	if err := dns.CheckDomains(c.DNS.Domain, c.DNS.Aliases); err != nil {
		return c, err
	}
	for _, l := range c.Listeners() {
		if !config.Loopback(l.Addr) {
			return c, fault.Field("--"+l.Flag, "%s is not a loopback address, and dev has no access control", l.Addr).
				WithHint("use `supercluster server` to accept remote clients")
		}
	}
	return c, nil
}

// shift adds an offset to the port of an address.
func shift(addr string, offset int) string {
	host, port, _ := net.SplitHostPort(addr)
	n, _ := strconv.Atoi(port) // defaults are well-formed
	return net.JoinHostPort(host, strconv.Itoa(n+offset))
}

// devCLI returns the start of a client command for a region.
func devCLI(c config.Server) string {
	if c.Listen.GRPC == config.Default().Listen.GRPC {
		return "supercluster"
	}
	return "supercluster --server " + c.Listen.GRPC
}

// printReady prints the addresses of a region. next, if not empty, replaces the suggested commands.
func printReady(w io.Writer, c config.Server, ports *devPorts, temporary bool, next string, took time.Duration) {
	kept := "kept"
	if temporary {
		kept = "temporary, removed on exit"
	}
	next = cmp.Or(next, fmt.Sprintf(`Next:
  %[1]s service register web --address 127.0.0.1 --port 9001 --check http:/healthz
  %[1]s route put shop --host shop.example --prefix / --service web
  %[1]s lookup web
`, devCLI(c)))
	fmt.Fprintf(w, `supercluster dev: region %s, node %s. For development only: anyone who can connect has full access.

%s  HTTP   http://%s   (API, /metrics, /healthz, /readyz, /openapi.yaml)
  gRPC   %s   (API, xDS)
  DNS    %s   (*.service.%s)
  Raft   %s
  Probe  %s
  Links  %s   (QUIC, for other regions)
  Admin  http://%s/debug/pprof/
%s  data   %s (%s)

  export SUPERCLUSTER_SERVER=%s
%s
%s
ready in %d ms
`, c.Region, c.Node, uiLine(c), c.Listen.HTTP, c.Listen.GRPC, c.Listen.DNS, c.DNS.Domain, c.Listen.Raft, c.Listen.Probe, c.Listen.Federation, c.Listen.Admin,
		ports.lines(c, ""), c.DataDir, kept, c.Listen.GRPC, compatExports(c), next, took.Milliseconds())
}

// uiLine returns the line with the URL of the web UI, or nothing if the UI is disabled.
func uiLine(c config.Server) string {
	if !c.UI.Enabled {
		return ""
	}
	return "  UI     http://" + c.Listen.HTTP + "/ui/\n"
}
