package resource

import (
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/registry"
)

// CompleteNouns gives every kind a command with list, get and delete. It adds the verbs that the
// existing commands lack, and returns new commands for the other kinds.
func CompleteNouns(a *cli.App, existing []*cobra.Command) (added []*cobra.Command) {
	for _, kind := range registry.ResourceKinds() {
		many := wordsFor(kind).Many
		noun := cli.Named(existing, kind)
		if noun == nil {
			noun = cli.Group(kind, "List, print and delete "+many, "  supercluster "+kind+" list")
			added = append(added, noun)
		}
		has := func(verb string) bool { return cli.Named(noun.Commands(), verb) != nil }
		if !has("list") {
			noun.AddCommand(ListCommandFor(a, kind, many))
		}
		generic := sync.OnceValue(func() []*cobra.Command { return CommandsFor(a, kind, "shop") })
		for _, verb := range []string{"get", "delete"} {
			if !has(verb) {
				noun.AddCommand(cli.Named(generic(), verb))
			}
		}
	}
	return added
}

// wordsFor returns what the resources of a valid kind are called, such as "access policy".
func wordsFor(kind string) registry.Words {
	k, _ := registry.ResourceKind(kind)
	return registry.KindOf(k).Words
}

// bindKind makes cmd run a command for every kind with one kind, and gives it the named flags of
// that command.
func bindKind(cmd, generic *cobra.Command, kind string, flags ...string) *cobra.Command {
	cmd.Annotations = map[string]string{cli.KindAnnotation: kind}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return generic.RunE(cmd, append([]string{kind}, args...))
	}
	for _, name := range flags {
		if f := generic.Flags().Lookup(name); f != nil {
			cmd.Flags().AddFlag(f)
		}
	}
	if kind == "role" || kind == "binding" {
		cli.RegionWideFlag(cmd)
	}
	return cmd
}

// CommandsFor returns get, delete, history and rollback as subcommands of the command group of one
// kind. example is the name of a resource for the help.
func CommandsFor(a *cli.App, kind, example string) (all []*cobra.Command) {
	one := "a " + wordsFor(kind).One
	if strings.ContainsAny(wordsFor(kind).One[:1], "aeiou") {
		one = "an " + wordsFor(kind).One
	}
	flags := []string{"revision", "watch", "limit", "message", cli.RequestIDFlag}
	if k, _ := registry.ResourceKind(kind); registry.RefTo(k, "", "", "").Namespace != "" {
		flags = append(flags, "if-revision") // only records in a namespace can be deleted conditionally
	}
	for _, c := range []struct {
		cmd              *cobra.Command
		use, short, more string
		args             int
	}{
		{resourceGetCommand(a), "get NAME", "Print " + one + " as an `apply` document", " > " + example + ".yaml", 1},
		{resourceDeleteCommand(a, nil), "delete NAME", "Delete " + one + " and keep its history", " -m 'no longer used'", 1},
		{resourceHistoryCommand(a), "history NAME", "List the last 32 versions of " + one + " with author, time and message", "", 1},
		{resourceRollbackCommand(a, nil), "rollback NAME REVISION", "Write an earlier version of " + one + " as a new version", " 12", 2},
	} {
		cmd := &cobra.Command{
			Use: c.use, Short: c.short, Example: "  supercluster " + kind + " " + c.cmd.Name() + " " + example + c.more, Args: cli.Args(c.args, c.args),
		}
		all = append(all, bindKind(cmd, c.cmd, kind, flags...))
	}
	return all
}

// ListCommandFor returns list as a subcommand of the command group of one kind. many names its resources.
func ListCommandFor(a *cli.App, kind, many string) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List " + many, Example: "  supercluster " + kind + " list", Args: cli.Args(0, 0)}
	return bindKind(cmd, resourceGetCommand(a), kind, "prefix", "watch")
}
