package authn

import (
	"context"
	"fmt"
	"time"

	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// restrictedCaller returns the caller of a call with a shared token that this region restricts, and
// false for any other call. The caller has at most the token's own permissions: nothing that this
// region grants to the callers of the forwarding region may be added to them.
func (p *PeerCallers) restrictedCaller(ctx context.Context, f *federation.ForwardedCall) (access.Principal, bool, error) {
	token := f.Scope.GetToken()
	if token == nil {
		return access.Principal{}, false, nil
	}
	if err := p.CatchUp(ctx); err != nil { // another node may just have revoked it
		return access.Principal{}, false, err
	}
	return p.restrictedBy(p.Policy(), f)
}

// restrictedBy is restrictedCaller under a given policy.
func (p *PeerCallers) restrictedBy(policy *rbac.Policy, f *federation.ForwardedCall) (access.Principal, bool, error) {
	token := f.Scope.GetToken()
	if !policy.Restricts(f.Tenant, token) {
		return access.Principal{}, false, nil
	}
	id := PeerIdentity(f)
	id.Subjects = nil
	tenant, exists := policy.TenantName(f.Tenant)
	if t, ok := policy.TokenOf(id, token.GetAccessor()); !exists || !ok || t.GetTenantId() != f.Tenant || t.Expired(time.Now()) {
		return access.Principal{}, true, fault.Deny(id.GetName(), "the token is not valid in region %q", p.Region).
			WithHint("use a token that names that region, and that it accepts and has not revoked")
	}
	who := access.Principal{Name: id.GetName(), Identity: id, Tenant: tenant, Namespace: f.Scope.GetNamespace()}
	who.Rights = RightsOf(policy, &who)
	return who, true, nil
}

func (p *PeerCallers) restrictedHint(f *federation.ForwardedCall) string {
	return fmt.Sprintf("the token's bindings and roles must name region %q, and its tenant links to the token's origin and to region %q must allow this; "+
		"run `supercluster rbac shared` there", p.Region, f.OriginName)
}
