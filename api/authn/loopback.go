package authn

import (
	"context"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// Loopback returns the principal function of a server without TLS, for calls without a token. Such a
// server binds only to loopback. Its callers are operators while open returns true.
func Loopback(open func() bool, failures *Failures) func(context.Context) (access.Principal, error) {
	return func(ctx context.Context) (access.Principal, error) {
		if open() {
			return access.Principal{Name: "loopback", Role: access.RoleOperator}, nil
		}
		failures.Count(ctx, ReasonMissing)
		return access.Principal{}, fault.New(fault.Unauthenticated, "the caller is not authenticated: this region requires a token, because `supercluster rbac init` has been run").
			WithReason(fault.NoCredentials, nil).
			WithHint("send a token with --token-file, SUPERCLUSTER_TOKEN or `Authorization: Bearer`; if all administrator tokens are lost, run `supercluster rbac reset` on a node")
	}
}
