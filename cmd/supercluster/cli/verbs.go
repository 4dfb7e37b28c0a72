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
	"ls": {"list"}, "list": {"ls"},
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
	"consumer key": "consumer get CONSUMER", "federation channel": "federation channels", "region": "region peer ls",
	"rbac": "rbac roles", "mesh ca": "mesh ca status",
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
