package catalog

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

const externalPortPrefix = "port-"

func externalPortName(number int32) string { return fmt.Sprint(externalPortPrefix, number) }

// ExternalPort returns the port of a Service of the type ExternalName for which an instance has a named port.
func ExternalPort(service, name string) (ServicePort, bool) {
	number, err := strconv.ParseUint(strings.TrimPrefix(name, externalPortPrefix), 10, 16)
	return ServicePort{Service: service, Port: int32(number)}, err == nil
}

// ExternalBackend returns the backend for a Service of the type ExternalName whose name has some addresses. It has the ports that
// are used, even those that the Service does not declare.
func ExternalBackend(s *corev1.Service, used []ServicePort, addresses []netip.Addr) Backend {
	b, slice := Backend{Service: s.DeepCopy(), Used: used}, &discoveryv1.EndpointSlice{}
	b.Spec.Ports, b.Spec.Selector, b.Slices = nil, nil, []*discoveryv1.EndpointSlice{slice}
	for _, key := range used {
		port, target := corev1.ServicePort{Name: externalPortName(key.Port), Port: key.Port, Protocol: corev1.ProtocolTCP}, key.Port
		if slices.ContainsFunc(b.Spec.Ports, func(other corev1.ServicePort) bool { return other.Port == key.Port }) {
			continue
		}
		for _, declared := range routable(s) {
			if declared.Port == key.Port && declared.Protocol != corev1.ProtocolUDP && declared.TargetPort.IntVal != 0 {
				target = declared.TargetPort.IntVal
			}
		}
		b.Spec.Ports, slice.Ports = append(b.Spec.Ports, port), append(slice.Ports, discoveryv1.EndpointPort{Name: &port.Name, Port: &target})
	}
	for _, address := range addresses {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{address.String()}})
	}
	return b
}
