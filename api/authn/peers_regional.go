package authn

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// regionalRules is what a join allows a member's operators in this region's own data.
var regionalRules = sync.OnceValue(func() *access.RuleSet {
	return access.CompileRules([]*pb.RoleRule{{
		Verbs: []string{"get", "list", "put", "delete", "heartbeat"}, Kinds: []string{"kv", "lease", "instance"},
	}}, "")
})

// Regional returns the caller of a forwarded call about the keys, sessions or registrations in one
// namespace of this region, under this node's current policy.
//
// The tenant link must accept shared access, and its ceiling limits every caller. A binding alone is no
// consent, because it may date from a release in which other regions could not reach keys.
//
// The lists `operators` and `readers` and the defaults of a server without TLS do not apply, because
// they name neither a tenant nor a kind. In dev, a caller needs no binding.
func (p *PeerCallers) Regional(f *federation.ForwardedCall, dev bool) (access.Principal, error) {
	if err := p.check(f); err != nil {
		return access.Principal{}, err
	}
	if f.Scope.GetNamespace() == "" {
		return access.Principal{}, fault.New(fault.Invalid, "the call from region %q names no namespace", f.OriginName)
	}
	policy := p.Policy()
	tenant, exists := policy.TenantName(f.Tenant)
	if !exists || f.Tenant == rbac.RegionID {
		return access.Principal{}, fault.New(fault.NotFound, "the tenant requested by region %q no longer exists", f.OriginName)
	}
	ceiling := policy.Ceiling(f.Tenant, hex.EncodeToString(f.Origin[:]))
	if ceiling == nil {
		return access.Principal{}, fault.New(fault.Denied, "region %q does not accept access from region %q to its keys, sessions and registrations", p.Region, f.OriginName).
			WithHint("an administrator of region %q can allow it with `supercluster tenant link TENANT --region %s --as %s --accept-access`", p.Region, f.OriginName, tenant)
	}
	if who, restricted, err := p.restrictedBy(policy, f); restricted {
		return who, err
	}
	id := PeerIdentity(f)
	who := access.Principal{Name: id.GetName(), Identity: id, Tenant: tenant, Namespace: f.Scope.GetNamespace()}
	grant := p.regionalGrant(policy, f)
	if dev {
		grant = access.Source{Tenant: tenant, Binding: memberBinding, Role: "admin", Rules: access.BuiltInRules("admin")}
	}
	who.Rights = p.rightsOf(policy, f, &who, grant, ceiling)
	return who, nil
}

// regionalGrant returns the role that a join gives a member's operator. Within the ceiling of the link
// it adds no trust, because the member could share a token with the same permissions.
func (p *PeerCallers) regionalGrant(policy *rbac.Policy, f *federation.ForwardedCall) access.Source {
	grant := p.memberGrant(policy, f)
	if grant.Rules == nil || peerRole(f) < access.RoleOperator {
		return access.Source{}
	}
	grant.Role, grant.Rules = "member:regional", regionalRules()
	return grant
}

// RegionalHint describes the binding with a role that would admit the caller from Regional.
func (p *PeerCallers) RegionalHint(f *federation.ForwardedCall, role string) string {
	if p.Policy().Restricts(f.Tenant, f.Scope.GetToken()) {
		return p.restrictedHint(f)
	}
	region, namespace := f.OriginName, f.Scope.GetNamespace()
	if f.RuleName != f.OriginName {
		region = hex.EncodeToString(f.Origin[:])
	}
	tenant, _ := p.Policy().TenantName(f.Tenant)
	name := sha256.Sum256(fmt.Appendf(nil, "%x %q %s %q", f.Origin, f.Principal, role, namespace))
	return fmt.Sprintf("if the ceiling of the tenant link allows this, an administrator of region %q can apply this binding, or one with a narrower role: "+
		"`{kind: binding, tenant: %q, name: peer-%x, roles: [%s], namespaces: [%q], subjects: [{region: {name: %q, caller: %q}}]}`",
		p.Region, tenant, name[:4], role, namespace, region, f.Principal)
}
