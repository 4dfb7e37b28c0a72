package access

import (
	"context"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
)

// Role is the role of a built-in binding: a certificate list, loopback, or `dev`.
type Role uint8

// The roles. The zero role may do nothing.
const (
	RoleAnonymous     Role = iota // nobody we know: health only, which asks for no decision
	RoleProxy                     // asks where services are and receives configuration over xDS
	RoleAuthenticator             // `supercluster auth`: follows consumers and registers itself
	RoleReader                    // reads everything
	RoleOperator                  // reads and writes everything
	RoleDev                       // everybody, in `dev` alone
)

var roleNames = [...]string{"anonymous", "proxy", "authenticator", "reader", "operator", "dev"}

// String names the role as the configuration does.
func (r Role) String() string {
	if int(r) < len(roleNames) {
		return roleNames[r]
	}
	return fmt.Sprintf("role-%d", uint8(r))
}

// RoleNamed finds a role by its name; a name that this version does not know is of no role.
func RoleNamed(name string) (Role, bool) {
	for r, n := range roleNames {
		if n == name {
			return Role(r), true
		}
	}
	return RoleAnonymous, false
}

// Principal is an authenticated caller. It has the permissions of both Role and Rights.
type Principal struct {
	Name string
	Role Role
	// Tenant and Namespace limit Role. They are empty if it applies everywhere.
	Tenant, Namespace string

	// Identity is set for callers that bindings can select.
	Identity *pb.Identity
	// Rights holds the permissions that bindings grant to Identity. It may be nil.
	Rights *Rights
	// Limit, if set, narrows Role and Rights.
	Limit *Limit
	// Credential describes the token of the caller, if it sent one.
	Credential Credential
}

// Credential is the public part of a token.
type Credential struct {
	Accessor string
	// Expires is in nanoseconds since 1970, or 0 if the token does not expire.
	Expires int64
	// Granted is set if the permissions of the token come from the policies of the Vault or Consul API.
	Granted bool
}

// Authenticated reports whether the caller presented a credential that this region accepts.
func (p *Principal) Authenticated() bool { return p.Role != RoleAnonymous || p.Identity != nil }

// RegionWide reports whether the caller may use a verb on all resources of a kind in all tenants.
func (p *Principal) RegionWide(verb Verb, kind Thing) bool {
	return p.Allows(Request{Verb: verb, Kind: kind, Match: MatchPrefix})
}

// Administers reports whether the caller has every permission in a tenant, or with AllTenants in
// the whole region.
func (p *Principal) Administers(tenant string) bool {
	if p.Limit != nil {
		return false
	}
	if (p.Role == RoleOperator || p.Role == RoleDev) && p.Tenant == "" {
		return true
	}
	return p.Rights != nil && (p.Rights.region.full || p.Rights.tenants[tenant] != nil && p.Rights.tenants[tenant].whole.full)
}

type contextKey struct{}

// PrincipalFrom finds the principal of a context; a context without one is anonymous.
func PrincipalFrom(ctx context.Context) Principal {
	if s, ok := ctx.Value(contextKey{}).(Stream); ok {
		return *s.Current()
	}
	return Principal{}
}
