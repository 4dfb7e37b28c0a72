package compat

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

// IsHardened reports whether a gateway or a policy has settings that require feature level 6.
func IsHardened(m proto.Message) bool {
	switch m := m.(type) {
	case *pb.Gateway:
		return slices.ContainsFunc(m.GetListeners(), func(l *pb.GatewayListener) bool {
			return policy.ListenerProtects(l) || l.GetIdleTimeout() != nil || l.GetMinTlsVersion() != ""
		})
	case *pb.Access:
		return policy.IsHardenedAccess(m)
	case *pb.Limit:
		return m.GetStatus() != 0
	case *pb.Resilience:
		return m.GetProxyCheck() != nil
	case *pb.Transform:
		return policy.HasHeaderTemplates(m) || m.MaxBodySize != nil || m.GetCache() != nil || len(m.GetErrorPages()) > 0
	}
	return false
}

// HasOutbound reports whether a mesh policy sets or locks the outbound settings, which require feature
// level 7. They need no Guard: only transparent proxies enforce them, and older servers reject those.
func HasOutbound(m proto.Message) bool {
	p, ok := m.(*pb.MeshPolicy)
	return ok && (policy.SetsOutbound(p) || slices.Contains(p.GetLocked(), "outbound") || slices.Contains(p.GetLocked(), "outbound_networks"))
}
