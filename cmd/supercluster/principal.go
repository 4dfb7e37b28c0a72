package main

import (
	"context"

	"supercluster/api/authn"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// principal returns the function that authenticates callers. A token, if there is one, decides.
func (p *process) principal() func(context.Context) (access.Principal, error) {
	tokens := &authn.Tokens{
		Policy: func() *rbac.Policy { return p.live.View().Policy() },
		CatchUp: func(ctx context.Context) error {
			p.recent(ctx)
			return nil
		},
	}
	return tokens.Or(p.withoutToken())
}

// withoutToken authenticates a caller that sends no token. With TLS, its certificate decides.
// Without TLS, the API binds only to loopback, and the caller is an operator.
func (p *process) withoutToken() func(context.Context) (access.Principal, error) {
	switch {
	case p.dev:
		return authn.Dev()
	case p.tlsFiles == nil:
		return func(context.Context) (access.Principal, error) {
			return access.Principal{Name: "loopback", Role: access.RoleOperator}, nil
		}
	default:
		lists := authn.Lists{Operators: p.config.Operators, Readers: p.config.Readers, Proxies: p.config.Proxies, Authenticators: p.config.Authenticators}
		return authn.Identify(lists, p.isRegion)
	}
}
