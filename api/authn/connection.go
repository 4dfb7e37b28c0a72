package authn

import (
	"context"
	"net/netip"
)

// InPlainText reports whether a call crossed a network without TLS.
func InPlainText(ctx context.Context) bool { return inPlainText(clientOf(ctx)) }

// Source returns the unit by which the client of a call is limited: an IPv4 address or an IPv6 /64 network.
func Source(ctx context.Context) netip.Prefix { return sourceOf(clientOf(ctx).Addr) }

// Confirm lifts the limits of an unauthenticated connection, after a call has presented a valid credential.
func Confirm(ctx context.Context) {
	if probation, ok := clientOf(ctx).AuthInfo.(*Probation); ok {
		probation.end()
	}
}
