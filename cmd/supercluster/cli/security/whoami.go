package security

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// WhoAmICommand returns the `whoami` command.
func WhoAmICommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "whoami", Short: "Show the identity and the roles of the caller",
		Example: "  supercluster whoami\n  supercluster whoami --token-file ci.token -o json", Args: cli.Args(0, 0),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		r, err := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { showIdentity(t, r) })
	})
}

func showIdentity(t *cli.Table, r *pb.WhoAmIResponse) {
	for _, row := range [][2]string{
		{"name", r.GetName()},
		{"method", r.GetMethod()},
		{"region", r.GetRegion()},
		{"tenant", r.GetTenant()},
		{"groups", strings.Join(r.GetGroups(), ", ")},
		{"accessor", r.GetAccessor()},
	} {
		if row[1] != "" {
			t.Add(row[0], row[1])
		}
	}
	if r.GetAccessor() != "" || r.GetExpires() != nil {
		t.Add("expires", expiryText(r.GetExpires()))
	}
	if len(r.GetRoles()) == 0 {
		t.Add("roles", "none: no binding names this caller")
	}
	label := "roles"
	for _, grant := range r.GetRoles() {
		t.Add(label, grantText(grant))
		label = ""
	}
}

func grantText(g *pb.RoleGrant) string {
	scope, binding := scopeText(g.GetTenant()), "binding"
	if namespaces := g.GetNamespaces(); len(namespaces) > 0 {
		scope += ", namespace " + strings.Join(namespaces, ", ")
	}
	if g.GetBuiltIn() {
		binding = "built-in binding"
	}
	return fmt.Sprintf("%s in %s (%s %s)", g.GetRole(), scope, binding, g.GetBinding())
}
