package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/federation"
	"supercluster/cmd/supercluster/cli/resource"
)

// TenantCommand returns the `tenant` command.
func TenantCommand(a *cli.App) *cobra.Command {
	return cli.Group("tenant", "Manage tenants, the unit of isolation", "  supercluster tenant create shop\n  supercluster tenant list",
		tenantCreateCommand(a), tenantListCommand(a), tenantDeleteCommand(a), tenantQuotaCommand(a), federation.TenantLinkCommand(a))
}

func tenantCreateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a tenant and its `default` namespace",
		Example: "  supercluster tenant create shop --description 'the web shop'", Args: cli.Args(1, 1),
	}
	description, message := cmd.Flags().String("description", "", "free-form description"), cli.MessageFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Tenants.CreateTenant(ctx, &pb.CreateTenantRequest{
			Tenant: &pb.Tenant{Name: args[0], Description: *description}, Options: options,
		})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("tenant %s created", args[0]) })
	})
}

func tenantListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List tenants", Example: "  supercluster tenant list -o json", Args: cli.Args(0, 0)}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		all, _, err := cli.ListAll(ctx, c.Tenants.ListTenants, &pb.ListTenantsRequest{Read: c.Read, PageSize: cli.PageSize}, (*pb.ListTenantsResponse).GetTenants)
		if err != nil {
			return err
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"NAME", "ID", "DESCRIPTION"}
			for _, x := range all {
				t.Add(x.GetName(), fmt.Sprint(x.GetId()), x.GetDescription())
			}
		})
	})
}

func tenantDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete an empty tenant", Example: "  supercluster tenant delete shop", Args: cli.Args(1, 1),
		Long: "Delete an empty tenant. Its tokens, roles, bindings and histories are destroyed, so the command asks first.",
	}
	message := cli.MessageFlag(cmd)
	a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Tenants.DeleteTenant(ctx, &pb.DeleteTenantRequest{Name: args[0], Options: options})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("tenant %s deleted", args[0]) })
	})
	return askFirst(a, cmd, "tenant")
}

// askFirst makes the command that deletes a tenant or a namespace ask for confirmation.
func askFirst(a *cli.App, cmd *cobra.Command, kind string) *cobra.Command {
	cli.YesFlag(cmd)
	deletion := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := resource.ConfirmScopeDeletion(a, cmd, kind, args[0]); err != nil {
			return err
		}
		return deletion(cmd, args)
	}
	return cmd
}

// NamespaceCommand returns the `namespace` command.
func NamespaceCommand(a *cli.App) *cobra.Command {
	return cli.Group("namespace", "Manage the namespaces of a tenant",
		"  supercluster namespace create staging -t shop\n  supercluster namespace list -t shop",
		namespaceCreateCommand(a), namespaceListCommand(a), namespaceSetCommand(a), namespaceDeleteCommand(a),
		federation.NamespaceFederateCommand(a), federation.NamespaceMoveCommand(a), federation.NamespaceReleaseCommand(a))
}

func namespaceCreateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a namespace in the tenant specified by --tenant",
		Example: "  supercluster namespace create staging -t shop", Args: cli.Args(1, 1),
	}
	description, message := cmd.Flags().String("description", "", "free-form description"), cli.MessageFlag(cmd)
	unrestricted := addUnrestrictedGrantsFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		tenant := cmp.Or(c.Tenant, "default")
		in := &pb.Namespace{Tenant: tenant, Name: args[0], Description: *description, UnrestrictedVaultGrants: *unrestricted}
		r, err := c.Tenants.CreateNamespace(ctx, &pb.CreateNamespaceRequest{Namespace: in, Options: options})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("namespace %s created in tenant %s", args[0], tenant) })
	})
}

func namespaceListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the namespaces of a tenant",
		Example: "  supercluster namespace list -t shop", Args: cli.Args(0, 0),
	}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		all, _, err := cli.ListAll(ctx, c.Tenants.ListNamespaces, &pb.ListNamespacesRequest{Read: c.Read, Tenant: cmp.Or(c.Tenant, "default"), PageSize: cli.PageSize}, (*pb.ListNamespacesResponse).GetNamespaces)
		if err != nil {
			return err
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"NAME", "TENANT", "ID", "DESCRIPTION"}
			showGrants := slices.ContainsFunc(all, (*pb.Namespace).GetUnrestrictedVaultGrants)
			if showGrants {
				t.Header = append(t.Header, "VAULT GRANTS")
			}
			for _, x := range all {
				grants := map[bool]string{false: "restricted", true: "unrestricted"}[x.GetUnrestrictedVaultGrants()]
				t.Add([]string{x.GetName(), x.GetTenant(), fmt.Sprint(x.GetId()), x.GetDescription(), grants}[:len(t.Header)]...)
			}
		})
	})
}

func namespaceDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete an empty namespace", Example: "  supercluster namespace delete staging -t shop", Args: cli.Args(1, 1),
		Long: "Delete an empty namespace. Keys and leases count as contents. Its etcd users and roles, and the histories of\n" +
			"its deleted records, are destroyed with it, so the command asks first.",
	}
	message := cli.MessageFlag(cmd)
	a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Tenants.DeleteNamespace(ctx, &pb.DeleteNamespaceRequest{Tenant: cmp.Or(c.Tenant, "default"), Name: args[0], Options: options})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("namespace %s deleted", args[0]) })
	})
	return askFirst(a, cmd, "namespace")
}
