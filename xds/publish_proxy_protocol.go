package xds

import (
	"supercluster/xds/ir"
)

// An HTTP listener must record the addresses of each connection for the services that want a PROXY header. That
// costs every request about 1 %, so a listener does it only while it can lead to such a service.

// sendsProxyProtocol reports whether a client without a gateway has a cluster that sends a PROXY header. A sidecar
// that may load on demand can get one at any time, which must not replace its listener.
func sendsProxyProtocol(m *ir.Mesh, c *client) bool {
	return c.scope.mayLoad() || m.SendsProxyProtocol(func(cluster string) bool { return m.IsMember(c.role, c.namespace.Namespace, cluster) })
}

// sendsProxyProtocol reports whether the gateway leads to a cluster that sends a PROXY header.
func (s *gatewayStep) sendsProxyProtocol() bool {
	g := s.g
	for tenant, t := range s.p.tenants {
		leads := func(cluster string) bool {
			return g.led[g.clusterName(tenant, cluster)]+g.led[g.clusterName(tenant, ir.HashedName(cluster))] > 0
		}
		if t.mesh.SendsProxyProtocol(leads) {
			return true
		}
	}
	return false
}
