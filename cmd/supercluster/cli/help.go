package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// commonCommands are the commands that the main help shows, by section.
var commonCommands = []struct{ title, names string }{
	{"Run a region", "dev server region"},
	{"Services and traffic", "service lookup route proxy intention explain"},
	{"Resources of any kind", "apply get delete"},
	{"Configuration", "config secret"},
	{"Access control", "login token"},
	{"Operate", "ui status doctor backup"},
}

// shortenHelp limits the help of the root command to the commonCommands, except for `help --all`.
func shortenHelp(root, help *cobra.Command) {
	all := help.Flags().Bool("all", false, "list every command, the global flags and the exit codes")
	full := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.HasParent() || *all {
			full(cmd, args)
			return
		}
		cmd.Print(shortHelp(root))
	})
}

func shortHelp(root *cobra.Command) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s.\n\nUsage:\n  supercluster COMMAND [flags]\n\nExamples:\n%s\n", root.Short, root.Example)
	for _, section := range commonCommands {
		fmt.Fprintf(&b, "\n%s:\n", section.title)
		for name := range strings.FieldsSeq(section.names) {
			if cmd := Named(root.Commands(), name); cmd != nil {
				fmt.Fprintf(&b, "  %-10s %s\n", name, cmd.Short)
			}
		}
	}
	b.WriteString("\nCommands connect to " + DefaultServer + ", unless --server, SUPERCLUSTER_SERVER or a context names another server.\n" +
		"Run `supercluster help --all` for every command, the global flags and the exit codes.\n" +
		"Run `supercluster COMMAND --help` for the details of one command.\n")
	return b.String()
}
