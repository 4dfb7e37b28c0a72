package ir

import (
	"cmp"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/wording"
)

// ProtocolWarning warns if an instance with some checks serves gRPC, but proxies call its service with HTTP/1.1 because no
// protocol is set. The protocol is not inferred, since a port can serve both and its HTTP clients could break.
func ProtocolWarning(s *registry.ServiceView, in *pb.Instance, checks []*pb.Check) []string {
	protocol, _ := s.Protocol("")
	if s.Definition.GetProtocol() != pb.Protocol_PROTOCOL_UNSPECIFIED || UsesHTTP2(protocol) || !wording.ChecksGRPC(in, checks) {
		return nil
	}
	return []string{wording.NeedsProtocol(s.Key.Name)}
}

// protocolGaps returns the ProtocolWarning of a service. Its first instance stands for all of them.
func protocolGaps(v *registry.View, k registry.ServiceKey) []string {
	s, ok := v.Service(k)
	if !ok || len(s.Instances) == 0 {
		return nil
	}
	return ProtocolWarning(s, s.Instances[0].Instance, s.Instances[0].Checks)
}

// routeProtocolGaps returns the protocolGaps of the services whose default port a route calls.
func routeProtocolGaps(v *registry.View, r *pb.Route) (all []string) {
	backends := r.GetBackends()
	if r.GetService() != "" {
		backends = []*pb.Backend{{Service: r.GetService(), Port: r.GetPort()}}
	}
	for _, b := range backends {
		if b.GetPort() == "" && b.GetConnection().GetProtocol() == "" {
			all = append(all, protocolGaps(v, registry.ServiceOf(r.GetTenant(), cmp.Or(b.GetNamespace(), r.GetNamespace()), b.GetService()))...)
		}
	}
	return all
}
