package inject

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"supercluster/xds/redirect"
)

const excludeInboundFlag = "--exclude-inbound-port="

// DecidesBypass reports whether Bypass reads an argument of an injected container.
func DecidesBypass(arg string) bool {
	return arg == transparentFlag || strings.HasPrefix(arg, excludeInboundFlag)
}

// Bypass says how the callers of a Service can reach a pod without passing its sidecar, or returns nothing.
func Bypass(pod *corev1.Pod, s *corev1.Service) string {
	if RunsAs(pod) == "" {
		return "has no sidecar"
	}
	if !slices.Contains(proxyOf(pod).Args, transparentFlag) {
		return "does not redirect connections to its sidecar"
	}
	excluded, err := redirect.ParsePorts("", excludedPorts(pod)...)
	if err != nil {
		return "has an invalid list of ports that are excluded from its sidecar"
	}
	for _, p := range s.Spec.Ports {
		switch number := targetNumber(pod, p); {
		case number == 0:
		case !IsTCP(p.Protocol):
			return fmt.Sprintf("receives %s on port %d, which passes no sidecar", p.Protocol, number)
		case slices.ContainsFunc(excluded, func(r redirect.PortRange) bool { return r.Contains(uint16(number)) }):
			return fmt.Sprintf("excludes port %d from its sidecar", number)
		}
	}
	return ""
}

func excludedPorts(pod *corev1.Pod) (all []string) {
	for _, c := range pod.Spec.InitContainers {
		for _, arg := range c.Args {
			if list, ok := strings.CutPrefix(arg, excludeInboundFlag); ok && c.Name == InitContainer {
				all = append(all, list)
			}
		}
	}
	return all
}

// targetNumber returns the port of a pod that a port of a Service leads to, or 0.
func targetNumber(pod *corev1.Pod, p corev1.ServicePort) int32 {
	if p.TargetPort.StrVal == "" {
		return cmp.Or(p.TargetPort.IntVal, p.Port)
	}
	for _, c := range Applications(pod) {
		for _, declared := range c.Ports {
			if declared.Name == p.TargetPort.StrVal {
				return declared.ContainerPort
			}
		}
	}
	return 0
}
