package node

import (
	"supercluster/audit"
	"supercluster/federation"
	"supercluster/federation/retirement"
	"supercluster/registry/rbac"
)

// newRetirement creates what moves the data of this region when it retires. It sets later.mover if the region federates.
func newRetirement(e env, peers *federation.Federation, keys encryption, log *audit.Log, api *pendingAPI, later *late) feature {
	if peers == nil {
		return feature{}
	}
	later.mover = retirement.New(retirement.Config{
		Region: e.region, Federation: peers, Ring: keys.ring, Data: keys.data(e), Log: e.log("federation"), Audit: log,
		ExceedsParent: func(accessor string) bool { return api.server.ExceedsParent(accessor) },
	})
	return task("retirement", api.after(later.mover.Run))
}

// checkToken rejects a stored token whose revocation this region may have missed. The region must federate.
func (l *late) checkToken(policy *rbac.Policy, t *rbac.Token) error {
	if err := l.federation.CheckToken(policy, t); err != nil {
		return err
	}
	return l.mover.CheckToken(policy, t)
}
