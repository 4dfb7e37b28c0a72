package cli

import (
	"github.com/spf13/cobra"

	"supercluster/internal/base/fault"
)

// FailOnElseFlag adds --fail-on-else to a transaction command. The function returns the error for an outcome.
func FailOnElseFlag(cmd *cobra.Command) func(succeeded, hasElse bool) error {
	fail := cmd.Flags().Bool("fail-on-else", false, `exit with 5 if a comparison is false, even if the transaction has an "else"`)
	return func(succeeded, hasElse bool) error {
		switch {
		case succeeded:
		case !hasElse:
			return fault.New(fault.Conflict, "a comparison is false, so nothing was changed").
				WithHint(`if that is an expected outcome, add an "else", such as a get`)
		case *fail:
			return fault.New(fault.Conflict, `a comparison is false, so "else" ran instead of "then"`)
		}
		return nil
	}
}
