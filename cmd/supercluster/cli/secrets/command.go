// Package secrets has the `secret` command, which writes, reveals and manages secrets. No error
// that it reports contains a value. The commands are not safe for concurrent use.
package secrets

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
)

const kind = "secret"

// Command returns the `secret` command.
func Command(a *cli.App) *cobra.Command {
	cmd := cli.Group(kind, "Manage encrypted, versioned secrets",
		"  supercluster secret put db/main user=app password\n  supercluster secret get db/main --field password\n  supercluster secret list db/")
	cmd.Args = knownCommand
	cmd.SetFlagErrorFunc(flagError)

	// Values and versions.
	cmd.AddCommand(putCommand(a), getCommand(a), listCommand(a), historyCommand(a))
	cmd.AddCommand(rollbackCommand(a), deleteCommand(a), undeleteCommand(a), destroyCommand(a), adoptCommand(a), followCommand(a))

	// Rotation.
	cmd.AddCommand(rotateCommand(a), resumeCommand(a))

	// Encryption keys.
	cmd.AddCommand(keysCommand(a), rekeyCommand(a))

	for _, sub := range cmd.Commands() {
		withoutNameField(sub)
	}
	return cmd
}
