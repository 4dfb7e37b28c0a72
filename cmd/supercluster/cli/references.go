package cli

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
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
		err := a.call(cmd, func(ctx context.Context, c *Client) error {
			if name == "" {
				return c.checkPlace(ctx, first(c.tenant, "default"))
			}
			_, err := c.resources.GetResource(ctx, &pb.GetResourceRequest{
				Kind: r.kind, Tenant: c.tenant, Namespace: c.namespace, Name: name,
				Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL},
			})
			return err
		})
		if e, ok := fault.As(err); ok && e.Kind == fault.NotFound {
			a.remark("warning: %s", e.Message)
		}
	}
	return a.OutputError()
}

// checkPlace fails if a tenant, or the namespace of the flags in it, does not exist.
func (c *Client) checkPlace(ctx context.Context, tenant string) error {
	if first(tenant, "default") == "default" && first(c.namespace, "default") == "default" {
		return nil
	}
	return c.findNamespace(ctx, tenant, c.namespace)
}

// findNamespace fails if a namespace is known not to exist; without a tenant, in any tenant.
func (c *Client) findNamespace(ctx context.Context, tenant, namespace string) error {
	tenants := []*pb.Tenant{{Name: tenant}}
	if tenant == "" {
		r, err := c.tenants.ListTenants(ctx, &pb.ListTenantsRequest{PageSize: pageSize})
		if tenants = r.GetTenants(); err != nil || r.GetNextPageToken() != "" {
			return nil
		}
	}
	var missing error
	for _, t := range tenants {
		_, missing = c.registry.ListRoutes(ctx, &pb.ListRoutesRequest{Tenant: t.GetName(), Namespace: namespace, PageSize: 1})
		if !fault.Is(missing, fault.NotFound) {
			return nil
		}
	}
	if len(tenants) > 1 {
		return fault.New(fault.NotFound, "no tenant has a namespace %q", namespace)
	}
	return missing
}

// warnOfSelector warns of the namespaces of a selector that this region does not have.
func (a *App) warnOfSelector(ctx context.Context, c *Client, terms []*pb.Term) {
	seen := map[string]bool{"": true}
	for _, t := range terms {
		if name := t.GetNamespace(); !seen[name] && c.findNamespace(ctx, "", name) != nil {
			a.remark("warning: --select: this region has no namespace %q", name)
		}
		seen[t.GetNamespace()] = true
	}
}

// checkExplained reports an instance or tag that an explanation has no endpoint for.
func (a *App) checkExplained(q *pb.ExplainRequest, r *pb.ExplainResponse) error {
	if q.GetInstance() != "" && len(r.GetEndpoints()) == 0 {
		return fault.New(fault.NotFound, "service %q has no endpoint %q", q.GetService(), q.GetInstance()).
			WithHint("list its instances: supercluster service get %s", q.GetService())
	}
	if q.GetTag() != "" && len(r.GetTiers()) == 0 {
		a.remark("warning: no instance of %s that can receive traffic has the tag %q", q.GetService(), q.GetTag())
	}
	return nil
}

// checkFilePlace rejects a --tenant or --namespace that a file contradicts.
func checkFilePlace(cmd *cobra.Command, tenant, namespace string) error {
	if err := agrees(cmd, "tenant", tenant); err != nil {
		return err
	}
	return agrees(cmd, "namespace", namespace)
}

// agrees fails if a flag was given and a file has another value for it.
func agrees(cmd *cobra.Command, name, inFile string) error {
	if f := cmd.Flag(name); f.Changed && inFile != "" && f.Value.String() != inFile {
		return fault.Field("--"+name, "is %q, but the file specifies %q", f.Value.String(), inFile).WithHint("omit one of the flags")
	}
	return nil
}

// knownTopic rejects `help` for a command that does not exist.
func knownTopic(cmd *cobra.Command, topic []string) error {
	found, rest, err := cmd.Root().Find(topic)
	if err != nil || !found.HasSubCommands() {
		return err
	}
	return unknownCommand(found, rest)
}
