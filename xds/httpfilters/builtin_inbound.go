package httpfilters

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// BuiltinGatewayAccess is GatewayAccess for the built-in proxy.
func BuiltinGatewayAccess(p ir.Policies, applied *pb.Access, forgeable bool) *pb.BuiltinAccess {
	hasPaths := func(r *pb.AccessRule) bool { return len(r.GetPaths()) > 0 }
	repeated := &pb.BuiltinAccessLevel{LiteralPaths: applied.GetLiteralPaths(), Client: pb.BuiltinAccessLevel_CLIENT_OF_GATEWAY}
	paths := slices.DeleteFunc(slices.Clone(applied.GetDeny()), func(r *pb.AccessRule) bool { return !hasPaths(r) })
	repeated.Deny = builtinAccessRules(paths, identity{})
	repeated.Restricted = slices.ContainsFunc(applied.GetAllow(), hasPaths)
	if repeated.GetRestricted() {
		repeated.Allow = builtinAccessRules(withoutCredentials(applied, forgeable).GetAllow(), identity{})
	}
	out := &pb.BuiltinAccess{}
	if len(repeated.GetDeny()) > 0 || repeated.GetRestricted() {
		out.Levels = append(out.Levels, repeated)
	}
	for _, level := range builtinAccess(p).GetLevels() {
		level.Client, out.Levels = pb.BuiltinAccessLevel_CLIENT_PEER_AND_OF_GATEWAY, append(out.Levels, level)
	}
	if forgeable {
		for _, level := range out.GetLevels() {
			distrustClient(level)
		}
	}
	return out
}

// distrustClient makes every request match the addresses of the deny rules, and none those of the allow rules.
func distrustClient(level *pb.BuiltinAccessLevel) {
	for _, r := range level.GetDeny() {
		r.Clients = nil
	}
	level.Allow = slices.DeleteFunc(level.Allow, func(r *pb.BuiltinAccessRule) bool { return len(r.GetClients()) > 0 })
}
