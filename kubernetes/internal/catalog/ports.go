package catalog

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/inject"
	"supercluster/registry/kubeport"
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
	// tls is set if the port is known to carry TLS.
	tls bool
	// undeclared is set if the port is TCP only because nothing names its protocol.
	undeclared bool
	// extra is set if no Service that leads to the service has the port, so that only its owners have it.
	extra bool
}

// ports starts with the default port.
type ports []port

// on returns the number that a port has in a pod, or 0.
func (p port) on(m member) uint32 {
	if p.extra && !m.owner() {
		return 0
	}
	return uint32(inject.PortNumber(p.target, inject.Applications(m.pod)...))
}

// collectPorts returns the ports of all Services that lead to a service or select one of its owners.
func (b *builder) collectPorts(fronts []*corev1.Service, members []member) ports {
	var others []*corev1.Service
	for _, m := range members {
		for _, s := range m.selecting {
			if m.owner() && !slices.Contains(fronts, s) && !slices.Contains(others, s) {
				others = append(others, s)
			}
		}
	}
	slices.SortFunc(others, inject.Precedence)
	var all ports
	for i, s := range slices.Concat(fronts, others) {
		for _, p := range tcpPorts(s) {
			p.extra = i >= len(fronts)
			switch {
			case inject.ReservedPort(p.target.IntVal):
				b.Plan.Warn(s, InvalidPort, "Port %d is not registered, because the sidecar needs its target port %s", p.number, &p.target)
			case i > 0 && all.find(p) >= 0:
			case !all.add(p):
				b.Plan.Warn(s, InvalidPort, "Some ports are not registered, because service %s can have at most %d", fronts[0].Name, maxPorts)
			}
		}
	}
	headless := slices.ContainsFunc(fronts, inject.Headless)
	for _, m := range members {
		if headless && !m.owner() || m.owner() && slices.ContainsFunc(m.selecting, inject.Headless) {
			b.addContainerPorts(&all, fronts, m)
		}
	}
	all.passTLS(fronts, members)
	if b.HasHTTPRules(fronts[0].Name) { // the service cannot have them, and their own Services do
		return slices.DeleteFunc(all, func(p port) bool { return p.extra && p.protocol == pb.Protocol_PROTOCOL_TCP })
	}
	return all
}

// leadsTo reports whether a Service lists a port of a pod.
func leadsTo(s *corev1.Service, m member, number uint32) bool {
	return number != 0 && slices.ContainsFunc(tcpPorts(s), func(p port) bool { return p.on(m) == number })
}

// belongsToOther reports whether a pod is a member of a Service, apart from some, that lists one of its ports.
func (b *builder) belongsToOther(m member, number uint32, except ...*corev1.Service) bool {
	return slices.ContainsFunc(m.selecting, func(s *corev1.Service) bool {
		return !slices.Contains(except, s) && leadsTo(s, m, number) &&
			slices.ContainsFunc(b.members[s.Name], func(other member) bool { return other.pod == m.pod })
	})
}

// passTLS turns a port into TCP if any Service of its pods also sends TLS to its target.
func (all *ports) passTLS(fronts []*corev1.Service, members []member) {
	services := slices.Clone(fronts)
	for _, m := range members {
		for _, s := range m.selecting {
			if !slices.Contains(services, s) {
				services = append(services, s)
			}
		}
	}
	for _, s := range services {
		for _, secure := range slices.DeleteFunc(tcpPorts(s), func(p port) bool { return !p.tls }) {
			for i, p := range *all {
				shares := func(m member) bool { return p.on(m) != 0 && p.on(m) == secure.on(m) && slices.Contains(m.selecting, s) }
				if p.target == secure.target && slices.Contains(fronts, s) || slices.ContainsFunc(members, shares) {
					(*all)[i].protocol, (*all)[i].undeclared = pb.Protocol_PROTOCOL_TCP, false
				}
			}
		}
	}
}

// assumeHTTP turns the undeclared ports that HTTP rules cover into HTTP. As TCP, they would be rejected or closed.
func (b *builder) assumeHTTP(all ports, fronts []*corev1.Service, members []member) {
	for i, p := range all {
		if !p.undeclared {
			continue
		}
		if service := b.ruledBy(p, fronts, members); service != "" {
			all[i].protocol = pb.Protocol_PROTOCOL_HTTP
			b.Plan.Warn(fronts[0], AssumedHTTP, "The target port %s declares no protocol. It is treated as HTTP, because an intention for %s "+
				"has HTTP rules. Set its appProtocol. For another protocol, also remove those rules", &p.target, service)
		}
	}
}

// ruledBy returns a service with HTTP rules that apply to a port, or "".
func (b *builder) ruledBy(p port, fronts []*corev1.Service, members []member) string {
	for _, s := range fronts {
		if own := tcpPorts(s); b.HasHTTPRules(s.Name) && (s == fronts[0] || own.find(p) >= 0) {
			return s.Name
		}
	}
	for _, m := range members {
		own := b.service(inject.RunsAs(m.pod))
		if own != nil && b.HasHTTPRules(own.Name) && leadsTo(own, m, p.on(m)) && !slices.Contains(b.Plan.Bound, m.pod) {
			return own.Name
		}
		for _, s := range m.selecting {
			if b.HasHTTPRules(s.Name) && leadsTo(s, m, p.on(m)) {
				return s.Name
			}
		}
	}
	return ""
}

// tcpWords are the names of ports that declare a protocol other than HTTP.
var tcpWords = []string{
	"tcp", "tls", "https", "redis", "valkey", "memcache", "memcached", "mysql", "mariadb", "mongo", "mongodb", "postgres", "postgresql",
	"mssql", "cql", "amqp", "amqps", "mqtt", "mqtts", "kafka", "nats", "zookeeper", "ldap", "ldaps", "smtp", "ssh", "dns",
}

// isUndeclared reports whether neither appProtocol nor the name of a port gives its protocol.
func isUndeclared(appProtocol *string, name string) bool {
	return appProtocol == nil && protocolOf(nil, name) == pb.Protocol_PROTOCOL_TCP && !slices.Contains(tcpWords, protocolWord(nil, name))
}

// carriesTLS reports whether the protocol, the name or the number of a port says so.
func carriesTLS(p corev1.ServicePort) bool {
	word := protocolWord(p.AppProtocol, p.Name)
	return word == "https" || word == "tls" || word == "kubernetes.io/wss" ||
		p.Port == 443 && p.Name != "" && protocolOf(p.AppProtocol, p.Name) == pb.Protocol_PROTOCOL_TCP
}

// addContainerPorts adds the ports that only a pod declares. The callers of a headless Service can use any of them.
// A port that another Service lists is left to that one.
func (b *builder) addContainerPorts(all *ports, fronts []*corev1.Service, m member) {
	pod, extra := m.pod, !slices.ContainsFunc(fronts, inject.Headless)
	for _, c := range inject.Applications(pod) {
		for _, p := range c.Ports {
			known := slices.ContainsFunc(*all, func(other port) bool { return other.on(m) == uint32(p.ContainerPort) })
			taken := known || b.belongsToOther(m, uint32(p.ContainerPort), fronts...)
			if taken || !inject.IsTCP(p.Protocol) || inject.ReservedPort(p.ContainerPort) {
				continue
			}
			if !all.add(port{
				name: p.Name, number: p.ContainerPort, target: intstr.FromInt32(p.ContainerPort),
				protocol: protocolOf(nil, p.Name), undeclared: isUndeclared(nil, p.Name), extra: extra,
			}) {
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
			all = append(all, port{
				name: p.Name, number: p.Port, target: cmp.Or(p.TargetPort, intstr.FromInt32(p.Port)),
				protocol: protocolOf(p.AppProtocol, p.Name), tls: carriesTLS(p), undeclared: isUndeclared(p.AppProtocol, p.Name),
			})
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
		lacking := slices.ContainsFunc(members, func(m member) bool { return p.on(m) == 0 })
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

// protocolWord reads appProtocol, or else a name of the form PROTOCOL[-SUFFIX].
func protocolWord(appProtocol *string, name string) string {
	word, _, _ := strings.Cut(name, "-")
	if appProtocol != nil {
		word = strings.ToLower(*appProtocol)
	} else if strings.HasPrefix(name+"-", "grpc-web-") {
		word = "grpc-web"
	}
	return word
}

func protocolOf(appProtocol *string, name string) pb.Protocol {
	switch protocolWord(appProtocol, name) {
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
