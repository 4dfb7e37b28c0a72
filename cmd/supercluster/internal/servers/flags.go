package servers

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/node/config"
)

// keyFlags adds a flag for each key of the configuration that is in names (all for none).
func keyFlags(cmd *cobra.Command, persistent bool, keys ...string) {
	flags := cmd.Flags()
	if persistent {
		flags = cmd.PersistentFlags()
	}
	for _, f := range config.Fields() {
		if len(keys) > 0 && !slices.Contains(keys, f.Key) {
			continue
		}
		usage := strings.TrimSuffix(lower(f.Doc), ".")
		if f.List() {
			flags.StringArray(f.Flag, nil, usage)
			continue
		}
		if f.Bool() {
			flags.Bool(f.Flag, false, usage+defaultText(f)) // only flags that are given are read
			continue
		}
		flags.String(f.Flag, "", usage+defaultText(f))
	}
}

// JoinBooleans rewrites `--ui-enabled false` as `--ui-enabled=false`, so that the flags of boolean
// configuration keys work both alone and with a separate value.
func JoinBooleans(root *cobra.Command, args []string) []string {
	joined, name := slices.Clone(args), ""
	for i := 0; i+1 < len(joined) && joined[i] != "--"; i++ {
		isFlag := func(f config.Field) bool { return f.Bool() && joined[i] == "--"+f.Flag }
		if _, ok := syntax.Bool(joined[i+1]); ok && slices.ContainsFunc(config.Fields(), isFlag) {
			name = strings.TrimPrefix(joined[i], "--")
			joined = slices.Replace(joined, i, i+2, joined[i]+"="+joined[i+1])
		}
	}
	if name == "" {
		return args
	}
	if cmd, _, err := root.Find(joined); err != nil || cmd.Flag(name) == nil {
		return args
	}
	return joined
}

func defaultText(f config.Field) string {
	if f.Default() == "" {
		return ""
	}
	return fmt.Sprintf(" (default %s)", f.Default())
}

// lower begins a sentence as the help of a flag does, unless its first word is a name.
func lower(s string) string {
	word, _, _ := strings.Cut(s, " ")
	if strings.ToUpper(word) == word || strings.ContainsAny(word[1:], "ABCDEFGHIJKLMNOPQRSTUVWXYZ/") {
		return s
	}
	return strings.ToLower(s[:1]) + s[1:]
}

// GivenFlags are the values of the flags that were given.
func GivenFlags(cmd *cobra.Command) map[string][]string {
	given := map[string][]string{}
	for _, f := range config.Fields() {
		flag := cmd.Flag(f.Flag)
		if flag == nil || !flag.Changed {
			continue
		}
		if values, ok := flag.Value.(interface{ GetSlice() []string }); ok {
			given[f.Flag] = values.GetSlice()
			continue
		}
		given[f.Flag] = []string{flag.Value.String()}
	}
	return given
}

// noClientFlags refuses flags that only client verbs read, and hides them from the help.
func noClientFlags(cmd *cobra.Command) *cobra.Command {
	cmd.SetUsageTemplate(strings.Replace(cmd.UsageTemplate(), "{{if .HasAvailableInheritedFlags}}", "{{if false}}", 1))
	return refuseFlags(cmd)
}

// refuseFlags refuses flags that only client verbs read, but for some.
func refuseFlags(cmd *cobra.Command, except ...string) *cobra.Command {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		for _, name := range cli.ClientFlags() {
			if f := cmd.InheritedFlags().Lookup(name); f != nil && f.Changed && !slices.Contains(except, name) {
				return fault.New(fault.Invalid, "--%s applies only to client commands", name).WithHint("see `%s --help`", cmd.CommandPath())
			}
		}
		return nil
	}
	return cmd
}
