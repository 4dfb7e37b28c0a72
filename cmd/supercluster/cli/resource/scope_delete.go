package resource

import (
	"fmt"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
)

// ConfirmScopeDeletion asks before the deletion of a tenant or a namespace, and does nothing for other kinds. Even an empty one
// has the histories of its deleted records. A rollback creates it again, but without them.
func ConfirmScopeDeletion(a *cli.App, cmd *cobra.Command, kind, name string) error {
	switch kind {
	case "tenant":
		return a.ConfirmDestruction(cmd, fmt.Sprintf("destroy any tokens, roles, bindings and histories of tenant %q", name))
	case "namespace":
		return a.ConfirmDestruction(cmd, fmt.Sprintf("destroy any histories and etcd users of namespace %q", name))
	default:
		return nil
	}
}
