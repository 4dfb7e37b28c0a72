package server

import (
	"context"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/registry/access"
)

// This file keeps the exported names that other packages define.

// Heartbeats is [core.Heartbeats].
type Heartbeats = core.Heartbeats

// Lists is [authn.Lists].
type Lists = authn.Lists

// Identify calls [authn.Identify].
func Identify(lists Lists, isRegion func(string) bool) func(ctx context.Context) (access.Principal, error) {
	return authn.Identify(lists, isRegion)
}

// Dev calls [authn.Dev].
func Dev() func(ctx context.Context) (access.Principal, error) { return authn.Dev() }

// ForwardedAs calls [authn.ForwardedAs].
func ForwardedAs(operators, readers []string) authn.RoleMapper {
	return authn.ForwardedAs(operators, readers)
}

// ForwardedUpTo calls [authn.ForwardedUpTo].
func ForwardedUpTo(most access.Role) authn.RoleMapper { return authn.ForwardedUpTo(most) }
