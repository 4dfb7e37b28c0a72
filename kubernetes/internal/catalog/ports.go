package catalog

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/compat/kubeport"
	"supercluster/kubernetes/internal/inject"
)

// maxPorts is the limit of a service definition.
const maxPorts = 32

// port is a port of a service.
type port struct {
	// name can be empty only for the default port.
	name string
	// number is the port of the Service, and target that of its pods.
	number   int32
	target   intstr.IntOrString
	protocol pb.Protocol
}

// ports starts with the default port.
type ports []port

// on returns the number that a port has in a pod, or 0.
func (p port) on(pod *corev1.Pod) uint32 {
	return uint32(inject.PortNumber(p.target, inject.Applications(pod)...))
}

// collectPorts returns the ports of all Services that lead to a service or select one of its pods.
func (b *builder) collectPorts(fronts []*corev1.Service, members []member) ports {
	var others []*corev1.Service
	for _, m := range members {
		for _, s := range m.selecting {
			if !slices.Contains(fronts, s) && !slices.Contains(others, s) {
				others = append(others, s)
			}
		}
	}
	slices.SortFunc(others, inject.Precedence)
	var all ports
	for i, s := range slices.Concat(fronts, others) {
		for _, p := range tcpPorts(s) {
			switch {
			case inject.ReservedPort(p.target.IntVal):
				b.Plan.Warn(s, InvalidPort, "Port %d is not registered, because the sidecar needs its target port %s", p.number, &p.target)
			case i > 0 && all.find(p) >= 0:
			case !all.add(p):
				b.Plan.Warn(s, InvalidPort, "Some ports are not registered, because service %s can have at most %d", fronts[0].Name, maxPorts)
			}
		}
	}
	for _, m := range members {
		if slices.ContainsFunc(m.selecting, inject.Headless) {
			b.addContainerPorts(&all, m.pod)
		}
	}
	return all
}

// addContainerPorts adds the ports that only a pod declares. The callers of a headless Service can use any of them.
func (b *builder) addContainerPorts(all *ports, pod *corev1.Pod) {
	for _, c := range inject.Applications(pod) {
		for _, p := range c.Ports {
			known := slices.ContainsFunc(*all, func(other port) bool { return other.on(pod) == uint32(p.ContainerPort) })
			if known || !inject.IsTCP(p.Protocol) || inject.ReservedPort(p.ContainerPort) {
				continue
			}
			if !all.add(port{p.Name, p.ContainerPort, intstr.FromInt32(p.ContainerPort), protocolOf(nil, p.Name)}) {
				b.Plan.Warn(pod, InvalidPort, "Some ports are not registered, because a service can have at most %d", maxPorts)
			}
		}
	}
}

// tcpPorts returns the TCP ports of a Service, with the best default port first.
func tcpPorts(s *corev1.Service) ports {
	var all ports
	for _, p := range s.Spec.Ports {
		if inject.IsTCP(p.Protocol) {
			all = append(all, port{p.Name, p.Port, cmp.Or(p.TargetPort, intstr.FromInt32(p.Port)), protocolOf(p.AppProtocol, p.Name)})
		}
	}
	slices.SortFunc(all, func(a, b port) int {
		return cmp.Or(cmp.Compare(kubeport.Rank(a.name, ""), kubeport.Rank(b.name, "")), cmp.Compare(a.number, b.number))
	})
	return all
}

// add appends a port under a free name, and reports whether there was room.
func (all *ports) add(p port) bool {
	if len(*all) == maxPorts {
		return false
	}
	for len(*all) > 0 && p.name == "" || slices.ContainsFunc(*all, func(other port) bool { return other.name == p.name }) {
		p.name = Label(cmp.Or(p.name, "port") + "-" + p.target.String())
	}
	*all = append(*all, p)
	return true
}

// find returns the index of a port, or else of one with the same target, or -1.
func (all *ports) find(p port) int {
	if at := slices.Index(*all, p); at >= 0 {
		return at
	}
	return slices.IndexFunc(*all, func(other port) bool { return other.target == p.target })
}

// defined returns the named ports of the definition. Their numbers select them on a virtual address.
func (all *ports) defined(members []member) []*pb.Port {
	var out []*pb.Port
	for i, p := range *all {
		if p.name == "" {
			continue
		}
		// An instance that lacks a port would be called on the number in the definition.
		lacking := slices.ContainsFunc(members, func(m member) bool { return p.on(m.pod) == 0 })
		if lacking || slices.ContainsFunc((*all)[:i], func(other port) bool { return other.number == p.number }) {
			p.number = 0
		}
		out = append(out, &pb.Port{Name: p.name, Port: uint32(p.number), Protocol: p.protocol})
	}
	slices.SortFunc(out, func(a, b *pb.Port) int { return strings.Compare(a.GetName(), b.GetName()) })
	return out
}

// frontend maps the ports of a Service to those of the service.
func (all *ports) frontend(s *corev1.Service) []*pb.FrontendPort {
	var out []*pb.FrontendPort
	for _, p := range tcpPorts(s) {
		if at := all.find(p); at == 0 {
			out = append(out, &pb.FrontendPort{Port: uint32(p.number)})
		} else if at > 0 {
			out = append(out, &pb.FrontendPort{Port: uint32(p.number), Name: (*all)[at].name})
		}
	}
	slices.SortFunc(out, func(a, b *pb.FrontendPort) int { return cmp.Compare(a.GetPort(), b.GetPort()) })
	return out
}

// protocolOf reads appProtocol, or else a name of the form PROTOCOL[-SUFFIX].
func protocolOf(appProtocol *string, name string) pb.Protocol {
	word, _, _ := strings.Cut(name, "-")
	if appProtocol != nil {
		word = strings.ToLower(*appProtocol)
	} else if strings.HasPrefix(name+"-", "grpc-web-") {
		word = "grpc-web"
	}
	switch word {
	case "http", "grpc-web", "kubernetes.io/ws":
		return pb.Protocol_PROTOCOL_HTTP
	case "http2", "h2c", "kubernetes.io/h2c":
		return pb.Protocol_PROTOCOL_HTTP2
	case "grpc":
		return pb.Protocol_PROTOCOL_GRPC
	default:
		return pb.Protocol_PROTOCOL_TCP
	}
}
