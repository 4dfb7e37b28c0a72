package secrets

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

// flagError reports a flag that cannot be parsed. Unlike other commands it does not quote the
// argument, which may be a value that starts with a dash or that follows an incomplete flag.
func flagError(cmd *cobra.Command, err error) error {
	general, ok := fault.As(cmd.Root().FlagErrorFunc()(cmd, err))
	if !ok {
		general = fault.New(fault.Invalid, "a flag is invalid")
	}
	e := *general
	var (
		lacking *pflag.ValueRequiredError
		wrong   *pflag.InvalidValueError
	)
	switch {
	case errors.As(err, &lacking):
	case errors.As(err, &wrong):
		e.Message = strings.ReplaceAll(e.Message, strconv.Quote(wrong.GetValue()), "the value")
	default:
		e.Message = "unknown flag; it is not shown because it may be a secret value"
		if e.Reason != fault.MisspelledFlag {
			e.Hint = "see `" + cmd.CommandPath() + " --help`"
		}
	}
	return &e
}

var commandWord = lazy.Regexp(`^[a-z]{1,10}$`)

// knownCommand rejects an unknown subcommand. It quotes only a word that looks like a command.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || commandWord().MatchString(args[0]) {
		return cli.UnknownCommand(cmd, args)
	}
	return fault.New(fault.Invalid, "unknown command for %q", cmd.CommandPath()).WithHint("run `%s --help` to list the commands", cmd.CommandPath())
}

// flagOfField maps the request fields that errors name to the flags that set them.
var flagOfField = map[string]string{
	"expect_version": "--if-version", "ttl": "--ttl", "expires": "--expires", "remove_fields": "--remove",
	"secret.max_versions": "--max-versions", "secret.labels": "--label", "secret.description": "--description", "secret.regions": "--regions",
}

// namingFlag replaces the request field in an error with its flag.
func namingFlag(err error) error {
	e, ok := fault.As(err)
	if !ok {
		return err
	}
	field, _, _ := strings.Cut(e.Field, "[")
	if flagOfField[field] == "" {
		return err
	}
	renamed := *e
	renamed.Field = flagOfField[field]
	return &renamed
}

// isMissing reports whether an error says that the secret does not exist.
func isMissing(e *fault.Error) bool { return e.Kind == fault.NotFound && e.Field == "name" }

// withoutNameField makes a command report a missing secret without the request field `name`, which
// the user has not typed.
func withoutNameField(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if e, ok := fault.As(err); ok && isMissing(e) {
			plain := *e
			plain.Field = ""
			return &plain
		}
		return err
	}
}
