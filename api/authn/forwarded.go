package authn

import (
	"encoding/hex"

	"supercluster/federation"
	"supercluster/registry/access"
)

// RoleMapper returns the role in this region of a caller from another region. claimed is the role
// that the caller has in its own region.
type RoleMapper = func(f *federation.ForwardedCall, claimed access.Role) access.Role

// ForwardedAs returns the mapper of a region that lists callers from other regions. A caller listed
// as NAME@REGION or *@REGION gets the role of its list, but never more than it has in its own region.
// REGION is the ID of the region or the name that it joined with, so a region cannot gain access by
// renaming itself.
func ForwardedAs(operators, readers []string) RoleMapper {
	listed := map[string]access.Role{}
	for _, n := range readers {
		listed[n] = access.RoleReader
	}
	for _, n := range operators {
		listed[n] = access.RoleOperator
	}
	return func(f *federation.ForwardedCall, claimed access.Role) access.Role {
		id := hex.EncodeToString(f.Origin[:])
		role := max(listed[f.Principal+"@"+id], listed["*@"+id])
		if f.RuleName != "" {
			role = max(role, listed[f.Principal+"@"+f.RuleName], listed["*@"+f.RuleName])
		}
		return min(role, claimed)
	}
}

// ForwardedUpTo returns the mapper of a region without such lists. A caller keeps the role from its
// own region, up to a maximum.
func ForwardedUpTo(most access.Role) RoleMapper {
	return func(_ *federation.ForwardedCall, claimed access.Role) access.Role { return min(claimed, most) }
}
