package federation

import "supercluster/registry/rbac"

// CheckToken rejects a token from before a restore until a peer has returned this region's revocations.
func (f *Federation) CheckToken(policy *rbac.Policy, t *rbac.Token) error {
	return f.healer.CheckToken(policy, t)
}
