package cli

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// flagError says in plain words what is wrong with a flag of any command: pflag says it in those of Go's own parsers.
func flagError(cmd *cobra.Command, err error) error {
	if given := cmd.Flags().Args(); cmd.HasSubCommands() && len(given) > 0 { // the flag may be one of the command that was meant
		if unknown := cmd.ValidateArgs(given); unknown != nil {
			return unknown
		}
	}
	e := flagFault(err)
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() == "" {
		if near := config.Nearest(unknown.GetSpecifiedName(), flagNames(cmd)); near != "" {
			return e.WithReason(fault.MisspelledFlag, nil).WithHint("did you mean --%s?", near)
		}
	}
	var syntax *pflag.InvalidSyntaxError
	if number := unknown != nil && negativeNumber.MatchString(unknown.GetSpecifiedShortnames()); number ||
		inGroup(cmd, "config put") && (unknown != nil || errors.As(err, &syntax)) {
		return e.WithHint(dashHint)
	}
	return e.WithHint("see `%s --help`", cmd.CommandPath())
}

const dashHint = "put -- after all flags and before an argument that starts with a dash: supercluster config put NAME -- -1"

// negativeNumber matches what follows the dash of a negative number.
var negativeNumber = regexp.MustCompile(`^\.?[0-9]`)

// firstLine shortens an argument that was taken for a flag: it may be a whole PEM file.
func firstLine(text string) string {
	if line, _, more := strings.Cut(text, "\n"); more {
		return line + "..."
	}
	return text
}

func flagFault(err error) *fault.Error {
	var (
		unknown *pflag.NotExistError
		lacking *pflag.ValueRequiredError
		syntax  *pflag.InvalidSyntaxError
		wrong   *pflag.InvalidValueError
	)
	switch {
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		return fault.New(fault.Invalid, "unknown flag: -%.1s", unknown.GetSpecifiedName())
	case errors.As(err, &unknown):
		return fault.New(fault.Invalid, "unknown flag: --%s", unknown.GetSpecifiedName())
	case errors.As(err, &lacking):
		return fault.Field("--"+lacking.GetFlag().Name, "requires a value")
	case errors.As(err, &syntax):
		return fault.New(fault.Invalid, "%q is not a valid flag", firstLine(syntax.GetSpecifiedFlag()))
	case errors.As(err, &wrong) && fault.Is(err, fault.Invalid):
		return fault.Field("--"+wrong.GetFlag().Name, "%s", errtext.Of(wrong.Unwrap()))
	case errors.As(err, &wrong):
		return fault.Field("--"+wrong.GetFlag().Name, "%q is not %s", wrong.GetValue(), kindOfValue(wrong.GetFlag().Value.Type()))
	default:
		return fault.New(fault.Invalid, "%v", err)
	}
}

// kindOfValue names what a type of flag takes.
func kindOfValue(flagType string) string {
	switch flagType {
	case "bool":
		return "true or false"
	case "duration":
		return "a duration such as 500ms, 10s or 5m"
	case "uint32":
		return "a number from 0 to " + fmt.Sprint(uint32(math.MaxUint32))
	case "uint64":
		return "a number from 0 to " + fmt.Sprint(uint64(math.MaxUint64))
	case "int32":
		return "an integer below " + fmt.Sprint(uint64(math.MaxInt32+1))
	case "int", "int64":
		return "an integer below " + fmt.Sprint(uint64(math.MaxInt64+1))
	case "float64":
		return "a number such as 10 or 0.5"
	case "stringToInt":
		return "NAME=NUMBER or a comma-separated list of such pairs"
	case "stringToString":
		return "KEY=VALUE"
	case "stringSlice":
		return "a valid comma-separated list: it has an unmatched quote"
	default:
		return "a valid value"
	}
}
