// Package featureflags has the commands that list, change and evaluate feature flags. Targeting
// rules are written with the commands for documents. The commands are not safe for concurrent use.
package featureflags

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
)

const kind = "flag"

// Command returns the `flag` command.
func Command(a *cli.App) *cobra.Command {
	return cli.Group(kind, "List, set and evaluate feature flags",
		"  supercluster flag set checkout on\n  supercluster flag set checkout off --split on=10,off=90\n"+
			"  supercluster flag eval checkout --targeting-key user-42\n  supercluster flag list",
		append([]*cobra.Command{listCommand(a), setCommand(a), evalCommand(a)}, resource.CommandsFor(a, kind, "checkout")...)...)
}
