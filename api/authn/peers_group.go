package authn

import (
	"context"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// reachRules are the permissions that a record requires because it refers to other namespaces, which the group may not know.
// The caller's region has checked them. They add no trust, because a member can make itself the home of such a record.
var reachRules = sync.OnceValue(func() *access.RuleSet {
	return access.CompileRules([]*pb.RoleRule{
		{Verbs: []string{"discover"}, Kinds: []string{"service", "consumer"}},
		{Verbs: []string{"put"}, Kinds: []string{"certificate"}}, // to serve its key; certificates are never forwarded
	}, "")
})

// groupCaller is Principal in a group. The caller's region has authenticated and authorized the call, so a shared token is not
// checked again. It waits for the group's majority only if the region seems to be no member.
func (p *PeerCallers) groupCaller(ctx context.Context, f *federation.ForwardedCall) (access.Principal, error) {
	grant := p.memberGrant(p.Policy(), f)
	if grant.Rules == nil {
		if err := p.CatchUp(ctx); err != nil {
			return access.Principal{}, err
		}
		grant = p.memberGrant(p.Policy(), f)
	}
	if grant.Rules == nil {
		return access.Principal{}, fault.New(fault.Denied, "region %q does not share the tenant with the group", f.OriginName).
			WithHint("have it join the tenant with `supercluster federation invite` and `supercluster federation join`")
	}
	who := access.Principal{Name: f.Principal + "@" + f.OriginName, Identity: PeerIdentity(f)}
	if f.Scope != nil {
		who.Tenant, who.Namespace = grant.Tenant, f.Scope.GetNamespace()
	}
	grant.Namespaces = nil // the store accepts writes only where the group is the home
	sources := []access.Source{grant}
	if peerRole(f) >= access.RoleOperator {
		grant.Rules = reachRules()
		sources = append(sources, grant)
	}
	who.Rights = access.NewRights(confine(sources, who.Tenant, who.Namespace))
	return who, nil
}
