package resource

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// spaceOf is the namespace that a document needs; false: none.
func spaceOf(message proto.Message) (registry.NamespaceKey, bool) {
	switch m := message.(type) {
	case *pb.Tenant:
		return registry.NamespaceKey{}, false
	case *pb.Namespace:
		return registry.NamespaceOf(m.GetTenant(), ""), true
	case interface {
		GetTenant() string
		GetNamespace() string
	}:
		return registry.NamespaceOf(m.GetTenant(), m.GetNamespace()), true
	}
	return registry.NamespaceKey{}, false
}

// checkPlaces refuses documents for tenants and namespaces that neither the documents nor the server have.
func checkPlaces(ctx context.Context, a *cli.App, c *cli.Client, all []applied) error {
	missing := map[registry.NamespaceKey]string{} // why, by namespace; empty: it is there
	for _, x := range all {
		switch m := x.Message.(type) {
		case *pb.Tenant:
			missing[registry.NamespaceOf(m.GetName(), "")] = ""
		case *pb.Namespace:
			missing[registry.NamespaceOf(m.GetTenant(), m.GetName())] = ""
		}
	}
	var problems []string
	for _, x := range all {
		k, needed := spaceOf(x.Message)
		if !needed {
			continue
		}
		why, known := missing[k]
		if !known {
			var err error
			if why, err = missingNamespace(ctx, a, c, k); err != nil {
				return stopped(err, 0, len(all), x)
			}
			missing[k] = why
		}
		if why != "" {
			problems = append(problems, fmt.Sprintf("%s:%d: %s %s: %s", x.File, x.Line, x.Kind.Name(), x.Name, why))
		}
	}
	if len(problems) > 0 {
		return fault.List(fault.NotFound, problems)
	}
	return nil
}

// missingNamespace returns the reason why a namespace does not exist, or the empty string. A
// caller without read permission gets the error from the write.
func missingNamespace(ctx context.Context, a *cli.App, c *cli.Client, k registry.NamespaceKey) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	if !c.May(ctx, access.VerbList, "route", k.Tenant, k.Namespace, "") {
		return "", nil
	}
	_, err := c.Registry.ListRoutes(ctx, &pb.ListRoutesRequest{
		Read:   &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
		Tenant: k.Tenant, Namespace: k.Namespace, PageSize: 1,
	})
	if e, ok := fault.As(err); ok && e.Kind == fault.NotFound {
		return strings.TrimPrefix(e.Text(), e.Field+": "), nil
	}
	if fault.Is(err, fault.Denied) {
		return "", nil
	}
	return "", err
}
