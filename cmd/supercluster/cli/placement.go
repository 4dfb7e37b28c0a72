package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
)

func (a *App) placementCommand() *cobra.Command {
	return group("placement", "Manage which region is the home of config entries, services and routes",
		"  supercluster placement put app/eu/ --home dc2\n  supercluster placement ls",
		a.placementPutCommand(), a.placementListCommand(), a.placementDeleteCommand())
}

// movedHelp is what each command that may change a home says of the records that exist.
const movedHelp = `Changing the home does not move records: the new home starts without them, and the records of the old home are no longer
visible in other regions. If that would hide records, the command fails and reports how many. Save the records that you
need, repeat the command with --force, and write them again.`

func forceFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("force", false, "proceed even if records would be hidden")
}

// place puts a placement; an empty prefix declares the namespace federated.
func (a *App) place(cmd *cobra.Command, p *pb.Placement, force, adopt bool) error {
	if p.Home == "" {
		return fault.Field("--home", "is required: specify the home region").WithHint("`supercluster region peer ls` lists the regions")
	}
	return a.call(cmd, func(ctx context.Context, c *Client) error {
		p.Tenant, p.Namespace = first(c.tenant, "default"), first(p.GetNamespace(), c.namespace, "default")
		if adopt {
			return a.adopt(ctx, c, p, force)
		}
		r, err := c.federation.PutPlacement(ctx, &pb.PutPlacementRequest{Placement: p, Force: force})
		if err != nil {
			return err
		}
		a.warn("namespace", p.GetNamespace(), r.GetWarnings())
		return a.print(r, func(t *table) {
			t.note("%s", homeText(r.GetPlacement()))
			t.note("Run the same command in the other regions: each region uses its own placements, and `supercluster federation status` shows where they differ.")
		})
	})
}

func homeText(x *pb.Placement) string {
	what := "namespace " + x.GetNamespace() + " of tenant " + x.GetTenant()
	if x.GetPrefix() != "" {
		what = "prefix " + x.GetPrefix() + " in " + what
	}
	return fmt.Sprintf("the home of %s is %s (epoch %d)", what, x.GetHome(), x.GetEpoch())
}

func (a *App) namespaceFederateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "federate NAME --home REGION", Short: "Federate a namespace and set its home region",
		Long: `Federate a namespace and set the home of its placed records. Config entries, service definitions and routes are written
only in the home and replicated to the other regions. Instances and their health belong to the region where they are
registered. Run the same command in every region. Use ` + "`placement put`" + ` to assign part of the namespace to another home.

` + movedHelp + adoptHelp,
		Example: "  supercluster namespace federate default --home dc1\n  supercluster namespace federate default --home us --adopt", Args: args(1, 1),
	}
	home, force := cmd.Flags().String("home", "", "home region, by name or ID"), forceFlag(cmd)
	adopt := adoptFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.place(cmd, &pb.Placement{Namespace: args[0], Home: *home}, *force, *adopt)
	}
	return cmd
}

func (a *App) placementPutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "put PREFIX --home REGION", Short: "Set the home region for placed records with a name prefix",
		Long: `Set the home region for the placed records whose names start with a prefix. The longest prefix wins. The namespace
must be federated (see ` + "`namespace federate`" + `).

` + movedHelp + adoptHelp,
		Example: "  supercluster placement put app/eu/ --home dc2\n  supercluster placement put app/ --home dc1 -n team-a\n  supercluster placement put app/eu/ --home us --adopt", Args: args(1, 1),
	}
	home, force := cmd.Flags().String("home", "", "home region, by name or ID"), forceFlag(cmd)
	adopt := adoptFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return fault.New(fault.Invalid, "the prefix is empty").WithHint("to place the whole namespace, use `supercluster namespace federate NAME --home REGION`")
		}
		return a.place(cmd, &pb.Placement{Prefix: args[0], Home: *home}, *force, *adopt)
	}
	return cmd
}

func (a *App) placementListCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the placements of all tenants, or of the tenant in --tenant", Example: "  supercluster placement ls\n  supercluster placement ls -t shop", Args: args(0, 0)}
	watch := watchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.poll(cmd, *watch, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			r, err := c.federation.ListPlacements(ctx, &pb.ListPlacementsRequest{Tenant: c.tenant})
			if err != nil {
				return nil, err
			}
			return nil, printList(a, r.GetPlacements(), func(t *table) {
				t.header = []string{"TENANT", "NAMESPACE", "PREFIX", "HOME", "EPOCH"}
				for _, p := range r.GetPlacements() {
					t.add(p.GetTenant(), p.GetNamespace(), first(p.GetPrefix(), "(all)"), p.GetHome(), utoa(p.GetEpoch()))
				}
				if len(r.GetPlacements()) == 0 {
					t.note("no namespace is federated; federate one with `supercluster namespace federate NAME --home REGION`")
				}
			})
		})
	}
	return cmd
}

func (a *App) placementDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete PREFIX", Short: "Delete the placement of a prefix, so that the next shorter prefix applies", Long: `Delete the placement of a prefix. Names that start with it then belong to the home of the next shorter prefix.

` + movedHelp,
		Example: "  supercluster placement delete app/eu/", Args: args(1, 1),
	}
	force := forceFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			r, err := c.federation.DeletePlacement(ctx, &pb.DeletePlacementRequest{Tenant: c.tenant, Namespace: c.namespace, Prefix: args[0], Force: *force})
			if err != nil {
				return err
			}
			return a.print(r, func(t *table) { t.note("the placement of %s is deleted; delete it in the other regions too", args[0]) })
		})
	}
	return cmd
}

func (a *App) tenantLinkCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "link NAME --region REGION --as TENANT", Short: "Link a tenant of another region to a local tenant",
		Long: `Make the records of tenant NAME in another region visible in the local tenant specified by --as. The other region
resolves the name, so the link to it must be up. A tenant UID (32 hex digits) also works while the link is down.
--remove unlinks the tenant specified by --as.`,
		Example: "  supercluster tenant link shop --region dc2 --as shop\n  supercluster tenant link shop --region dc2 --as shop --remove", Args: args(1, 1),
	}
	f := cmd.Flags()
	region := f.String("region", "", "region of the remote tenant, by name or ID")
	as := f.String("as", "", "local tenant in which the records are visible")
	remove := f.Bool("remove", false, "remove the tenant link")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *region == "":
			return fault.Field("--region", "is required: specify the region of tenant %q", args[0]).WithHint("`supercluster region peer ls` lists the regions")
		case *as == "":
			return fault.Field("--as", "is required: specify the local tenant to link to")
		}
		request := &pb.LinkTenantRequest{Tenant: *as, Region: *region, Remote: args[0], Remove: *remove}
		said := fmt.Sprintf("tenant %s of region %s is linked to tenant %s", args[0], *region, *as)
		if *remove {
			request.Remote, said = "", fmt.Sprintf("region %s is no longer linked to tenant %s", *region, *as)
		}
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			r, err := c.federation.LinkTenant(ctx, request)
			if err != nil {
				return err
			}
			return a.print(r, func(t *table) {
				t.note("%s", said)
				t.notes = append(t.notes, r.GetWarnings()...)
			})
		})
	}
	return cmd
}
