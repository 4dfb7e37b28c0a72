package policy

import (
	"maps"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// NormalizeMesh checks a mesh policy.
func NormalizeMesh(m *pb.MeshPolicy) error {
	if m.GetRollout() != nil {
		return fault.Field("mesh.rollout", "is not supported for mesh policies").WithHint("to try a policy first, use default_action: audit")
	}
	if m.GetMtls() == pb.MutualTLS_MUTUAL_TLS_UNSPECIFIED && m.GetDefaultAction() == pb.IntentionAction_INTENTION_ACTION_UNSPECIFIED && !SetsOutbound(m) {
		return fault.Field("mesh", "must set mtls, default_action, outbound or outbound_networks")
	}
	return outboundNetworks(m.GetOutboundNetworks())
}

// SetsOutbound reports whether a mesh policy has settings for destinations outside the registry.
func SetsOutbound(m *pb.MeshPolicy) bool {
	return m.GetOutbound() != pb.MeshOutbound_MESH_OUTBOUND_UNSPECIFIED || len(m.GetOutboundNetworks()) > 0
}

const maxOutboundNetworks = 64

func outboundNetworks(all []string) error {
	if len(all) > maxOutboundNetworks {
		return fault.Field("mesh.outbound_networks", "has %d entries, the limit is %d", len(all), maxOutboundNetworks)
	}
	for i, text := range all {
		field := valid.Indexed("mesh.outbound_networks", i)
		switch network, err := netip.ParsePrefix(text); {
		case err != nil:
			return fault.Field(field, "%s is not a CIDR range", valid.Quote(text)).WithHint("for example, 10.0.0.0/8, or 10.96.0.1/32 for one address")
		case network.Addr().Is4In6():
			return fault.Field(field, "%s is an IPv4-mapped range, which matches no IPv4 destination", network).WithHint("write it in IPv4 notation")
		case network != network.Masked():
			return fault.Field(field, "%s has bits set beyond its prefix length", network).
				WithHint("use %s for the network, or %s/%d for the address", network.Masked(), network.Addr(), network.Addr().BitLen())
		}
	}
	return nil
}

// CheckSidecar checks the fields with which an instance joins the mesh.
func CheckSidecar(in *pb.Instance) error {
	const field = "instance.sidecar_port"
	port := in.GetSidecarPort()
	switch {
	case port == 0:
		return checkProxyless(in)
	case in.GetProxyless():
		return fault.Field(field, "cannot be combined with proxyless")
	case port == in.GetPort():
		return fault.Field(field, "must differ from the instance's port %d", port).WithHint("the sidecar listens on a port of its own, such as 21000, and forwards to the instance")
	}
	for _, name := range slices.Sorted(maps.Keys(in.GetPorts())) {
		if in.GetPorts()[name] == port {
			return fault.Field(field, "must differ from the instance's port %q (%d)", name, port)
		}
	}
	return valid.Port(field, port)
}
