package resource

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// checkScopeFlags rejects a --tenant or --namespace that does not limit what the documents write. With a set, these
// flags identify the set, whose members can be anywhere.
func checkScopeFlags(cmd *cobra.Command, all []docfile.Entry, inSet bool) error {
	tenant, namespace := cmd.Flag("tenant").Value.String(), cmd.Flag("namespace").Value.String()
	var problems []string
	used := inSet
	for _, x := range all {
		in := scopeOfMessage(x.Message)
		b, isBinding := x.Message.(*pb.Binding)
		switch {
		case isBinding && namespace != "" && len(b.GetNamespaces()) == 0:
			problems = append(problems, x.Problem(fmt.Sprintf(
				"the binding covers the whole tenant, not only --namespace %s: add `namespaces: [%[1]s]`, or omit the flag", namespace)))
		case inSet:
		case tenant != "" && tenant != access.AllTenants && in.Tenant != tenant:
			problems = append(problems, x.Problem(outside("tenant", tenant)))
		case namespace != "" && in.Namespace != "" && in.Namespace != namespace,
			namespace != "" && slices.ContainsFunc(b.GetNamespaces(), func(name string) bool { return name != namespace }):
			problems = append(problems, x.Problem(outside("namespace", namespace)))
		}
		used = used || in.Namespace != "" || isBinding
	}
	if len(problems) > 0 {
		return fault.List(fault.Invalid, problems)
	}
	if !used {
		return cli.RejectFlags(cmd, "has no effect, because no document belongs to a namespace", "namespace")
	}
	return nil
}

func outside(flag, value string) string {
	return fmt.Sprintf("the document is not limited to --%s %s: change the document, or omit the flag", flag, value)
}

// scopeOfMessage returns the tenant and the namespace that a document is in or defines. Either is empty if it has none.
func scopeOfMessage(message proto.Message) registry.NamespaceKey {
	switch m := message.(type) {
	case *pb.Tenant:
		return registry.NamespaceKey{Tenant: m.GetName()}
	case *pb.Namespace:
		return registry.NamespaceOf(m.GetTenant(), m.GetName())
	case interface{ GetTenant() string }:
		if in, ok := spaceOf(message); ok {
			return in
		}
		return registry.NamespaceKey{Tenant: cmp.Or(m.GetTenant(), registry.DefaultTenant)}
	}
	return registry.NamespaceKey{}
}
