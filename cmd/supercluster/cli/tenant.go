package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
)

// TenantCommand returns the `tenant` command.
func TenantCommand(a *App) *cobra.Command {
	return Group("tenant", "Manage tenants, the unit of isolation", "  supercluster tenant create shop\n  supercluster tenant ls",
		tenantCreateCommand(a), tenantListCommand(a), tenantDeleteCommand(a), TenantLinkCommand(a))
}

func tenantCreateCommand(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a tenant and its `default` namespace",
		Example: "  supercluster tenant create shop --description 'the web shop'", Args: Args(1, 1),
	}
	description, message := cmd.Flags().String("description", "", "free-form description"), MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.Tenants.CreateTenant(ctx, &pb.CreateTenantRequest{
				Tenant: &pb.Tenant{Name: args[0], Description: *description}, Options: options,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *Table) { t.Note("tenant %s created", args[0]) })
		})
	}
	return cmd
}

func tenantListCommand(a *App) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List tenants", Example: "  supercluster tenant ls -o json", Args: Args(0, 0)}
	watch := WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.Poll(cmd, *watch, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			all, err := Pages(func(token string) ([]*pb.Tenant, string, error) {
				r, err := c.Tenants.ListTenants(ctx, &pb.ListTenantsRequest{Read: c.Read, PageSize: PageSize, PageToken: token})
				return r.GetTenants(), r.GetNextPageToken(), err
			})
			if err != nil {
				return nil, err
			}
			return nil, PrintList(a, all, func(t *Table) {
				t.Header = []string{"NAME", "ID", "DESCRIPTION"}
				for _, x := range all {
					t.Add(x.GetName(), fmt.Sprint(x.GetId()), x.GetDescription())
				}
			})
		})
	}
	return cmd
}

func tenantDeleteCommand(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete an empty tenant", Example: "  supercluster tenant delete shop", Args: Args(1, 1),
	}
	message := MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.Tenants.DeleteTenant(ctx, &pb.DeleteTenantRequest{Name: args[0], Options: options})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *Table) { t.Note("tenant %s deleted", args[0]) })
		})
	}
	return cmd
}

// NamespaceCommand returns the `namespace` command.
func NamespaceCommand(a *App) *cobra.Command {
	return Group("namespace", "Manage the namespaces of a tenant", "  supercluster namespace create staging -t shop\n  supercluster namespace ls -t shop",
		namespaceCreateCommand(a), namespaceListCommand(a), namespaceDeleteCommand(a), NamespaceFederateCommand(a))
}

func namespaceCreateCommand(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a namespace in the tenant specified by --tenant",
		Example: "  supercluster namespace create staging -t shop", Args: Args(1, 1),
	}
	description, message := cmd.Flags().String("description", "", "free-form description"), MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			tenant := cmp.Or(c.Tenant, "default")
			r, err := c.Tenants.CreateNamespace(ctx, &pb.CreateNamespaceRequest{
				Namespace: &pb.Namespace{Tenant: tenant, Name: args[0], Description: *description}, Options: options,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *Table) { t.Note("namespace %s created in tenant %s", args[0], tenant) })
		})
	}
	return cmd
}

func namespaceListCommand(a *App) *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the namespaces of a tenant", Example: "  supercluster namespace ls -t shop", Args: Args(0, 0)}
	watch := WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.Poll(cmd, *watch, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			all, err := Pages(func(token string) ([]*pb.Namespace, string, error) {
				r, err := c.Tenants.ListNamespaces(ctx, &pb.ListNamespacesRequest{Read: c.Read, Tenant: cmp.Or(c.Tenant, "default"), PageSize: PageSize, PageToken: token})
				return r.GetNamespaces(), r.GetNextPageToken(), err
			})
			if err != nil {
				return nil, err
			}
			return nil, PrintList(a, all, func(t *Table) {
				t.Header = []string{"NAME", "TENANT", "ID", "DESCRIPTION"}
				for _, x := range all {
					t.Add(x.GetName(), x.GetTenant(), fmt.Sprint(x.GetId()), x.GetDescription())
				}
			})
		})
	}
	return cmd
}

func namespaceDeleteCommand(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete an empty namespace", Example: "  supercluster namespace delete staging -t shop", Args: Args(1, 1),
	}
	message := MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.Tenants.DeleteNamespace(ctx, &pb.DeleteNamespaceRequest{Tenant: cmp.Or(c.Tenant, "default"), Name: args[0], Options: options})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *Table) { t.Note("namespace %s deleted", args[0]) })
		})
	}
	return cmd
}
