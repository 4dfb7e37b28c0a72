package catalog

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	pb "supercluster/api/gen/supercluster/v1"
)

// PortName is the target under which a route refers to a port. It is outdated for a moment after the port is renamed.
type PortName struct {
	Of ServicePort
	Target
}

// numberIn returns the number of a port at an endpoint, or 0. EndpointSlices get a port's new name later than its Service.
func (b Backend) numberIn(e *endpoint, port *corev1.ServicePort) uint32 {
	number := e.ports[port.Name]
	for _, former := range b.Names {
		reused := slices.ContainsFunc(b.Spec.Ports, func(other corev1.ServicePort) bool { return other.Name == former.Port })
		if former.Of == keyOf(b.Service, port) && !reused {
			number = cmp.Or(number, e.ports[former.Port])
		}
	}
	return number
}

// keepFormerNames lets a renamed port also have the name that routes still use.
func (p *Plan) keepFormerNames(b Backend) {
	for _, former := range b.Names {
		now, key := p.Targets.Resolve(b.Service, former.Of), former.Of
		key.Own = false
		exists := slices.ContainsFunc(b.Spec.Ports, func(port corev1.ServicePort) bool { return keyOf(b.Service, &port) == key })
		if exists && former.Port != "" && now.Service == former.Service && now.Port != former.Port {
			p.addPortName(now, former.Port)
		}
	}
}

// addPortName gives a port a second name, if that is free.
func (p *Plan) addPortName(to Target, name string) {
	at := slices.IndexFunc(p.Services, func(d Definition) bool { return d.GetName() == to.Service })
	if at < 0 || len(p.Services[at].GetPorts()) >= maxPorts {
		return
	}
	service := p.Services[at].Service
	added := &pb.Port{Name: name, Protocol: service.GetProtocol()}
	for _, port := range service.GetPorts() {
		switch port.GetName() {
		case name:
			return
		case to.Port:
			added.Protocol = port.GetProtocol()
		}
	}
	service.Ports = append(service.Ports, added)
	slices.SortFunc(service.Ports, func(a, b *pb.Port) int { return cmp.Compare(a.GetName(), b.GetName()) })
	for _, in := range p.Instances {
		number := in.GetPorts()[to.Port]
		if to.Port == "" {
			number = in.GetPort()
		}
		if in.GetService() == to.Service && number != 0 {
			in.Ports[name] = number
		}
	}
}
