package security

import (
	"cmp"
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// serviceBinding returns the binding that lets a token run as some services in the namespace of the
// command. It is nil if there are no services.
func serviceBinding(c *cli.Client, token string, services []string) (*pb.Binding, error) {
	switch {
	case len(services) == 0:
		return nil, nil
	case c.Tenant == access.AllTenants:
		return nil, fault.Field("--service", "is not valid for a region-wide token").WithHint("select the tenant of the service with -t")
	}
	in := registry.NamespaceOf(c.Tenant, c.Namespace)
	b := &pb.Binding{
		Tenant: in.Tenant, Name: token, Namespaces: []string{in.Namespace}, Services: slices.Compact(slices.Sorted(slices.Values(services))),
		Subjects: rbac.TokenIdentity(in.Tenant, token).GetSubjects(),
	}
	return b, cmp.Or(rbac.CheckTokenName("name", token), valid.Labels("--service", services), rbac.CheckBinding(b))
}

// bindServices writes the binding of a new token, unless the token already has its grants, and adds
// them to the token. If that fails, it revokes the token. The binding comes second because it would
// otherwise apply to an existing token of the same name.
func bindServices(ctx context.Context, c *cli.Client, token *pb.Token, b *pb.Binding) error {
	var grants []*pb.RoleGrant
	for _, role := range rbac.RoleNames(b) {
		// An existing binding may not be shared.
		if len(b.GetRegions()) > 0 || !slices.ContainsFunc(token.GetRoles(), func(g *pb.RoleGrant) bool {
			return g.GetRole() == role && (len(g.GetNamespaces()) == 0 || slices.Contains(g.GetNamespaces(), b.GetNamespaces()[0]))
		}) {
			grants = append(grants, &pb.RoleGrant{Role: role, Binding: b.GetName(), Tenant: b.GetTenant(), Namespaces: b.GetNamespaces()})
		}
	}
	if len(grants) == 0 {
		return nil
	}
	req := &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Binding{Binding: b}}, CreateOnly: true}
	var err error
	if req.Options, err = c.PartOptions(ctx, "", b); err == nil {
		_, err = c.Resources.PutResource(ctx, req)
	}
	if err == nil {
		token.Roles = append(token.Roles, grants...)
		return nil
	}
	failure := fault.Wrap(fault.KindOf(err), err, "cannot create binding %q for the token: %s", b.GetName(), messageOf(err))
	switch {
	case discard(ctx, c, token) != nil:
		return failure.WithHint("the token was created, but not printed: run `supercluster token revoke %s`", token.GetName())
	case fault.Is(err, fault.Exists):
		return failure.WithHint("choose another name, or add the service to that binding and omit --service; no token was created")
	}
	return failure.WithHint("no token was created")
}

func messageOf(err error) string {
	if e, ok := fault.As(err); ok {
		return e.Message
	}
	return err.Error()
}

func discard(ctx context.Context, c *cli.Client, token *pb.Token) (err error) {
	req := &pb.RevokeTokenRequest{Tenant: token.GetTenant(), Name: token.GetAccessor()}
	if req.Options, err = c.PartOptions(ctx, "", req); err == nil {
		_, err = c.RBAC.RevokeToken(ctx, req)
	}
	return err
}
