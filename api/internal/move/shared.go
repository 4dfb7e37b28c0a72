package move

import (
	"fmt"
	"strings"
	"time"

	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// maxNames limits the names in one warning.
const maxNames = 100

// lostAccess returns warnings about the shared access that ends with a retirement. They name the
// records that the caller may list, and count the others.
func lostAccess(policy *rbac.Policy, caller *access.Principal, to string) (warnings []string) {
	items := policy.SharedItems(time.Now())
	for _, kind := range []record.Kind{record.KindToken, record.KindRole, record.KindBinding} {
		var names []string
		unnamed := 0
		for _, item := range items {
			switch tenant, exists := policy.TenantName(item.Tenant); {
			case !exists || item.Key().Kind != kind:
			case len(names) < maxNames && caller.Allows(access.Request{Verb: access.VerbList, Kind: kind, Tenant: tenant, Name: item.Name}):
				names = append(names, tenant+"/"+item.Name)
			default:
				unnamed++
			}
		}
		if unnamed > 0 {
			names = append(names, fmt.Sprintf("%d not shown", unnamed))
		}
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("shared %ss that stop working in all other regions: %s", kind.Name(), strings.Join(names, ", ")))
		}
	}
	if len(warnings) > 0 {
		warnings = append(warnings, fmt.Sprintf("replace them first: in region %s, apply the roles and bindings and run "+
			"`supercluster token create NAME --regions REGIONS`, then give the clients the new tokens", to))
	}
	return warnings
}
