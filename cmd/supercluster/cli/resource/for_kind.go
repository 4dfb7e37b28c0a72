package resource

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
)

// CommandsFor returns get, delete, history and rollback as subcommands of the command group of one
// kind. example is the name of a resource for the help.
func CommandsFor(a *cli.App, kind, example string) (all []*cobra.Command) {
	for _, c := range []struct {
		cmd              *cobra.Command
		use, short, more string
		args             int
	}{
		{resourceGetCommand(a), "get NAME", "Print a " + kind + " as an `apply` document", " > " + example + ".yaml", 1},
		{resourceDeleteCommand(a, nil), "delete NAME", "Delete a " + kind + " and keep its history", " -m 'no longer used'", 1},
		{resourceHistoryCommand(a), "history NAME", "List the last 32 versions of a " + kind + " with author, time and message", "", 1},
		{resourceRollbackCommand(a, nil), "rollback NAME REVISION", "Write an earlier version of a " + kind + " as a new version", " 12", 2},
	} {
		cmd := &cobra.Command{
			Use: c.use, Short: c.short, Example: "  supercluster " + kind + " " + c.cmd.Name() + " " + example + c.more, Args: cli.Args(c.args, c.args),
			RunE: func(cmd *cobra.Command, args []string) error { return c.cmd.RunE(cmd, append([]string{kind}, args...)) },
		}
		for _, name := range []string{"revision", "watch", "limit", "if-revision", "message", cli.RequestIDFlag} {
			if f := c.cmd.Flags().Lookup(name); f != nil {
				cmd.Flags().AddFlag(f)
			}
		}
		all = append(all, cmd)
	}
	return all
}

// ListCommandFor returns list as a subcommand of the command group of one kind. many names its resources.
func ListCommandFor(a *cli.App, kind, many string) *cobra.Command {
	get := resourceGetCommand(a)
	return &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the " + many + " of a namespace", Example: "  supercluster " + kind + " list", Args: cli.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return get.RunE(cmd, []string{kind}) },
	}
}
