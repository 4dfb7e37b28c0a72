package security

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
)

// RBACCommand returns the `rbac` command. more are further subcommands.
func RBACCommand(a *cli.App, more ...*cobra.Command) *cobra.Command {
	return cli.Group("rbac", "Set up and inspect role-based access control",
		"  supercluster rbac roles\n  supercluster rbac check --as token:ci put config web/limits",
		append(more, checkCommand(a), rolesCommand(a), sharedCommand(a))...)
}
