package cli

import (
	"github.com/spf13/cobra"

	"supercluster/internal/base/fault"
)

// FailOnElseFlag adds --fail-on-else to a transaction command. The function returns the error for an outcome.
func FailOnElseFlag(cmd *cobra.Command) func(succeeded bool) error {
	fail := cmd.Flags().Bool("fail-on-else", false, "exit with the code of a conflict if a comparison is false, such as that of a lost lock")
	return func(succeeded bool) error {
		if succeeded || !*fail {
			return nil
		}
		return fault.New(fault.Conflict, `a comparison is false, so "else" ran instead of "then"`)
	}
}
