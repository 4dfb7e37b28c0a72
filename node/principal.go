package node

import (
	"context"

	"supercluster/api/authn"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// principal returns the function that authenticates callers. A token, if there is one, decides.
func (p *process) principal() func(context.Context) (access.Principal, error) {
	failures, err := authn.NewFailures(p.telemetry.Meter("api"))
	if err != nil {
		failures = nil // server.New creates the same metric and reports the error
	}
	tokens := &authn.Tokens{
		Policy: func() *rbac.Policy { return p.live.View().Policy() },
		CatchUp: func(ctx context.Context) error {
			p.recent(ctx)
			return nil
		},
		Failures: failures,
		JWT:      p.issuers.Authenticate,
	}
	return tokens.Or(p.withoutToken(failures))
}

// withoutToken authenticates a caller that sends no token. With TLS, its certificate decides.
// Without TLS, the API binds only to loopback, and the caller is an operator until `rbac init`.
func (p *process) withoutToken(failures *authn.Failures) func(context.Context) (access.Principal, error) {
	switch {
	case p.dev:
		return authn.Dev()
	case p.tlsFiles == nil:
		return authn.Loopback(p.beforeInit, failures)
	default:
		lists := authn.Lists{Operators: p.config.Operators, Readers: p.config.Readers, Proxies: p.config.Proxies, Authenticators: p.config.Authenticators}
		return authn.WithBindings(authn.Identify(lists, p.isRegion), func() *rbac.Policy { return p.live.View().Policy() })
	}
}

// beforeInit reports whether `rbac init` is known not to have run. The view is empty until the node
// has caught up with its region, which proves nothing.
func (p *process) beforeInit() bool {
	select {
	case <-p.live.Ready():
		return !p.live.View().Policy().Initialized()
	default:
		return false
	}
}
