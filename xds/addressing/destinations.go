// Package addressing determines what an address means to a transparent proxy: the frontends and
// virtual addresses of services, and the policy for all other destinations.
//
// Results depend only on the records of a view, so all nodes of a region agree. The package is pure
// and safe for concurrent use.
package addressing

import (
	"cmp"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// maxInstancePorts limits the port numbers that the instances of a service add to its virtual address.
const maxInstancePorts = 64

// Destination maps a port on some addresses to a port of a service.
type Destination struct {
	Service   registry.ServiceKey
	Addresses []netip.Addr
	// Port is 0 for all ports that have no destination of their own.
	Port uint16
	// PortName is empty for the default port.
	PortName string
}

// Frontends returns the destinations of a tenant's frontends, by namespace and name. Their services
// and ports may not exist. If several have the same address and port, the last one written gets it,
// so that a leftover frontend cannot capture an address that has been reassigned.
func Frontends(v *registry.View, tenant string) (all []Destination) {
	frontends := registry.TenantFrontends(v, tenant)
	owners := map[netip.AddrPort]*registry.FrontendView{}
	for _, f := range frontends {
		for _, addr := range addressesOf(f.Message) {
			for _, p := range f.Message.GetPorts() {
				at := netip.AddrPortFrom(addr, uint16(p.GetPort()))
				if other := owners[at]; other == nil || other.ModifyRevision < f.ModifyRevision {
					owners[at] = f
				}
			}
		}
	}
	for _, f := range frontends {
		service := registry.ServiceOf(tenant, f.Message.GetNamespace(), cmp.Or(f.Message.GetService(), f.Message.GetName()))
		for _, p := range f.Message.GetPorts() {
			port := uint16(p.GetPort())
			owned := slices.DeleteFunc(addressesOf(f.Message), func(a netip.Addr) bool { return owners[netip.AddrPortFrom(a, port)] != f })
			if len(owned) > 0 {
				all = append(all, Destination{service, owned, port, p.GetName()})
			}
		}
	}
	return all
}

func addressesOf(m *pb.Frontend) (all []netip.Addr) {
	for _, text := range m.GetAddresses() {
		if addr, err := netip.ParseAddr(text); err == nil {
			all = append(all, addr)
		}
	}
	return all
}

// Virtual returns the destinations on the virtual address of a service: those of its named ports by
// number, and then that of its default port. It returns nil if the service has no address.
func Virtual(v *registry.View, sv *registry.ServiceView) (all []Destination) {
	address, ok := AddressOf(v, sv)
	if !ok {
		return nil
	}
	addresses := []netip.Addr{address.IPv4(), address.IPv6()}
	add := func(port uint32, name string) {
		if port != 0 && !slices.ContainsFunc(all, func(d Destination) bool { return d.Port == uint16(port) }) {
			all = append(all, Destination{sv.Key, addresses, uint16(port), name})
		}
	}
	unnumbered := sv.Ports()
	for _, p := range sv.Definition.GetPorts() {
		if add(p.GetPort(), p.GetName()); p.GetPort() != 0 {
			unnumbered = slices.DeleteFunc(unnumbered, func(name string) bool { return name == p.GetName() })
		}
	}
	limit := len(all) + maxInstancePorts
	for _, i := range sv.Instances {
		for _, name := range unnumbered {
			if len(all) < limit {
				add(i.Instance.GetPorts()[name], name)
			}
		}
	}
	all = slices.DeleteFunc(all, func(d Destination) bool { return isDefault(sv, d.PortName) })
	slices.SortFunc(all, func(a, b Destination) int { return cmp.Compare(a.Port, b.Port) })
	return append(all, Destination{Service: sv.Key, Addresses: addresses})
}

// isDefault reports whether a named port is only another name for the default port, as is usual on
// Kubernetes. Selecting it by name would skip the routes of the service.
func isDefault(sv *registry.ServiceView, name string) bool {
	for _, i := range sv.Instances {
		if port, ok := i.Instance.GetPorts()[name]; !ok || port != i.Instance.GetPort() {
			return false
		}
	}
	named, _ := sv.Protocol(name)
	standard, _ := sv.Protocol("")
	return len(sv.Instances) > 0 && named == standard
}
