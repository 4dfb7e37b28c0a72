package node

import (
	"context"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/federation"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/config"
	"supercluster/registry/access"
)

// homes is what the API asks of the exchange with other regions; nil without one.
func (p *process) homes() core.Homes {
	if p.federation == nil {
		return nil
	}
	return p.federation.Homes()
}

// answerForward runs a call that was made in another region.
func (p *process) answerForward(ctx context.Context, c *federation.ForwardedCall) ([]byte, error) {
	if !lifecycle.Await(ctx, p.assembled) {
		return nil, ctx.Err()
	}
	return p.api.Forwarded(ctx, c)
}

// forwardedRole returns the built-in bindings of callers from other regions. They get a role from the
// lists `operators` and `readers`. Until `rbac init`, a server without TLS also admits unlisted ones:
// as operators if only this machine can reach its federation port, and otherwise as readers.
func (p *process) forwardedRole() authn.RoleMapper {
	listed, unlisted := authn.ForwardedAs(p.config.Operators, p.config.Readers), access.RoleReader
	switch {
	case p.dev:
		return authn.ForwardedUpTo(access.RoleDev)
	case p.tlsFiles != nil:
		return listed
	case config.Loopback(p.config.Listen.Federation):
		unlisted = access.RoleOperator
	}
	return func(f *federation.ForwardedCall, claimed access.Role) access.Role {
		if p.live != nil && p.live.View().Policy().Initialized() {
			return listed(f, claimed)
		}
		return max(listed(f, claimed), min(claimed, unlisted))
	}
}

// mayAdopt reports whether this region follows the adoptions that a caller of another region orders.
// That region has already required a region-wide permission for them. The grant of a join allows them
// in a shared tenant. Otherwise, the region-wide bindings and lists decide.
func (p *process) mayAdopt(c *federation.ForwardedCall) bool {
	if p.federation.SharedWith(c.Origin, c.Tenant) {
		return true
	}
	who := access.Principal{Role: p.forwardedRole()(c, access.RoleOperator), Rights: p.live.View().Policy().Rights(authn.PeerIdentity(c))}
	return who.RegionWide(access.VerbPut, access.KindPlacement)
}

// isRegion reports whether the rules of this region mean another one by a name or id.
func (p *process) isRegion(name string) bool {
	return p.federation != nil && p.federation.InRules(name)
}
