package cli

import (
	"cmp"
	"context"
	"regexp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// OnlyScope returns the tenant and the namespace to which all roles are limited. If tenant is set,
// the roles of other tenants are ignored. A result is empty if there is more than one.
func OnlyScope(roles []*pb.RoleGrant, tenant string) (_, namespace string) {
	var tenants, namespaces []string
	for _, r := range roles {
		if r.GetTenant() == "*" {
			return "", ""
		}
		if tenant != "" && r.GetTenant() != tenant {
			continue
		}
		tenants, namespaces = append(tenants, r.GetTenant()), append(namespaces, r.GetNamespaces()...)
		if len(r.GetNamespaces()) == 0 {
			namespaces = append(namespaces, "")
		}
	}
	if tenants = slices.Compact(tenants); len(tenants) != 1 {
		return "", ""
	}
	if namespaces = slices.Compact(namespaces); len(namespaces) != 1 {
		return tenants[0], ""
	}
	return tenants[0], namespaces[0]
}

// tokenName matches the name of a token, and captures its tenant.
var tokenName = regexp.MustCompile(`^(?:([a-z0-9-]+)/token:)?`)

// withScopeHint explains a denial in the default tenant or namespace, if the command does not specify
// it and the credential belongs elsewhere.
func (c *Client) withScopeHint(err error) error {
	e, ok := fault.As(err)
	if !ok || e.Reason != fault.MissingPermission {
		return err
	}
	caller := tokenName.FindStringSubmatch(e.Details["caller"])
	noTenant := c.Tenant == "" && e.Details["tenant"] == "default"
	noNamespace := c.Namespace == "" && e.Details["namespace"] == "default"
	if !noTenant && !noNamespace {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), ConnectTimeout)
	defer cancel()
	self, _ := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{}) // without a response, the hint has only the tenant
	tenant, namespace := OnlyScope(self.GetRoles(), cmp.Or(c.Tenant, caller[1]))
	tenant = cmp.Or(caller[1], tenant)
	noTenant = noTenant && tenant != "" && tenant != "default"
	noNamespace = noNamespace && namespace != "" && namespace != "default"
	what := "credential"
	if caller[1] != "" {
		what = "token"
	}
	switch {
	case noTenant && noNamespace:
		return e.WithHint("the %s belongs to tenant %s and namespace %s: specify -t %[2]s -n %[3]s, or set SUPERCLUSTER_TENANT and SUPERCLUSTER_NAMESPACE",
			what, tenant, namespace)
	case noTenant:
		return e.WithHint("the %s belongs to tenant %s: specify -t %[2]s, or set SUPERCLUSTER_TENANT", what, tenant)
	case noNamespace:
		return e.WithHint("the %s is limited to namespace %s: specify -n %[2]s, or set SUPERCLUSTER_NAMESPACE", what, namespace)
	}
	return err
}
