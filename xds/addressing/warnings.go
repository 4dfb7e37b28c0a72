package addressing

import (
	"fmt"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// FrontendWarnings warns if a frontend, in its stored form, shares an address and port with another.
func FrontendWarnings(v *registry.View, m *pb.Frontend) []string {
	for _, f := range registry.TenantFrontends(v, m.GetTenant()) {
		other := f.Message
		if at, ok := overlap(m, other); ok && (other.GetNamespace() != m.GetNamespace() || other.GetName() != m.GetName()) {
			return []string{fmt.Sprintf("frontend %q in namespace %q also has %s; the one that was written last applies", other.GetName(), other.GetNamespace(), at)}
		}
	}
	return nil
}

func overlap(a, b *pb.Frontend) (netip.AddrPort, bool) {
	i := slices.IndexFunc(a.GetAddresses(), func(text string) bool { return slices.Contains(b.GetAddresses(), text) })
	if i < 0 {
		return netip.AddrPort{}, false
	}
	for _, p := range a.GetPorts() {
		if slices.ContainsFunc(b.GetPorts(), func(q *pb.FrontendPort) bool { return p.GetPort() == q.GetPort() }) {
			addr, err := netip.ParseAddr(a.GetAddresses()[i])
			return netip.AddrPortFrom(addr, uint16(p.GetPort())), err == nil
		}
	}
	return netip.AddrPort{}, false
}
