package traffic

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/xds/redirect"
	"supercluster/xds/redirect/netfilter"
)

// redirectFlags holds the flags of `proxy redirect`.
type redirectFlags struct {
	proxyUID, proxyGID, installTo               string
	inboundPorts, outboundPorts, networks, uids []string
	allowedPorts                                []string
	dryRun, remove, ssh                         bool
}

func proxyRedirectCommand(a *cli.App) *cobra.Command {
	var r redirectFlags
	cmd := &cobra.Command{
		Use: "redirect", Short: "Redirect the TCP connections of this host to its sidecar", Args: cli.Args(0, 0),
		Long: `Install nftables rules that send new TCP connections, over IPv4 and IPv6, to a sidecar that runs with --transparent.
These connections are refused while no sidecar runs. Open connections, connections within the host, forwarded traffic
and UDP are not affected.

The command requires Linux and the capability NET_ADMIN. Each run replaces the previous rules atomically, and they last
until the host restarts. Exclusions can be repeated or comma-separated. See docs/traffic/transparent-proxying.md.`,
		Example: `  supercluster proxy redirect --proxy-uid 1337 --exclude-inbound-port 22
  supercluster proxy redirect --proxy-uid 1337 --exclude-inbound-port 22,9100-9110 --exclude-network 10.9.0.0/16 --dry-run
  supercluster proxy redirect --remove`,
		RunE: func(cmd *cobra.Command, _ []string) error { return r.run(a, cmd) },
	}
	f := cmd.Flags()
	f.StringVar(&r.proxyUID, "proxy-uid", "", "numeric `ID` of the user that runs the sidecar and nothing else (required, except with --remove)")
	f.StringVar(&r.proxyGID, "proxy-gid", "", "numeric `ID` of the sidecar's primary group; processes of its user with another group are then redirected")
	f.StringArrayVar(&r.allowedPorts, "allow-inbound-port", nil, "the only `ports` that callers reach through the sidecar, including the sidecar port (default: all; required if the host has a firewall)")
	f.StringArrayVar(&r.inboundPorts, "exclude-inbound-port", nil, "`ports` of this host that callers reach directly, such as 22 or 9100-9110")
	f.StringArrayVar(&r.outboundPorts, "exclude-outbound-port", nil, "destination `ports` that this host calls directly")
	f.StringArrayVar(&r.networks, "exclude-network", nil, "destination addresses or `networks` that this host calls directly, such as 10.9.0.0/16")
	f.StringArrayVar(&r.uids, "exclude-uid", nil, "numeric `IDs` of users whose outbound connections are not redirected")
	f.BoolVar(&r.ssh, "redirect-ssh", false, "install the rules even if they redirect the port of a running SSH server")
	f.BoolVar(&r.dryRun, "dry-run", false, "print the change as input for nft -f, without applying it")
	f.BoolVar(&r.remove, "remove", false, "remove all rules that this command has installed")
	f.StringVar(&r.installTo, "install-to", "", "also copy this program to a `directory`, as proxy install does")
	return cmd
}

func (r *redirectFlags) run(a *cli.App, cmd *cobra.Command) error {
	config, err := r.config(cmd)
	if err != nil {
		return err
	}
	script, err := netfilter.Script(config)
	if err != nil {
		return err
	}
	if err := r.checkSSH(a, config); err != nil {
		return err
	}
	if err := r.checkFirewall(a); err != nil {
		return err
	}
	if r.installTo != "" {
		if err := installProgram(r.installTo); err != nil {
			return err
		}
	}
	if !r.dryRun {
		if err := netfilter.Apply(config); err != nil {
			return err
		}
	}
	return r.print(a, script)
}

// checkFirewall keeps the sidecar from opening ports that a firewall blocks.
func (r *redirectFlags) checkFirewall(a *cli.App) error {
	if r.remove || len(r.allowedPorts) > 0 {
		return nil
	}
	const problem = "this host has a firewall (%s), and ports that it blocks could become reachable through the sidecar"
	firewall, err := netfilter.Firewall()
	switch {
	case !r.dryRun && firewall == "":
		return err
	case !r.dryRun:
		return fault.New(fault.Invalid, problem, firewall).
			WithHint("list the sidecar port and other open ports with --allow-inbound-port; see docs/traffic/transparent-proxying.md#firewalls")
	case firewall != "": // a dry run also works without the privilege to read the rules
		a.Remark("warning: "+problem, firewall)
	}
	return nil
}

// config validates the flags. It returns nil for --remove.
func (r *redirectFlags) config(cmd *cobra.Command) (c *redirect.Config, err error) {
	switch {
	case r.remove:
		return nil, cli.RejectFlags(cmd, "cannot be used with --remove, which removes all rules",
			"allow-inbound-port", "exclude-inbound-port", "exclude-outbound-port", "exclude-network", "exclude-uid", "redirect-ssh", "install-to")
	case r.dryRun && r.installTo != "":
		return nil, fault.Field("--install-to", "cannot be used with --dry-run").WithHint("omit one of the flags")
	case r.proxyUID == "":
		return nil, fault.Field("--proxy-uid", "is required").WithHint("specify the ID of the user that runs the sidecar, such as 1337")
	}
	c = &redirect.Config{}
	if c.ProxyUID, err = redirect.ParseID("--proxy-uid", r.proxyUID); err != nil {
		return nil, err
	}
	if c.ProxyUID == 0 {
		return nil, fault.Field("--proxy-uid", "must not be 0, because every process of root would bypass the sidecar").
			WithHint("run the sidecar as a dedicated user, such as 1337")
	}
	if cmd.Flags().Changed("proxy-gid") {
		gid, err := redirect.ParseID("--proxy-gid", r.proxyGID)
		if err != nil {
			return nil, err
		}
		c.ProxyGID = &gid
	}
	if c.AllowedPorts, err = redirect.ParsePorts("--allow-inbound-port", r.allowedPorts...); err != nil {
		return nil, err
	}
	if c.InboundPorts, err = redirect.ParsePorts("--exclude-inbound-port", r.inboundPorts...); err != nil {
		return nil, err
	}
	if c.OutboundPorts, err = redirect.ParsePorts("--exclude-outbound-port", r.outboundPorts...); err != nil {
		return nil, err
	}
	if c.Networks, err = redirect.ParseNetworks("--exclude-network", r.networks...); err != nil {
		return nil, err
	}
	c.UIDs, err = redirect.ParseUIDs("--exclude-uid", r.uids...)
	return c, err
}

func (r *redirectFlags) print(a *cli.App, script string) error {
	if r.dryRun && a.Flags.Output == cli.OutputTable {
		return a.PrintText([]byte(script))
	}
	var t cli.Table
	if r.remove {
		t.Note("connections are not redirected")
	} else {
		t.Note("redirecting new TCP connections: outbound to port %d, inbound to port %d", redirect.OutboundPort, redirect.InboundPort)
	}
	return a.PrintPlain(map[string]any{"table": "inet " + netfilter.Table, "remove": r.remove, "dry_run": r.dryRun, "rules": script}, &t)
}
