package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/internal/base/fault"
)

// An empty value usually comes from a variable that is not set. A command would take it for "not given", and act on
// the default or on everything, so it is an error wherever it has no meaning of its own.

// mayBeEmpty lists the flags for which the empty string is a value like any other.
var mayBeEmpty = []string{"message", "description", "reason", "output-text", "plan", "metrics", "check-send", "check-expect"}

// definesEmpty matches the help of a flag that says what an empty value means.
var definesEmpty = regexp.MustCompile(`\bempty (for|to|removes|clears|disables)\b|can be empty|if empty`)

// acceptsEmpty reports whether the empty string is a valid value of a flag.
func acceptsEmpty(cmd *cobra.Command, f *pflag.Flag) bool {
	if f.Name == "zone" { // these commands state their own zone, and the others select one
		return inGroup(cmd, "service register", "proxy run", "proxy bootstrap")
	}
	return slices.Contains(mayBeEmpty, f.Name) || definesEmpty.MatchString(f.Usage) || isConfigKey(cmd, f)
}

// checkNotEmpty rejects a flag that was given with an empty value, or with an empty item in its list.
func checkNotEmpty(cmd *cobra.Command, f *pflag.Flag) error {
	empty := f.Value.Type() == "string" && f.Value.String() == ""
	if list, ok := f.Value.(pflag.SliceValue); ok {
		empty = len(list.GetSlice()) == 0 || slices.Contains(list.GetSlice(), "")
	}
	if !empty || acceptsEmpty(cmd, f) {
		return nil
	}
	return fault.Field("--"+f.Name, "is empty").WithHint("specify a value, or omit the flag")
}

// checkArguments rejects an empty argument, unless it is a value to store or belongs to another program.
func checkArguments(cmd *cobra.Command, args []string) error {
	names := strings.Fields(cmd.Use)[1:]
	for i, arg := range args {
		isValue := i < len(names) && strings.HasPrefix(names[i], "[VALUE")
		isForeign := strings.Contains(cmd.Use, "-- ") && i > 0
		if arg == "" && !isValue && !isForeign {
			return fault.New(fault.Invalid, "argument %d is empty", i+1).WithHint("usage: %s", cmd.UseLine())
		}
	}
	return nil
}

// checkVariables rejects an empty variable that selects where a command writes. unused names the flags that the command ignores.
func (a *App) checkVariables(cmd *cobra.Command, unused []string) error {
	if a.LookupEnv == nil || !mayWrite(cmd) {
		return nil
	}
	server := cmp.Or(a.Flags.Server, a.Flags.context, a.Getenv("SUPERCLUSTER_CONTEXT")) // a context that is named has a server
	for _, flag := range []struct{ name, value string }{
		{"context", a.Flags.context}, {"tenant", a.Flags.tenant}, {"namespace", a.Flags.Namespace}, {"server", server},
	} {
		variable := "SUPERCLUSTER_" + strings.ToUpper(flag.name)
		value, set := a.LookupEnv(variable)
		if set && value == "" && flag.value == "" && !slices.Contains(unused, flag.name) {
			return fault.Field(variable, "is set but empty").WithHint("set it to a %s, or unset it to use the default", flag.name)
		}
	}
	return nil
}
