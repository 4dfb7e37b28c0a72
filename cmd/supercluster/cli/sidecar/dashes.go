package sidecar

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/internal/base/fault"
)

// longShorthand matches the error for a word such as -dry.
var longShorthand = regexp.MustCompile(`^unknown shorthand flag: .* in -([a-z][a-z-]+)`)

// explainDashes gives a clear error for a long flag with one dash, as consul-template and envconsul
// write them. Otherwise, -template would mean -t with the value "emplate".
func explainDashes(cmd *cobra.Command) {
	oneDash := func(name string) error {
		if cmd.Flags().Lookup(name) == nil {
			return fault.New(fault.Invalid, "unknown flag -%s", name).
				WithHint("long flags start with two dashes; see `%s --help`, and docs/guides/agent.md for the flags of consul-template", cmd.CommandPath())
		}
		return fault.New(fault.Invalid, "unknown flag -%s", name).WithHint("long flags start with two dashes: --%s", name)
	}
	misread := func() (err error) {
		cmd.Flags().Visit(func(f *pflag.Flag) {
			name, _, _ := strings.Cut(f.Shorthand+f.Value.String(), "=")
			if f.Shorthand != "" && cmd.Flags().Lookup(name) != nil {
				err = oneDash(name)
			}
		})
		return err
	}
	count := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := misread(); err != nil {
			return err
		}
		return count(cmd, args)
	}
	cmd.SetFlagErrorFunc(func(failed *cobra.Command, err error) error { // subcommands inherit it
		if match := longShorthand.FindStringSubmatch(err.Error()); match != nil && failed == cmd {
			return oneDash(match[1])
		}
		return cmd.Parent().FlagErrorFunc()(failed, err)
	})
}
