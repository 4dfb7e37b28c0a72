package policy

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/xds/vip"
)

const (
	maxFrontendAddresses = 16
	maxFrontendPorts     = 128
)

// NormalizeFrontend checks a frontend, fills in its service, and gives its addresses their canonical form.
func NormalizeFrontend(m *pb.Frontend) error {
	m.Service = cmp.Or(m.GetService(), m.GetName())
	return cmp.Or(
		valid.UnreservedLabel("frontend.service", m.GetService()),
		frontendAddresses(m.GetAddresses()),
		frontendPorts(m.GetPorts()),
		valid.Metadata("frontend.metadata", m.GetMetadata()),
	)
}

func frontendAddresses(all []string) error {
	if n := len(all); n == 0 || n > maxFrontendAddresses {
		return fault.Field("frontend.addresses", "must have 1 to %d entries, not %d", maxFrontendAddresses, n)
	}
	for i, text := range all {
		field := valid.Indexed("frontend.addresses", i)
		addr, err := valid.Address(field, text)
		switch {
		case err != nil:
			return fault.Field(field, "%s is not a unicast IP address", valid.Quote(text)).WithHint("specify one address without a port or zone, such as 10.96.0.20")
		case addr.IsLoopback() || addr.IsLinkLocalUnicast():
			return fault.Field(field, "%s is a loopback or link-local address, whose meaning differs between hosts", addr)
		case vip.Contains(addr):
			return fault.Field(field, "%s is reserved for virtual addresses", addr).WithHint("use an address outside %s and %s", vip.IPv4, vip.IPv6)
		case slices.Contains(all[:i], addr.String()):
			return fault.Field(field, "%s is listed twice", addr)
		}
		all[i] = addr.String()
	}
	return nil
}

func frontendPorts(all []*pb.FrontendPort) error {
	if n := len(all); n == 0 || n > maxFrontendPorts {
		return fault.Field("frontend.ports", "must have 1 to %d entries, not %d", maxFrontendPorts, n)
	}
	for i, p := range all {
		field := valid.Indexed("frontend.ports", i)
		if err := cmp.Or(valid.Port(field+".port", p.GetPort()), valid.OptionalLabel(field+".name", p.GetName())); err != nil {
			return err
		}
		if slices.ContainsFunc(all[:i], func(other *pb.FrontendPort) bool { return other.GetPort() == p.GetPort() }) {
			return fault.Field(field+".port", "%d is listed twice", p.GetPort())
		}
	}
	return nil
}
