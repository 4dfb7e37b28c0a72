package node

import (
	"supercluster/api/authn"
	"supercluster/federation"
	"supercluster/node/config"
	"supercluster/registry/access"
)

// forwardedRole returns the built-in bindings of callers from other regions. They get a role from the
// lists `operators` and `readers`. Until `rbac init`, a server without TLS also admits unlisted ones:
// as operators if only this machine can reach its federation port, and otherwise as readers.
func (e env) forwardedRole() authn.RoleMapper {
	listed, unlisted := authn.ForwardedAs(e.config.Operators, e.config.Readers), access.RoleReader
	switch {
	case e.dev:
		return authn.ForwardedUpTo(access.RoleDev)
	case e.tlsFiles != nil:
		return listed
	case config.Loopback(e.config.Listen.Federation):
		unlisted = access.RoleOperator
	}
	return func(f *federation.ForwardedCall, claimed access.Role) access.Role {
		if e.live != nil && e.policy().Initialized() {
			return listed(f, claimed)
		}
		return max(listed(f, claimed), min(claimed, unlisted))
	}
}

// mayAdopt reports whether this region follows the adoptions that a caller of another region orders.
// That region has already required a region-wide permission for them. The grant of a join allows them
// in a shared tenant. Otherwise, the region-wide bindings and lists decide.
func (e env) mayAdopt(peers *federation.Federation, c *federation.ForwardedCall) bool {
	if peers.SharedWith(c.Origin, c.Tenant) {
		return true
	}
	who := access.Principal{Role: e.forwardedRole()(c, access.RoleOperator), Rights: e.policy().Rights(authn.PeerIdentity(c))}
	return who.RegionWide(access.VerbPut, access.KindPlacement)
}
