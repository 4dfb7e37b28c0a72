package authn

import (
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// memberBinding names the grant of a join in decisions. No stored binding can have this name.
const memberBinding = "federation:members"

// memberRoles returns what a member's callers may do in a shared tenant, by the role that the member
// claims for a call that it has authorized.
var memberRoles = sync.OnceValue(func() map[access.Role]access.Source {
	var placed []string
	for _, kind := range record.PlacedKinds() {
		placed = append(placed, kind.Name())
	}
	read := &pb.RoleRule{Verbs: []string{"get", "list"}, Kinds: placed}
	write := &pb.RoleRule{Verbs: []string{"put", "delete"}, Kinds: placed}
	instances := &pb.RoleRule{Verbs: read.GetVerbs(), Kinds: []string{"instance"}}
	role := func(name string, rules ...*pb.RoleRule) access.Source {
		return access.Source{Binding: memberBinding, Role: name, Rules: access.CompileRules(rules, "")}
	}
	return map[access.Role]access.Source{
		access.RoleOperator: role("member:write", read, instances, write),
		access.RoleReader:   role("member:read", read, instances),
		access.RoleProxy:    role("member:discover", &pb.RoleRule{Verbs: []string{"discover"}, Kinds: []string{"service"}}),
		// A member claims no role for a caller that may read a service but not the output of its checks.
		access.RoleAnonymous: role("member:service", &pb.RoleRule{Verbs: read.GetVerbs(), Kinds: []string{"service", "route"}}),
	}
})

// tenantPolicyRules allows writing the policies whose target is the tenant. That adds no trust, because a
// member can make itself their home.
var tenantPolicyRules = sync.OnceValue(func() *access.RuleSet {
	rule := &pb.RoleRule{Verbs: []string{"put", "delete"}}
	for _, kind := range record.PlacedKinds() {
		if registry.IsTrafficKind(kind) {
			rule.Kinds = append(rule.Kinds, kind.Name())
		}
	}
	return access.CompileRules([]*pb.RoleRule{rule}, "")
})

// memberGrant returns the role that a join gives a call. It has no rules if no namespace is shared.
func (p *PeerCallers) memberGrant(policy *rbac.Policy, f *federation.ForwardedCall) access.Source {
	tenant, exists := policy.TenantName(f.Tenant)
	if !exists || f.Tenant == rbac.RegionID || p.Shared == nil {
		return access.Source{}
	}
	namespaces := p.Shared(f.Origin, f.Tenant)
	if len(namespaces) == 0 { // a source without namespaces would cover the whole tenant
		return access.Source{}
	}
	grant := memberRoles()[min(peerRole(f), access.RoleOperator)]
	grant.Tenant, grant.Namespaces = tenant, namespaces
	return grant
}

// rightsWith is RightsOf with the result of memberGrant, within a ceiling unless that is nil.
func rightsWith(policy *rbac.Policy, who *access.Principal, grant access.Source, ceiling *access.RuleSet) *access.Rights {
	sources := policy.Sources(who.Identity)
	if grant.Rules != nil {
		sources = append(sources, grant)
	}
	if grant.Rules == memberRoles()[access.RoleOperator].Rules && slices.Contains(grant.Namespaces, registry.DefaultNamespace) {
		// The empty name matches the requests about the whole tenant, but none in a namespace that is not federated.
		grant.Namespaces, grant.Rules = []string{""}, tenantPolicyRules()
		sources = append(sources, grant)
	}
	sources = confine(sources, who.Tenant, who.Namespace)
	if ceiling != nil {
		for i := range sources {
			sources[i].Rules = sources[i].Rules.Within(ceiling)
		}
	}
	return access.NewRights(sources)
}
