package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// references lists the commands whose server call succeeds for names that refer to nothing, each
// with the flag that names a resource. Such a name may be meant, so it gets a warning.
var references = []struct{ command, flag, kind string }{
	{"waf events", "policy", "waf"},
	{"proxy bootstrap", "gateway", "gateway"},
}

// finish runs after every command that succeeded.
func (a *App) finish(cmd *cobra.Command, _ []string) error {
	for _, r := range references {
		if !inGroup(cmd, r.command) {
			continue
		}
		name := cmd.Flag(r.flag).Value.String()
		err := a.Call(cmd, func(ctx context.Context, c *Client) error {
			if name == "" {
				return c.CheckScope(ctx, cmp.Or(c.Tenant, "default"))
			}
			if !c.May(ctx, access.VerbGet, r.kind, c.Tenant, c.Namespace, name) {
				return nil
			}
			_, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
				Kind: r.kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name,
				Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL},
			})
			return err
		})
		if e, ok := fault.As(err); ok && e.Kind == fault.NotFound {
			a.Remark("warning: %s", e.Message)
		}
	}
	return a.OutputError()
}

// CheckScope fails if a tenant, or the namespace of the command in that tenant, does not exist.
func (c *Client) CheckScope(ctx context.Context, tenant string) error {
	if cmp.Or(tenant, "default") == "default" && cmp.Or(c.Namespace, "default") == "default" {
		return nil
	}
	return c.CheckNamespace(ctx, tenant, c.Namespace)
}

// CheckNamespace fails if a namespace is known not to exist. If tenant is empty, it searches all
// tenants.
func (c *Client) CheckNamespace(ctx context.Context, tenant, namespace string) error {
	tenants := []*pb.Tenant{{Name: tenant}}
	if tenant == "" {
		r, err := c.Tenants.ListTenants(ctx, &pb.ListTenantsRequest{PageSize: PageSize})
		if tenants = r.GetTenants(); err != nil || r.GetNextPageToken() != "" {
			return nil
		}
	}
	var missing error
	for _, t := range tenants {
		if !c.May(ctx, access.VerbList, "route", t.GetName(), namespace, "") {
			return nil
		}
		_, missing = c.Registry.ListRoutes(ctx, &pb.ListRoutesRequest{Tenant: t.GetName(), Namespace: namespace, PageSize: 1})
		if !fault.Is(missing, fault.NotFound) {
			return nil
		}
	}
	if len(tenants) > 1 {
		return fault.New(fault.NotFound, "no tenant has a namespace %q", namespace)
	}
	return missing
}

// knownTopic rejects `help` for a command that does not exist.
func knownTopic(cmd *cobra.Command, topic []string) error {
	found, rest, err := cmd.Root().Find(topic)
	if err != nil || !found.HasSubCommands() {
		return err
	}
	return UnknownCommand(found, rest)
}

// May reports whether the caller has a permission in a tenant and a namespace. A command asks before
// an optional call, so that it causes no denial in the audit log. The answer is true without a
// token, or if the server cannot tell: the call itself then decides.
func (c *Client) May(ctx context.Context, verb access.Verb, kind, tenant, namespace, name string) bool {
	if !c.HasToken {
		return true
	}
	r, err := c.RBAC.CheckAccess(ctx, &pb.CheckAccessRequest{Tenant: tenant, Namespace: namespace, Verb: string(verb), Kind: kind, Name: name})
	return err != nil || r.GetAllowed()
}
