package security

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry/rbac"
)

func sharedCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "shared", Short: "Show the access that other regions share with a tenant",
		Long: `For each peer, count the tokens, roles and bindings that it shares with the tenant of -t, and show whether the tenant link
accepts them, and with which ceiling. See docs/guides/shared-access.md.`,
		Example: "  supercluster rbac shared -t shop", Args: cli.Args(0, 0),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		r, err := c.RBAC.ListSharedAccess(ctx, &pb.ListSharedAccessRequest{Tenant: c.Tenant})
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetOrigins(), func(t *cli.Table) {
			t.Header = []string{"ORIGIN", "TOKENS", "REVOKED", "ROLES", "BINDINGS", "ACCESS"}
			for _, o := range r.GetOrigins() {
				if o.GetHome() != "" {
					t.Note("region %s has taken over the records named NAME@%s", o.GetHome(), o.GetRegion())
				}
				t.Add(o.GetRegion(), fmt.Sprint(o.GetTokens()), fmt.Sprint(o.GetRevoked()), fmt.Sprint(o.GetRoles()), fmt.Sprint(o.GetBindings()),
					rbac.DescribeLinkAccess(o.GetAccess()))
			}
		})
	})
}
