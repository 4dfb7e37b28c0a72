package security

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

func rolesCommand(a *cli.App) *cobra.Command {
	return cli.RegionWideFlag(&cobra.Command{
		Use: "roles [NAME]", Short: "List the built-in and stored roles, or show the rules of one",
		Long: `List the roles that a binding of the tenant can grant: the built-in roles, the roles of the tenant, and the region-wide
roles. Stored roles that you may not list are left out. With NAME, show the rules of that role. In JSON and YAML,
built-in roles have an empty tenant.`,
		Example: "  supercluster rbac roles -t shop\n  supercluster rbac roles publisher", Args: cli.Args(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
				all, err := listRoles(ctx, c)
				switch {
				case err != nil:
					return err
				case len(args) == 1:
					return showRole(a, all, args[0])
				}
				return cli.PrintList(a, all, func(t *cli.Table) {
					t.Header = []string{"NAME", "TENANT", "DESCRIPTION"}
					for _, role := range all {
						t.Add(role.GetName(), cmp.Or(role.GetTenant(), "built-in"), role.GetDescription())
					}
				})
			})
		},
	})
}

// listRoles returns the roles that the caller may see, in the order in which bindings resolve names.
func listRoles(ctx context.Context, c *cli.Client) ([]*pb.Role, error) {
	all := access.BuiltInRoles()
	for _, tenant := range slices.Compact([]string{cmp.Or(c.Tenant, registry.DefaultTenant), access.AllTenants}) {
		if !c.May(ctx, access.VerbList, "role", tenant, "", "") {
			continue
		}
		request := &pb.ListResourcesRequest{Kind: "role", Tenant: tenant, Read: c.Read, PageSize: cli.PageSize}
		stored, _, err := cli.ListAll(ctx, c.Resources.ListResources, request, (*pb.ListResourcesResponse).GetResources)
		if err != nil && !fault.Is(err, fault.Denied) {
			return nil, err
		}
		for _, r := range stored {
			all = append(all, r.GetRole())
		}
	}
	return all, nil
}

func showRole(a *cli.App, all []*pb.Role, name string) error {
	i := slices.IndexFunc(all, func(r *pb.Role) bool { return r.GetName() == name })
	if i < 0 {
		return fault.New(fault.NotFound, "there is no role %q that you may list", name).WithHint("`supercluster rbac roles` lists the roles")
	}
	list := func(values []string) string { return cmp.Or(strings.Join(values, ","), access.Wildcard) }
	return a.Print(all[i], func(t *cli.Table) {
		t.Header = []string{"VERBS", "NAMES", "REGIONS", "KINDS"}
		for _, rule := range all[i].GetRules() {
			t.Add(list(rule.GetVerbs()), list(rule.GetNames()), list(rule.GetRegions()), list(rule.GetKinds()))
		}
	})
}
