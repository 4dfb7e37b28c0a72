package ir

import (
	"maps"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/naming"
)

// needServerName returns Endpoints.NeedServerName. Without a server name, a sidecar forwards to the default port of
// the service that it runs as, or else of its default service.
func needServerName(v *registry.View, s *registry.ServiceView) (all map[netip.AddrPort]bool) {
	if s.Mesh.Borrowed == 0 {
		return nil
	}
	all = map[netip.AddrPort]bool{}
	for _, i := range s.Instances {
		if i.Instance.GetIdentity() != "" && !sharesDefaultPort(v, s, i) {
			all[netip.AddrPortFrom(i.Addr, uint16(i.Instance.GetSidecarPort()))] = true
		}
	}
	return all
}

// sharesDefaultPort reports whether the default port of an instance is the one that its sidecar serves without a server name.
func sharesDefaultPort(v *registry.View, s *registry.ServiceView, i *registry.InstanceView) bool {
	lender, ok := v.Service(s.Key.In().Service(i.Instance.GetIdentity()))
	var own *registry.InstanceView
	if ok {
		own, ok = lender.InstanceIn(i.Key.Scope, i.Key.ID)
	}
	if !ok {
		return registry.IsDefaultService(s, i)
	}
	if own.Instance.GetIdentity() != "" {
		return false
	}
	protocol, _ := lender.Protocol("")
	reached, _ := lender.Port(own, "")
	wanted, _ := s.Port(i, "")
	return reached == wanted && protocol != pb.Protocol_PROTOCOL_TCP
}

// indexLenders notes the services that the sidecars of a service run as. s is nil if it does not exist.
func (m *Mesh) indexLenders(k registry.ServiceKey, s *registry.ServiceView) {
	var now []string
	if s != nil {
		for _, name := range registry.OtherIdentities(s) {
			now = append(now, naming.Name(name, k.Namespace, ""))
		}
	}
	reindex(m.borrowers, k, m.lenders[k], now)
	if len(now) == 0 {
		delete(m.lenders, k)
	} else {
		m.lenders[k] = now
	}
}

// Borrowers returns the other services with instances whose sidecars run as a service, in order.
func (m *Mesh) Borrowers(k registry.ServiceKey) []registry.ServiceKey {
	return slices.SortedFunc(maps.Keys(m.borrowers[naming.Name(k.Name, k.Namespace, "")]), registry.ServiceKey.Compare)
}

// withBorrowers adds the services whose sidecars run as some services.
func (m *Mesh) withBorrowers(touched []registry.ServiceKey) []registry.ServiceKey {
	if len(m.borrowers) == 0 || m.trust == nil {
		return touched
	}
	all := slices.Clone(touched)
	for _, k := range touched {
		all = append(all, m.Borrowers(k)...)
	}
	return inOrder(all)
}
