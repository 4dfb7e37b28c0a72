package main

import (
	"context"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/federation"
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
	select {
	case <-p.assembled:
		return p.api.Forwarded(ctx, c)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// forwardedRole says what callers of other regions may do here, as principal does for those of this one. Without certificates
// whoever reaches the API is on this machine and an operator; of the regions that reach the federation port from other machines that
// says nothing, so they read, and write once they are listed.
func (p *process) forwardedRole() func(f *federation.ForwardedCall, claimed access.Role) access.Role {
	listed := authn.ForwardedAs(p.config.Operators, p.config.Readers)
	switch {
	case p.dev:
		return authn.ForwardedUpTo(access.RoleDev)
	case p.tlsFiles != nil:
		return listed
	case config.Loopback(p.config.Listen.Federation):
		return authn.ForwardedUpTo(access.RoleOperator)
	default:
		return func(f *federation.ForwardedCall, claimed access.Role) access.Role {
			return max(listed(f, claimed), min(claimed, access.RoleReader))
		}
	}
}

// isRegion reports whether the rules of this region mean another one by a name or id.
func (p *process) isRegion(name string) bool {
	return p.federation != nil && p.federation.InRules(name)
}
