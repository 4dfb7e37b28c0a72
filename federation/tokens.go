package federation

import (
	"slices"

	"supercluster/federation/peering"
	"supercluster/federation/revocations"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

// CheckToken rejects a stored token whose revocation this region may have lost in a restore, or has yet to apply.
func (f *Federation) CheckToken(policy *rbac.Policy, t *rbac.Token) error {
	if t.GetShared() != nil && f.revokedByNewHome(policy, t) {
		return fault.New(fault.Unauthenticated, "the token is not valid in this region: it was revoked by the region that took it over")
	}
	return f.healer.CheckToken(policy, t)
}

// revokedByNewHome covers the time between the import of an authorized takeover and the write that follows it.
func (f *Federation) revokedByNewHome(policy *rbac.Policy, t *rbac.Token) bool {
	for peer, claim := range policy.PeerAdoptions() {
		if peer != claim.Home() || claim.Item.Tenant != t.GetTenantId() || claim.Origin() != t.GetShared().GetOrigin() {
			continue
		}
		if followed := policy.Adoption(claim.Item.Tenant, claim.Item.Name); followed != nil && followed.Home() == peer {
			continue
		}
		id, _ := peering.ParseID(peer)
		home := f.peers.Find(id)
		_, adopted := slices.BinarySearch(claim.GetAccessors(), t.Accessor)
		if adopted && home != nil && revocations.Lists(home.Doc.GetSetup(), t.StoredToken) &&
			f.TenantOperator(id, claim.GetPrincipal(), claim.Item.Tenant) {
			return true
		}
	}
	return false
}
