package cli

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"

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

// deniedCaller matches a denial, and captures the tenant of the caller if it is a token.
var deniedCaller = regexp.MustCompile(`^permission denied for "(?:([a-z0-9-]+)/token:)?`)

// withScopeHint explains a denial in the default tenant or namespace, if the command does not specify
// it and the credential belongs elsewhere.
func (c *Client) withScopeHint(err error) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Denied {
		return err
	}
	caller := deniedCaller.FindStringSubmatch(e.Message)
	noTenant := c.Tenant == "" && strings.Contains(e.Message, `tenant "default"`)
	noNamespace := c.Namespace == "" && strings.Contains(e.Message, `namespace "default"`)
	if caller == nil || !noTenant && !noNamespace {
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
