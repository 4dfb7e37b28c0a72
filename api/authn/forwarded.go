package authn

import (
	"encoding/hex"
	"fmt"

	"supercluster/federation"
	"supercluster/internal/fault"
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

// ForwardedPrincipal returns the principal of a call from another region, named NAME@REGION. A nil
// mapper rejects all such calls.
func ForwardedPrincipal(f *federation.ForwardedCall, mapRole RoleMapper) (access.Principal, error) {
	if mapRole == nil {
		return access.Principal{}, fault.New(fault.Unsupported, "this region does not accept calls from other regions")
	}
	claimed, _ := access.RoleNamed(f.Role)
	if claimed == access.RoleAuthenticator { // ranks below a reader but can write instances, so it is valid only in its own region
		claimed = access.RoleAnonymous
	}
	return access.Principal{Name: f.Principal + "@" + f.OriginName, Role: mapRole(f, claimed)}, nil
}

// ForwardedHint describes the configuration that localRegion needs to admit a denied caller from
// another region.
func ForwardedHint(f *federation.ForwardedCall, localRegion string) string {
	region, why := f.OriginName, ""
	if f.RuleName != f.OriginName {
		region = hex.EncodeToString(f.Origin[:])
		why = "; the region is identified by its ID because its name is ambiguous or has changed since it joined"
	}
	return fmt.Sprintf("to allow this, an operator of region %q must add `operators: [%q]` to the configuration of each of its servers, "+
		"or %q for all callers from region %q; use `readers` for read-only access%s", localRegion, f.Principal+"@"+region, "*@"+region, f.OriginName, why)
}
