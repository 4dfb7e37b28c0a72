package config

import (
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// rejectsRole reports whether a stream has ended because the server does not know the role of the proxy. The server names
// either that role, or the one which the rest of the description requires.
func rejectsRole(err error) bool {
	reason := status.Convert(err).Message()
	return status.Code(err) == codes.InvalidArgument &&
		(strings.Contains(reason, `"`+resources.BuiltinRolePrefix) || strings.Contains(reason, "requires the role"))
}

// noteTooOld returns the reason to log for such a server. A sidecar or a mesh gateway gives up if it has no configuration,
// and all servers of its region are too old.
func (c *Client) noteTooOld(server string) string {
	role := ir.Role(c.node.GetCluster())
	if role == ir.RoleEdge {
		return "the server is too old for the built-in proxy: upgrade it, or use Envoy"
	}
	c.tooOld[server] = true
	mayServe := func(server string) bool { return !c.tooOld[server] }
	if !c.state.complete && c.saved == nil && !slices.ContainsFunc(c.source.Bootstrap.Servers, mayServe) {
		c.giveUp(fault.New(fault.Unsupported, "the servers are too old for a built-in %s", role).
			WithHint("upgrade all servers of the region, or use --engine envoy"))
	}
	return "the server is too old for a built-in " + string(role) + ": upgrade it, or use Envoy"
}
