package main

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/dns"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/heapgoal"
	"supercluster/internal/certs/tlsfiles"
	"supercluster/internal/config"
)

func serverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a node of a region",
		Long: `Run a node of a region. Settings are taken from the defaults, the --config file (YAML or JSON), the environment
(SUPERCLUSTER_*) and flags, in increasing order of precedence. docs/configuration.md lists the keys.

The first start of a node requires --bootstrap. The flag has no effect on a data directory that this node created, so it
can stay in a unit file. If there are other members, a first start waits until one of them confirms that this node is
new, and fails if a member already has a record of it: a node that lost its disk must not vote again under its old name.
Do not keep the flag in the unit of a single-node region, where no other member can confirm this.
See docs/operations/running.md for unit files and all cases. To add a node to an existing region, use
` + "`supercluster join`" + `.

With identity.*, the first start assigns the ID in those files to the region, and a region with a different ID is
rejected. The files must be the same on every node: create them once with ` + "`supercluster region init`" + ` and copy them.

SIGHUP reloads the tls.* certificates and the log level. Without SIGHUP, new certificate files are loaded within a minute.

Without TLS files, HTTP, gRPC and Raft bind only to loopback, and callers without a token are operators until
` + "`supercluster rbac init`" + `. With TLS files, HTTP and gRPC require a token or a certificate issued by tls.client-ca,
and Raft a certificate. The DNS and probe listeners accept any client and can bind to any address. The federation port
can also bind to any address, and authenticates the servers of other regions by the identities exchanged during peering.
The admin listener always binds to loopback.`,
		Example: "  supercluster server --config n1.yaml --bootstrap   # first start, or any start in a multi-node region\n  supercluster server --config n1.yaml               # later starts",
		Args:    cli.Args(0, 0),
	}
	keyFlags(cmd, true)
	file := cmd.PersistentFlags().String("config", "", "configuration file in YAML or JSON")
	bootstrap := cmd.Flags().Bool("bootstrap", false, "allow a first start with an empty data directory; has no effect if the directory has data")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return runServer(cmd, *file, start{bootstrap: *bootstrap})
	}
	cmd.AddCommand(validateCommand(file), configCommand(file))
	return noClientFlags(cmd)
}

// runServer runs a node until the command ends.
func runServer(cmd *cobra.Command, file string, how start) error {
	asked, stop := hangups()
	defer stop()
	c, err := loadConfig(cmd, file)
	if err != nil {
		return err
	}
	heapgoal.Start()
	began := time.Now()
	say := func(text string) { fmt.Fprintf(cmd.OutOrStdout(), "region %s, node %s: %s\n", c.Region, c.Node, text) }
	return serve(cmd.Context(), start{
		config: c, bootstrap: how.bootstrap, joined: how.joined, say: say, version: version, logs: cmd.ErrOrStderr(),
		ready: func() { say(fmt.Sprintf("ready in %d ms", time.Since(began).Milliseconds())) },
		reloading: &reloading{
			asked: asked, load: func() (config.Server, error) { return loadConfig(cmd, file) },
			say: func(what string) { say("reloaded: " + what) },
		},
	})
}

func validateCommand(file *string) *cobra.Command {
	return noClientFlags(&cobra.Command{
		Use: "validate", Short: "Validate the configuration without starting the server",
		Example: "  supercluster server validate --config n1.yaml", Args: cli.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := loadConfig(cmd, *file)
			if err != nil {
				return err
			}
			if err := validateFiles(cmd, c); err != nil {
				return err
			}
			warn(cmd, streamLimitWarnings(c.XDS.MaxStreams))
			fmt.Fprintf(cmd.OutOrStdout(), "the configuration of node %s in region %s is valid\n", c.Node, c.Region)
			return nil
		},
	})
}

func configCommand(file *string) *cobra.Command {
	return noClientFlags(&cobra.Command{
		Use: "config", Short: "Print the effective configuration with the value of every key",
		Example: "  supercluster server config --config n1.yaml", Args: cli.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, warnings, err := config.Load(sources(cmd, *file))
			if err != nil {
				return err
			}
			warn(cmd, warnings)
			text, err := c.Effective().Print()
			if err != nil {
				return fault.Wrap(fault.Internal, err, "cannot print the configuration")
			}
			_, err = cmd.OutOrStdout().Write(text)
			return err
		},
	})
}

func sources(cmd *cobra.Command, file string) config.Sources {
	return config.Sources{File: file, Env: os.Environ(), Flags: givenFlags(cmd)}
}

// loadConfig reads the configuration and demands that it is complete.
func loadConfig(cmd *cobra.Command, file string) (config.Server, error) {
	c, warnings, err := config.Load(sources(cmd, file))
	if err != nil {
		return c, err
	}
	warn(cmd, warnings)
	if err := c.Check(); err != nil {
		return c, err
	}
	warn(cmd, append(c.Warnings(), tlsfiles.Exposed(c.TLS.Key)...))
	return c, dns.CheckDomains(c.DNS.Domain, c.DNS.Aliases)
}

func warn(cmd *cobra.Command, warnings []string) {
	for _, w := range warnings {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", w)
	}
}
