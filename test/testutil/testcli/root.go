package testcli

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/commands"
)

// Root returns the command tree of the binary, without the commands that run servers.
func Root(a *cli.App) *cobra.Command { return commands.Root(a, commands.Servers{}) }

// Walk calls fn for every command that we made; cobra brings `help` and the children of `completion`.
func Walk(c *cobra.Command, fn func(*cobra.Command)) {
	fn(c)
	for _, child := range c.Commands() {
		if child.Name() != "help" && c.Name() != "completion" {
			Walk(child, fn)
		}
	}
}
