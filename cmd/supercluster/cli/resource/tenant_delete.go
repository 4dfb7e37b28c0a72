package resource

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// ConfirmTenantDeletion asks before the deletion of a tenant that has tokens, roles or bindings. A rollback would create the tenant
// again, but without them.
func ConfirmTenantDeletion(a *cli.App, cmd *cobra.Command, name string) error {
	if cli.FlagIsSet(cmd, "yes") {
		return nil
	}
	var destroys bool
	err := a.Call(cmd, func(ctx context.Context, c *cli.Client) (err error) {
		destroys, err = hasAccessRecords(ctx, c, name)
		switch {
		case fault.Is(err, fault.Denied):
			destroys = true
		case fault.Is(err, fault.NotFound), fault.Is(err, fault.Invalid): // the deletion reports these
		case fault.Is(err, fault.Unsupported): // such a region has none of these records
		default:
			return err
		}
		return nil
	})
	if err != nil || !destroys {
		return err
	}
	return a.ConfirmDestruction(cmd, fmt.Sprintf("destroy any tokens, roles and bindings of tenant %q", name))
}

func hasAccessRecords(ctx context.Context, c *cli.Client, tenant string) (bool, error) {
	for _, kind := range []string{"binding", "role"} {
		r, err := c.Resources.ListResources(ctx, &pb.ListResourcesRequest{Kind: kind, Tenant: tenant, PageSize: 1})
		if err != nil || len(r.GetResources()) > 0 {
			return err == nil, err
		}
	}
	r, err := c.RBAC.ListTokens(ctx, &pb.ListTokensRequest{Tenant: tenant, PageSize: 1, All: true})
	return len(r.GetTokens()) > 0, err
}
