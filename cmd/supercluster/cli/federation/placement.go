package federation

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// PlacementCommand returns the `placement` command.
func PlacementCommand(a *cli.App) *cobra.Command {
	return cli.Group("placement", "Manage which region is the home of config entries, services, routes, policies and gateways",
		"  supercluster placement put app/eu/ --home dc2\n  supercluster placement list",
		placementPutCommand(a), placementMoveCommand(a), placementListCommand(a), placementDeleteCommand(a))
}

// movedHelp is what each command that may change a home says of the records that exist.
const movedHelp = `Changing the home does not move records: the new home starts without them, and the records of the old home are no longer
visible in other regions. If that would hide records, the command fails and reports how many. To keep the records, use
` + "`namespace move` or `placement move`" + `. To give them up, repeat the command with --force.`

// putPlacement puts a placement; an empty prefix declares the namespace federated.
func putPlacement(a *cli.App, g *guard, p *pb.Placement, force, adopt bool) error {
	if p.Home == "" {
		return fault.Field("--home", "is required").WithHint("specify the home region; `supercluster region peer ls` lists the regions")
	}
	request := &pb.PutPlacementRequest{Placement: p, Force: force}
	change := &pb.PreviewChangeRequest{Change: &pb.PreviewChangeRequest_PutPlacement{PutPlacement: request}}
	if adopt {
		change.Change = &pb.PreviewChangeRequest_Adopt{Adopt: &pb.AdoptRequest{Placement: p}}
	}
	scope := func(_ context.Context, c *cli.Client) error {
		p.Tenant, p.Namespace = cmp.Or(c.Tenant, "default"), cmp.Or(p.GetNamespace(), c.Namespace, "default")
		return nil
	}
	return g.run(change, scope, func(ctx context.Context, c *cli.Client) error {
		if adopt {
			return adoptPlacement(ctx, a, c, p, force)
		}
		r, err := c.Federation.PutPlacement(ctx, request)
		if err != nil {
			return err
		}
		a.Warn("namespace", p.GetNamespace(), g.unseen(r.GetWarnings()))
		return a.Print(r, func(t *cli.Table) {
			t.Note("%s", homeText(r.GetPlacement()))
			t.Note("Run the same command in the other regions: each region uses its own placements, and `supercluster federation status` shows where they differ.")
			t.Note("For a new namespace or prefix, skip the regions that share the tenant through `federation join`: they copy it by themselves.")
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

// NamespaceFederateCommand returns the `namespace federate` command.
func NamespaceFederateCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "federate NAME --home REGION", Short: "Federate a namespace and set its home region",
		Long: `Federate a namespace and set the home of its placed records. Config entries, schemas, service definitions, routes,
policies, consumers and gateways are written only in the home and replicated to the other regions. Instances and their
health belong to the region where they are registered. Run the same command in every region, except in the members of a
shared tenant that lack the namespace: they copy it.
Use ` + "`placement put`" + ` to assign part of the namespace to another home.

` + movedHelp + adoptHelp + survivalHelp,
		Example: "  supercluster namespace federate default --home dc1\n  supercluster namespace federate default --home us --adopt\n" +
			"  supercluster namespace federate prod --home eu --survive region --regions eu,us --witness ap",
		Args: cli.Args(1, 1),
	}
	home, force := cmd.Flags().String("home", "", "home region, by name or ID"), cli.ForceFlag(cmd)
	adopt, g := adoptFlag(cmd), newGuard(a, cmd)
	survival := addSurvivalFlags(cmd)
	o := &operation{a: a, cmd: cmd, dryRun: g.dryRun, yes: g.yes}
	o.stall = cmd.Flags().Duration("wait", defaultStall, "with --survive, how long to wait without progress")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		req, err := survival.request(cmd, args[0], *home)
		if err != nil {
			return err
		}
		if req != nil {
			return setSurvival(o, req)
		}
		if chooses, err := choosesLeader(a, cmd, args[0], *home); err != nil {
			return err
		} else if chooses {
			return move(o, *home, func(req *pb.MoveHomeRequest) { req.Namespace = args[0] })
		}
		return putPlacement(a, g, &pb.Placement{Namespace: args[0], Home: *home}, *force, *adopt)
	}
	return cmd
}

func placementPutCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put PREFIX --home REGION", Short: "Set the home region for placed records with a name prefix",
		Long: `Set the home region for the placed records whose names start with a prefix. The longest prefix wins. The namespace
must be federated (see ` + "`namespace federate`" + `).

` + movedHelp + adoptHelp,
		Example: "  supercluster placement put app/eu/ --home dc2\n  supercluster placement put app/ --home dc1 -n team-a\n  supercluster placement put app/eu/ --home us --adopt", Args: cli.Args(1, 1),
	}
	home, force := cmd.Flags().String("home", "", "home region, by name or ID"), cli.ForceFlag(cmd)
	adopt, g := adoptFlag(cmd), newGuard(a, cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if args[0] == "" {
			return fault.New(fault.Invalid, "the prefix is empty").WithHint("to place the whole namespace, use `supercluster namespace federate NAME --home REGION`")
		}
		return putPlacement(a, g, &pb.Placement{Prefix: args[0], Home: *home}, *force, *adopt)
	}
	return cmd
}

func placementListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the placements of all tenants, or of the tenant in --tenant",
		Example: "  supercluster placement list\n  supercluster placement list -t shop", Args: cli.Args(0, 0),
	}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := c.Federation.ListPlacements(ctx, &pb.ListPlacementsRequest{Tenant: c.Tenant})
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetPlacements(), func(t *cli.Table) {
			t.Header = []string{"TENANT", "NAMESPACE", "PREFIX", "HOME", "EPOCH"}
			for _, p := range r.GetPlacements() {
				t.Add(p.GetTenant(), p.GetNamespace(), cmp.Or(p.GetPrefix(), "(all)"), p.GetHome(), fmt.Sprint(p.GetEpoch()))
			}
			if len(r.GetPlacements()) == 0 {
				t.Note("no namespace is federated; federate one with `supercluster namespace federate NAME --home REGION`")
			}
		})
	})
}

func placementDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete PREFIX", Short: "Delete the placement of a prefix, so that the next shorter prefix applies", Long: `Delete the placement of a prefix. Names that start with it then belong to the home of the next shorter prefix.

` + movedHelp,
		Example: "  supercluster placement delete app/eu/", Args: cli.Args(1, 1),
	}
	force, g := cli.ForceFlag(cmd), newGuard(a, cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		request := &pb.DeletePlacementRequest{Prefix: args[0], Force: *force}
		scope := func(_ context.Context, c *cli.Client) error {
			request.Tenant, request.Namespace = c.Tenant, c.Namespace
			return nil
		}
		change := &pb.PreviewChangeRequest{Change: &pb.PreviewChangeRequest_DeletePlacement{DeletePlacement: request}}
		return g.run(change, scope, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.DeletePlacement(ctx, request)
			if err != nil {
				return err
			}
			a.Warn("placement", args[0], g.unseen(r.GetWarnings()))
			return a.Print(r, func(t *cli.Table) {
				t.Note("the placement of %s is deleted; delete it in the other regions too", args[0])
			})
		})
	}
	return cmd
}

// TenantLinkCommand returns the `tenant link` command.
func TenantLinkCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "link NAME --region REGION --as TENANT", Short: "Link a tenant of another region to a local tenant",
		Long: `Make the records of tenant NAME in another region visible in the local tenant specified by --as. The other region
resolves the name, so the link to it must be up. A tenant UID (32 hex digits) also works while the link is down.
--remove unlinks the tenant specified by --as.

With --accept-access, the tokens, roles, bindings and certificates of that tenant which name this region take effect
here, up to a ceiling. The default ceiling excludes reveal, assume and the administration of access. Without the flag, an
existing link keeps its setting. Lowering the ceiling and --accept-access=false apply to the existing link of --as without
resolving NAME, so they work while the other region is down. See docs/guides/shared-access.md.`,
		Example: "  supercluster tenant link shop --region dc2 --as shop\n  supercluster tenant link shop --region dc2 --as shop --accept-access\n" +
			"  supercluster tenant link shop --region dc2 --as shop --remove", Args: cli.Args(1, 1),
	}
	f := cmd.Flags()
	region := f.String("region", "", "region of the remote tenant, by name or ID")
	as := f.String("as", "", "local tenant in which the records are visible")
	remove := f.Bool("remove", false, "remove the tenant link")
	shared := &pb.LinkAccess{}
	f.BoolVar(&shared.Accept, "accept-access", false, "accept the tokens, roles, bindings and certificates that the region shares, and its Consul requests with ?dc=; =false ends that")
	f.StringSliceVar(&shared.CeilingVerbs, "ceiling-verbs", nil, "`verbs` that shared tokens can have here, or * (by default, all except reveal and assume)")
	f.StringSliceVar(&shared.CeilingKinds, "ceiling-kinds", nil, "`kinds` that shared tokens can use here, or * (by default, all except access control and the audit log)")
	g := newGuard(a, cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		switch {
		case *region == "":
			return fault.Field("--region", "is required").WithHint("specify the region of tenant %q; `supercluster region peer ls` lists the regions", args[0])
		case *as == "":
			return fault.Field("--as", "is required").WithHint("specify the local tenant to link to")
		}
		for _, name := range []string{"ceiling-verbs", "ceiling-kinds"} {
			if values, _ := f.GetStringSlice(name); f.Changed(name) && (len(values) == 0 || !shared.GetAccept()) {
				return fault.Field("--"+name, "requires a value and --accept-access")
			}
		}
		request := &pb.LinkTenantRequest{Tenant: *as, Region: *region, Remote: args[0], Remove: *remove}
		said := fmt.Sprintf("tenant %s of region %s is linked to tenant %s", args[0], *region, *as)
		if *remove {
			request.Remote, said = "", fmt.Sprintf("region %s is no longer linked to tenant %s", *region, *as)
		}
		if f.Changed("accept-access") {
			request.Access = shared
		}
		change := &pb.PreviewChangeRequest{Change: &pb.PreviewChangeRequest_LinkTenant{LinkTenant: request}}
		return g.run(change, nil, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.LinkTenant(ctx, request)
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("%s", said)
				if request.GetAccess() != nil {
					t.Note("shared access: %s", rbac.DescribeLinkAccess(shared))
				}
				t.Notes = append(t.Notes, g.unseen(r.GetWarnings())...)
			})
		})
	}
	return cmd
}
