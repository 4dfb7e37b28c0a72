package registry

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

const (
	maxListeners = 64
	maxProxies   = 1000
)

// GatewayView is a gateway as the view shows it.
type GatewayView = RecordView[*pb.Gateway]

// GatewayKey names a gateway.
type GatewayKey struct {
	NamespaceKey
	Name string
}

// Compare orders gateways by tenant, namespace and name.
func (k GatewayKey) Compare(o GatewayKey) int {
	return cmp.Or(strings.Compare(k.Tenant, o.Tenant), strings.Compare(k.Namespace, o.Namespace), strings.Compare(k.Name, o.Name))
}

// Gateway finds a gateway.
func (v *View) Gateway(k GatewayKey) (*GatewayView, bool) {
	return findPolicy[*GatewayView](v, record.KindGateway, k.Tenant, k.Namespace, k.Name)
}

// Gateways lists the gateways of a namespace by name.
func (v *View) Gateways(tenant, namespace string) iter.Seq[*GatewayView] {
	return policies[*GatewayView](v, record.KindGateway, tenant, namespace)
}

// socket is a port of one transport on an address.
type socket struct {
	udp     bool
	port    uint32
	address string
}

func normalGateway(m *pb.Gateway) error {
	const field = "gateway.listeners"
	switch n := len(m.GetListeners()); {
	case n == 0:
		return fault.Field(field, "is empty").WithHint("for example, listeners: [{name: web, port: 80, protocol: http}]")
	case n > maxListeners:
		return fault.Field(field, "has %d listeners, the limit is %d", n, maxListeners)
	}
	if n := len(m.GetProxies()); n > maxProxies {
		return fault.Field("gateway.proxies", "has %d names, the limit is %d", n, maxProxies)
	}
	for i, name := range m.GetProxies() {
		if err := valid.Line(valid.Indexed("gateway.proxies", i), name, valid.MaxHost); err != nil {
			return err
		}
	}
	if err := normalServes(m); err != nil {
		return err
	}
	names, sockets := map[string]int{}, map[socket]int{}
	for i, l := range m.GetListeners() {
		at := valid.Indexed(field, i)
		if err := policy.NormalizeListener(at, l); err != nil {
			return err
		}
		if first, twice := names[l.GetName()]; twice {
			return fault.Field(at+".name", "is already used by %s", valid.Indexed(field, first))
		}
		names[l.GetName()] = i
		if len(m.GetProxies()) == 0 && slices.ContainsFunc(l.GetCertificates(), func(c *pb.ServedCertificate) bool { return policy.IsCertificateName(c.GetCertificate()) }) {
			return fault.Field("gateway.proxies", "is required, because a proxy that acts as this gateway receives the private key of a certificate").
				WithHint("list the allowed proxies by the names in their certificates, such as proxies: [edge-1]; `*` allows every proxy in the namespace")
		}
		for _, s := range socketsOf(l) {
			if first, taken := sockets[s]; taken {
				return fault.Field(at+".port", "%d is already used by %s", l.GetPort(), valid.Indexed(field, first))
			}
			sockets[s] = i
		}
	}
	return nil
}

func socketsOf(l *pb.GatewayListener) []socket {
	udp := l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
	all := []socket{{udp, l.GetPort(), l.GetAddress()}}
	if l.GetHttp3() {
		all = append(all, socket{true, l.GetPort(), l.GetAddress()})
	}
	return all
}
