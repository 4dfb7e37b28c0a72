package node

import (
	"context"
	"encoding/hex"

	"supercluster/api/authn"
	"supercluster/api/server"
	"supercluster/api/sso"
	"supercluster/federation"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// newAuthentication identifies the callers of the API, and refreshes the keys of JWT issuers.
func newAuthentication(e env, peers *federation.Federation, api *pendingAPI, later *late) feature {
	issuers, err := sso.NewVerifier(sso.Config{Policy: e.policy, Log: e.log("sso"), Meter: e.meter("sso")})
	return feature{
		parts: []lifecycle.Part{{Name: "issuer keys", Run: issuers.Run}},
		api: func(c *server.Config) {
			c.Issuers, c.Principal, c.ForwardedRole = issuers, e.principal(issuers, peers, api, later), e.forwardedRole()
		},
		err: err,
	}
}

// principal returns the function that authenticates callers. A token, if there is one, decides.
func (e env) principal(
	issuers *sso.Verifier, peers *federation.Federation, api *pendingAPI, later *late,
) func(context.Context) (access.Principal, error) {
	failures, err := authn.NewFailures(e.telemetry.Meter("api"))
	if err != nil {
		failures = nil // server.New creates the same metric and reports the error
	}
	tokens := &authn.Tokens{
		Policy: e.policy, ElectionTimeout: e.config.RaftElectionTimeout,
		CatchUp: func(ctx context.Context) error {
			e.recent(ctx)
			return nil
		},
		Failures: failures,
		JWT:      issuers.Authenticate,
	}
	if peers != nil {
		self := hex.EncodeToString(e.identity.RegionID[:])
		tokens.Check = func(policy *rbac.Policy, t *rbac.Token) error {
			if id := policy.RegionID(); id != "" && id != self {
				return nil // a restore of the region leaves the tokens of the group alone
			}
			return later.checkToken(policy, t)
		}
		tokens.Locate = func(ctx context.Context, token string, latest bool) (*rbac.Policy, *rbac.Token, error) {
			return api.server.LocateToken(ctx, token, latest)
		}
	}
	return tokens.Or(e.withoutToken(failures, peers))
}

// withoutToken authenticates a caller that sends no token. With TLS, its certificate decides.
// Without TLS, the API binds only to loopback, and the caller is an operator until `rbac init`.
func (e env) withoutToken(failures *authn.Failures, peers *federation.Federation) func(context.Context) (access.Principal, error) {
	switch {
	case e.dev:
		return authn.Dev()
	case e.tlsFiles == nil:
		return authn.Loopback(e.beforeInit, failures)
	default:
		c := e.config
		lists := authn.Lists{Operators: c.Operators, Readers: c.Readers, Proxies: c.Proxies, Authenticators: c.Authenticators}
		isRegion := func(name string) bool { return peers != nil && peers.InRules(name) }
		return authn.WithBindings(authn.Identify(lists, isRegion), e.policy)
	}
}

// beforeInit reports whether `rbac init` is known not to have run. The view is empty until the node
// has caught up with its region, which proves nothing.
func (e env) beforeInit() bool {
	select {
	case <-e.live.Ready():
		return !e.live.View().Policy().Initialized()
	default:
		return false
	}
}
