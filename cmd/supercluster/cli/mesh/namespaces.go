package mesh

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// eachNamespace calls visit with the client of the command or, if all is set, with a client for each
// namespace of the tenant. It skips the namespaces in which the caller may not list the kinds, and fails
// if that leaves none.
func eachNamespace(ctx context.Context, c *cli.Client, all bool, kinds []string, visit func(*cli.Client) error) error {
	if !all {
		return visit(c)
	}
	request := &pb.ListNamespacesRequest{Tenant: cmp.Or(c.Tenant, "default"), PageSize: cli.PageSize}
	if level := c.Read.GetConsistency(); level == pb.Consistency_CONSISTENCY_LOCAL || level == pb.Consistency_CONSISTENCY_LINEARIZABLE {
		request.Read = c.Read // the other levels concern the home of one namespace
	}
	namespaces, _, err := cli.ListAll(ctx, c.Tenants.ListNamespaces, request, (*pb.ListNamespacesResponse).GetNamespaces)
	if err != nil {
		return err
	}
	visited := false
	for i, n := range namespaces {
		in, lastChance := *c, !visited && i == len(namespaces)-1
		if in.Namespace = n.GetName(); !lastChance && !mayList(ctx, &in, kinds) {
			continue
		}
		switch err := visit(&in); {
		case err == nil:
			visited = true
		case fault.Is(err, fault.NotFound): // deleted in the meantime
		case lastChance || !fault.Is(err, fault.Denied):
			return err
		}
	}
	return nil
}

func mayList(ctx context.Context, c *cli.Client, kinds []string) bool {
	for _, kind := range kinds {
		if !c.May(ctx, access.VerbList, kind, c.Tenant, c.Namespace, "") {
			return false
		}
	}
	return true
}

// scopeText names the namespace of a command, or its tenant if all is set.
func scopeText(c *cli.Client, all bool) string {
	if all {
		return "tenant " + cmp.Or(c.Tenant, "default")
	}
	return "namespace " + cmp.Or(c.Namespace, "default")
}

// warnUnknownService explains an empty result for a service that is not registered. It prints nothing
// if the caller cannot tell.
func warnUnknownService(ctx context.Context, a *cli.App, c *cli.Client, all bool, service string) {
	if service == "" {
		return
	}
	unknown := true
	err := eachNamespace(ctx, c, all, nil, func(c *cli.Client) error {
		if unknown = unknown && c.May(ctx, access.VerbGet, "service", c.Tenant, c.Namespace, service); unknown {
			_, err := c.Registry.GetService(ctx, &pb.GetServiceRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: service, PageSize: 1})
			unknown = fault.Is(err, fault.NotFound)
		}
		return nil
	})
	if err == nil && unknown {
		a.Remark("warning: no service %q is registered in %s", service, scopeText(c, all))
	}
}
