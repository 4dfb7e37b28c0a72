package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/registry"
)

// KindAnnotation is the annotation that holds the kind of a command such as `route get`, which runs
// one of the commands for every kind.
const KindAnnotation = "kind"

// kindVerbs are the top-level commands whose first argument is a kind.
var kindVerbs = []string{"get", "put", "delete", "history", "diff", "rollback"}

// verbAliases gives the common verbs to commands that have another name. A key is the end of a
// command's path.
var verbAliases = map[string][]string{
	"list":   {"ls"},
	"revoke": {"delete"}, "remove": {"delete"}, "unset": {"delete"},
	"proxy status": {"get"}, "rollout status": {"get", "list", "ls"},
}

// addVerbAliases adds the verbAliases to all commands below a command.
func addVerbAliases(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		for _, alias := range slices.Concat(verbAliases[cmd.Name()], verbAliases[parent.Name()+" "+cmd.Name()]) {
			if Named(parent.Commands(), alias) == nil {
				cmd.Aliases = append(cmd.Aliases, alias)
			}
		}
		addVerbAliases(cmd)
	}
}

// Named returns the command with a name or alias, or nil.
func Named(commands []*cobra.Command, name string) *cobra.Command {
	for _, cmd := range commands {
		if cmd.Name() == name || cmd.HasAlias(name) {
			return cmd
		}
	}
	return nil
}

// listedElsewhere names the commands that show what a noun without a list manages.
var listedElsewhere = map[string]string{
	"consumer key": "consumer get CONSUMER", "region": "region peer list",
	"rbac": "rbac roles", "mesh ca": "mesh ca status",
}

// otherNames maps the commands of Consul, etcd, Vault and kubectl, and the terms of the manual, to those that do the same here.
var otherNames = map[string]string{
	"takeover": "region adopt", "snapshot": "backup", "catalog": "service list", "acl": "rbac", "maint": "service maintenance",
	"operator": "members", "peering": "federation", "info": "status", "read": "secret get", "write": "secret put",
	"describe": "get KIND NAME", "edit": "apply -f FILE", "connect": "mesh", "leave": "members remove", "policy": "rbac",
}

// workingForm returns a command that does what the unknown subcommand in args[0] asks for, or "".
func workingForm(cmd *cobra.Command, args []string) string {
	program, path, _ := strings.Cut(cmd.CommandPath(), " ")
	verb, isKind := args[0], slices.Contains(registry.ResourceKinds(), path)
	switch list := Named(cmd.Commands(), "list"); {
	case isKind && slices.Contains(kindVerbs, verb):
		return program + " " + verb + " " + path + " NAME"
	case isKind && (verb == "create" || verb == "add"):
		return program + " apply -f FILE"
	case path == "" && otherNames[verb] != "":
		return program + " " + otherNames[verb]
	case path == "" && strings.TrimSuffix(verb, "s") == "instance":
		return program + " service get SERVICE"
	case verb != "get" && verb != "list" && verb != "ls":
		return ""
	case list != nil:
		return list.CommandPath()
	case listedElsewhere[path] != "":
		return program + " " + listedElsewhere[path]
	case len(args) > 1:
		return nounFirst(cmd, verb, KindName(args[1]))
	}
	return ""
}

// nounFirst returns the path of the command `NOUN VERB` below a command, or "" if there is none.
func nounFirst(parent *cobra.Command, verb, noun string) string {
	for _, name := range []string{noun, strings.TrimSuffix(noun, "s"), noun + "s"} {
		if group := Named(parent.Commands(), name); group != nil && Named(group.Commands(), verb) != nil {
			return group.CommandPath() + " " + verb
		}
	}
	return ""
}

// descendants returns the commands below the subcommands of a command.
func descendants(cmd *cobra.Command) (all []*cobra.Command) {
	for _, child := range cmd.Commands() {
		all = append(append(all, child.Commands()...), descendants(child)...)
	}
	return all
}

// deeperHint names the commands further below cmd that are called args[0], or returns "". It prefers those whose parent is
// named by the next argument, as in `create token`, and then those that accept the remaining arguments.
func deeperHint(cmd *cobra.Command, args []string) string {
	const shown = 3
	found := slices.DeleteFunc(descendants(cmd), func(c *cobra.Command) bool { return c.Name() != args[0] && !c.HasAlias(args[0]) })
	for _, fits := range []func(*cobra.Command) bool{
		func(c *cobra.Command) bool {
			return len(args) > 1 && strings.TrimSuffix(KindName(args[1]), "s") == strings.TrimSuffix(c.Parent().Name(), "s")
		},
		func(c *cobra.Command) bool { return c.HasSubCommands() || c.ValidateArgs(args[1:]) == nil },
	} {
		if len(args) > 1 && slices.ContainsFunc(found, fits) {
			found = slices.DeleteFunc(found, func(c *cobra.Command) bool { return !fits(c) })
		}
	}
	paths := mapped(found, func(c *cobra.Command) string { return "`" + c.CommandPath() + "`" })
	switch {
	case len(paths) == 0:
		return ""
	case len(paths) > shown:
		return "it is a subcommand of several commands, as in " + paths[0] + "; run `" + listCommand(cmd) + "` to list the commands"
	}
	return "did you mean " + strings.Join(paths, " or ") + "?"
}

// listCommand returns the command line that lists all subcommands of a command.
func listCommand(cmd *cobra.Command) string {
	if !cmd.HasParent() {
		return cmd.Name() + " help --all"
	}
	return cmd.CommandPath() + " --help"
}
