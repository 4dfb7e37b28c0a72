package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
	"supercluster/registry/kubeport"
)

// EndpointsKey is the metadata key that names the Service of an instance that comes from an EndpointSlice.
const EndpointsKey = "supercluster.io/endpoints-of"

// ServicePort is a port of a Service.
type ServicePort struct {
	Service string
	Port    int32
	UDP     bool
	// Own selects the service of an alias itself, instead of the one that its cluster IP leads to.
	Own bool
}

// Target is a service and one of its named ports. The name of the default port can be empty.
type Target struct{ Service, Port string }

// Targets has the ports whose target is decided by the mesh.
type Targets map[ServicePort]Target

func keyOf(s *corev1.Service, p *corev1.ServicePort) ServicePort {
	return ServicePort{Service: s.Name, Port: p.Port, UDP: p.Protocol == corev1.ProtocolUDP}
}

// routable returns the TCP and UDP ports of a Service.
func routable(s *corev1.Service) []*corev1.ServicePort {
	var all []*corev1.ServicePort
	for i := range s.Spec.Ports {
		if s.Spec.Ports[i].Protocol != corev1.ProtocolSCTP {
			all = append(all, &s.Spec.Ports[i])
		}
	}
	return all
}

// Resolve returns where a gateway finds the endpoints of a port of s.
func (t Targets) Resolve(s *corev1.Service, port ServicePort) Target {
	if s.Spec.Type == corev1.ServiceTypeExternalName { // its addresses must never join a service of the mesh
		return Target{separateName(port.Service), externalPortName(port.Port)}
	}
	if target, ok := t[port]; ok {
		return target
	}
	if port.Own {
		port.Own = false
		return t.Resolve(s, port)
	}
	target := Target{Service: port.Service}
	if inject.CheckServiceName(port.Service) != nil {
		target.Service = separateName(port.Service)
	}
	for _, p := range routable(s) {
		if keyOf(s, p) == port {
			target.Port = p.Name
		}
	}
	return target
}

// separateName is the service for the endpoints of a Service whose own name they may not have.
func separateName(service string) string { return Label("endpoints." + service) }

// addTargets lets gateways reach the ports of s through a service of the mesh, unless that lacks the pods that serve now.
func (b *builder) addTargets(s *corev1.Service, service string, all ports) {
	if b.migrating[service] && !b.HasFrontend(s.Name) {
		return
	}
	for _, p := range all.frontend(s) {
		key := ServicePort{Service: s.Name, Port: int32(p.GetPort())}
		b.Plan.Targets[key], b.Plan.meshed[key] = Target{service, p.GetName()}, true
	}
}

// addOwnTargets lets gateways reach the ports of an alias through its own service, for which its policies are written.
func (b *builder) addOwnTargets(s *corev1.Service, all ports) {
	for _, p := range all.frontend(s) {
		if key := (ServicePort{Service: s.Name, Port: int32(p.GetPort())}); b.Plan.meshed[key] {
			key.Own = true
			b.Plan.Targets[key] = Target{s.Name, p.GetName()}
		}
	}
}

// divertOthers keeps endpoints, which anyone can add to an EndpointSlice, out of the services of the mesh.
func (b *builder) divertOthers() {
	defined := b.Plan.defined()
	for i := range b.Services {
		s := &b.Services[i]
		for _, p := range routable(s) {
			if key := keyOf(s, p); !b.Plan.meshed[key] && (defined[s.Name] || b.Bound(s.Name)) {
				b.Plan.Targets[key] = Target{separateName(s.Name), p.Name}
			}
		}
	}
}

func (p *Plan) defined() map[string]bool {
	names := map[string]bool{}
	for _, d := range p.Services {
		names[d.GetName()] = true
	}
	return names
}

// Backend is a Service that gateways use.
type Backend struct {
	*corev1.Service
	// Used has the ports that routes name. It is empty if they are unknown.
	Used   []ServicePort
	Slices []*discoveryv1.EndpointSlice
	// Names are those that the routes of proxies may have for the ports.
	Names []PortName
}

// AddBackends adds the endpoints of the ports that the mesh does not serve. A service gets all such ports of its
// Service, so that its definition does not depend on the routes of one cluster.
func (p *Plan) AddBackends(tenant, owner string, backends []Backend) {
	defined := p.defined()
	for _, b := range backends {
		all := p.backendPorts(b)
		if len(all) == 0 {
			continue
		}
		service := &pb.Service{
			Tenant: tenant, Namespace: b.Namespace, Name: p.Targets.Resolve(b.Service, keyOf(b.Service, all[0])).Service,
			Protocol: protocolOf(all[0].AppProtocol, all[0].Name), Metadata: map[string]string{OwnerKey: owner}, FailClosed: true,
		}
		if defined[service.GetName()] {
			p.Warn(b.Service, WrongService, "The endpoints are not registered, because another Service has the name %s", service.GetName())
			continue
		}
		defined[service.GetName()] = true
		for _, port := range all {
			if port.Name != "" { // without a number, so that an endpoint that lacks the port gets no calls for it
				service.Ports = append(service.Ports, &pb.Port{Name: port.Name, Protocol: protocolOf(port.AppProtocol, port.Name)})
			}
		}
		slices.SortFunc(service.Ports, func(a, b *pb.Port) int { return strings.Compare(a.GetName(), b.GetName()) })
		p.Services = append(p.Services, Definition{service, b.Service})
		p.addEndpoints(service, b, all)
	}
	for _, b := range backends {
		p.keepFormerNames(b)
	}
}

// backendPorts returns the ports to register, with the default port first.
func (p *Plan) backendPorts(b Backend) []*corev1.ServicePort {
	all := slices.DeleteFunc(routable(b.Service), func(port *corev1.ServicePort) bool { return p.meshed[keyOf(b.Service, port)] })
	unused := func(port *corev1.ServicePort) bool { return !slices.Contains(b.Used, keyOf(b.Service, port)) }
	if len(b.Used) > 0 && !slices.ContainsFunc(all, func(port *corev1.ServicePort) bool { return !unused(port) }) {
		return nil
	}
	if len(all) > maxPorts && len(b.Used) > 0 {
		if all = slices.DeleteFunc(all, unused); len(all) > maxPorts {
			p.Warn(b.Service, InvalidPort, "Some ports are not registered, because routes can use at most %d of a Service", maxPorts)
		}
	}
	slices.SortFunc(all, func(a, b *corev1.ServicePort) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(kubeport.Rank(a.Name, ""), kubeport.Rank(b.Name, "")), cmp.Compare(a.Port, b.Port))
	})
	return all[:min(len(all), maxPorts)]
}

// endpoint is an address, which can be in several EndpointSlices.
type endpoint struct {
	ports          map[string]uint32
	zone           string
	ready, serving bool
	terminating    bool
}

func (p *Plan) addEndpoints(service *pb.Service, b Backend, all []*corev1.ServicePort) {
	endpoints := b.endpoints()
	for _, address := range slices.Sorted(maps.Keys(endpoints)) {
		e := endpoints[address]
		in := &pb.Instance{
			Tenant: service.GetTenant(), Namespace: b.Namespace, Service: service.GetName(), Id: address, Address: address, Zone: e.zone,
			Ports: map[string]uint32{}, Metadata: map[string]string{OwnerKey: service.GetMetadata()[OwnerKey], EndpointsKey: b.Name},
			Draining: e.terminating && !e.ready, Checks: []*pb.Check{{Id: CheckID, Type: pb.CheckType_CHECK_TYPE_EXTERNAL}},
		}
		for _, port := range all {
			number := b.numberIn(e, port)
			if in.Port = cmp.Or(in.Port, number); number != 0 && port.Name != "" {
				in.Ports[port.Name] = number
			}
		}
		if in.Port != 0 {
			p.Instances = append(p.Instances, Instance{in, b.Service, e.ready || e.terminating && e.serving})
		}
	}
}

func (b Backend) endpoints() map[string]*endpoint {
	endpoints := map[string]*endpoint{}
	for _, slice := range slices.SortedFunc(slices.Values(b.Slices), func(a, b *discoveryv1.EndpointSlice) int { return strings.Compare(a.Name, b.Name) }) {
		// A pod of a dual-stack Service has an address of each family, and must count once.
		secondary := inject.HasSelector(b.Service) && len(b.Spec.IPFamilies) > 1 && string(slice.AddressType) != string(b.Spec.IPFamilies[0])
		if secondary || slice.AddressType == discoveryv1.AddressTypeFQDN {
			continue
		}
		for _, from := range slice.Endpoints {
			if len(from.Addresses) == 0 {
				continue
			}
			e := cmp.Or(endpoints[from.Addresses[0]], &endpoint{ports: map[string]uint32{}})
			endpoints[from.Addresses[0]] = e
			e.zone = cmp.Or(e.zone, valueOr(from.Zone, ""))
			e.ready = e.ready || valueOr(from.Conditions.Ready, true)
			e.serving = e.serving || valueOr(from.Conditions.Serving, true)
			e.terminating = e.terminating || valueOr(from.Conditions.Terminating, false)
			for _, port := range slice.Ports {
				name := valueOr(port.Name, "")
				e.ports[name] = cmp.Or(e.ports[name], uint32(valueOr(port.Port, 0)))
			}
		}
	}
	return endpoints
}

func valueOr[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}
