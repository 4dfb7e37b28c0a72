package cli

import "github.com/spf13/cobra"

// MessageFlag adds --message and --request-id to a command that writes, and returns the value of
// --message.
func MessageFlag(cmd *cobra.Command) *string {
	cmd.Flags().String(RequestIDFlag, "", "idempotency key: a write that is repeated with the same ID is applied once (default a new ID)")
	return cmd.Flags().StringP("message", "m", "", "reason for the change, recorded in the history")
}

// RevisionFlag adds --if-revision, which makes a write conditional.
func RevisionFlag(cmd *cobra.Command) *uint64 {
	return cmd.Flags().Uint64("if-revision", 0, "fail unless the record is at this revision")
}

// ForceFlag adds --force to a command that may change a home.
func ForceFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("force", false, "change or delete a placement even if the records of the previous home would become invisible in other regions")
}
