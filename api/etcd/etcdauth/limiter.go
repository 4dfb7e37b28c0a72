package etcdauth

import (
	"net/netip"

	"supercluster/internal/security/sourcelimit"
)

// Limits on the failed logins of one user from one address.
const (
	FailuresPerSecond = 1
	FailureBurst      = 20
)

// limitKey is a source and, for logins, the name of a user.
type limitKey struct {
	source netip.Prefix
	name   string
}

func newLimiter(perSecond, burst int) *sourcelimit.Limiter[limitKey] {
	return sourcelimit.New[limitKey](4096, perSecond, burst)
}
