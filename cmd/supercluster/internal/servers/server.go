package servers

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/heapgoal"
	"supercluster/node"
	"supercluster/node/config"
)

// ServerCommand returns `supercluster server`.
func ServerCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a node of a region",
		Long: `Run a node of a region. Settings are taken from the defaults, the --config file (YAML or JSON), the environment
(SUPERCLUSTER_*) and flags, in increasing order of precedence. docs/configuration.md lists the keys.

The first start of a node requires --bootstrap. The flag has no effect on a data directory that this node created, so it
can stay in a unit file. If there are other members, a first start waits until one of them confirms that this node is
new, and fails if a member already has a record of it: a node that lost its disk must not vote again under its old name.
Do not keep the flag in the unit of a single-node region, where no other member can confirm this. With
federation.host-group, always remove it: a region that has lost all its data then recovers from its peers.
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
		return runServer(cmd, *file, node.Options{Bootstrap: *bootstrap, Version: a.Version})
	}
	cmd.AddCommand(validateCommand(file), configCommand(file))
	return noClientFlags(cmd)
}

// runServer runs a node until the command ends.
func runServer(cmd *cobra.Command, file string, o node.Options) error {
	asked, stop := hangups()
	defer stop()
	c, err := loadConfig(cmd, file)
	if err != nil {
		return err
	}
	heapgoal.Start()
	began := time.Now()
	o.Logs = cmd.ErrOrStderr()
	o.Report = func(text string) { fmt.Fprintf(cmd.OutOrStdout(), "region %s, node %s: %s\n", c.Region, c.Node, text) }
	o.Ready = func() { o.Report(fmt.Sprintf("ready in %d ms", time.Since(began).Milliseconds())) }
	o.Reload, o.Load = asked, func() (config.Server, error) { return loadConfig(cmd, file) }
	return node.Run(cmd.Context(), c, o)
}

// hangups gives the signals that ask for a reload, which end a process that does not listen for them.
func hangups() (asked <-chan os.Signal, stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	return signals, func() { signal.Stop(signals) }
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
			fileWarnings, limitWarnings, err := node.Validate(c)
			warn(cmd, fileWarnings)
			if err != nil {
				return err
			}
			warn(cmd, limitWarnings)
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
	return config.Sources{File: file, Env: os.Environ(), Flags: GivenFlags(cmd)}
}

// loadConfig reads the configuration and demands that it is complete.
func loadConfig(cmd *cobra.Command, file string) (config.Server, error) {
	c, warnings, err := node.LoadConfig(file, GivenFlags(cmd))
	warn(cmd, warnings)
	return c, err
}

func warn(cmd *cobra.Command, warnings []string) {
	for _, w := range warnings {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s\n", w)
	}
}
