package authn

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// Relay describes a caller to another node of the region.
func Relay(who *access.Principal) *pb.ForwardedCall {
	m := &pb.ForwardedCall{Principal: who.Name, Role: who.Role.String(), Identity: who.Identity, Accessor: who.Credential.Accessor}
	if who.Tenant != "" || who.Namespace != "" {
		m.Scope = &pb.ForwardedScope{Role: m.GetRole(), Tenant: who.Tenant, Namespace: who.Namespace}
	}
	return m
}

// Relayed is the inverse of Relay, but leaves Rights empty. It returns false for an unknown role.
func Relayed(m *pb.ForwardedCall) (who access.Principal, known bool) {
	who = access.Principal{
		Name: m.GetPrincipal(), Tenant: m.GetScope().GetTenant(), Namespace: m.GetScope().GetNamespace(),
		Identity: m.GetIdentity(), Credential: access.Credential{Accessor: m.GetAccessor()},
	}
	who.Role, known = claimedRole(m.GetRole(), m.GetScope())
	return who, known
}

// claimedRole returns the built-in role that the sender of a call claims for it.
func claimedRole(role string, scope *pb.ForwardedScope) (access.Role, bool) {
	if scope != nil {
		role = scope.GetRole()
	}
	return access.RoleNamed(role)
}
