package gatewayapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// checkSidecars reports why the TLS that an annotation asks for would not reach pods with sidecars. tunneled is set if the
// proxies start that TLS themselves.
func (a *annotations) checkSidecars(name string, tunneled bool) {
	if !a.cluster.injects(a.in.Namespace) {
		return
	}
	if tunneled && !a.builtin {
		a.differs(name, "Envoy cannot send TLS through a sidecar, so pods with one receive no requests. Use the engine builtin")
		return
	}
	backends := []*field{a.in.spec.get("defaultBackend")}
	for _, rule := range a.in.spec.get("rules").items() {
		for _, path := range rule.get("http", "paths").items() {
			backends = append(backends, path.get("backend"))
		}
	}
	for _, f := range backends {
		to, number := a.cluster.backendOf(a.in.Namespace, f)
		if to.Name == "" || !to.is("", "Service") {
			continue
		}
		if service := a.cluster.find(to); service != nil && expectsPlainHTTP(service, number) {
			a.differs(name, fmt.Sprintf("sidecars expect plain HTTP on port %d of %s, so TLS fails. Set its appProtocol to https", number, to))
			return
		}
	}
}

func (c *cluster) injects(name string) bool {
	namespace := c.find(Reference{Kind: "Namespace", Name: name})
	return namespace != nil && namespace.root.get("metadata", "labels", "supercluster.io/inject").value() == "enabled"
}

// checkPolicySidecars reports why the TLS of a BackendTLSPolicy would not reach the pods of a Service that have sidecars.
func (c *cluster) checkPolicySidecars(s *served, p *tlsPolicy, to Reference) {
	if !to.is("", "Service") || !c.injects(to.Namespace) {
		return
	}
	const reason = "SidecarConflict"
	service := c.find(to)
	for _, port := range service.spec.get("ports").items() {
		switch number := port.get("port").number(0); {
		case c.tlsPolicyFor(to, port.get("name").value()) != p:
		case expectsPlainHTTP(service, number):
			c.warn(p.Reference, reason, "Port %d of %s is declared as HTTP, so sidecars pass its requests on without TLS. "+
				"Set its appProtocol to https", number, to)
		case s.out.Parameters.Engine != "builtin":
			c.warn(p.Reference, reason, "Envoy cannot send TLS through a sidecar, so pods with one receive no requests from %s on port %d. "+
				"Use the engine builtin", s.Reference, number)
		}
	}
}

// expectsPlainHTTP reports whether a port is declared as HTTP, and no port of the Service sends TLS to the same target.
func expectsPlainHTTP(service *object, number uint32) bool {
	word := func(port *field) string {
		prefix, _, _ := strings.Cut(port.get("name").value(), "-")
		return cmp.Or(strings.TrimPrefix(strings.ToLower(port.get("appProtocol").value()), "kubernetes.io/"), prefix)
	}
	isHTTP := func(port *field) bool {
		return slices.Contains([]string{"http", "http2", "h2c", "ws", "grpc", "grpc-web"}, word(port))
	}
	target := func(port *field) string { return port.get("targetPort").or(port.get("port").value()) }
	declared := servicePort(service, number, "TCP")
	return declared != nil && isHTTP(declared) && !slices.ContainsFunc(service.spec.get("ports").items(), func(other *field) bool {
		secure := slices.Contains([]string{"https", "tls", "wss"}, word(other)) || other.get("port").number(0) == 443 && !isHTTP(other)
		return secure && target(other) == target(declared)
	})
}
