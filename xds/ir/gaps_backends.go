package ir

import (
	"cmp"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// BackendWarnings says where the PROXY protocol, a connection or a proxy check does not work as written. The record is a
// gateway, a route, a service or a resilience policy, and the view has it already.
func BackendWarnings(v *registry.View, record any) (all []string) {
	switch m := record.(type) {
	case *pb.Gateway:
		for _, l := range m.GetListeners() {
			all = append(all, connectionGaps(v, registry.NamespaceOf(m.GetTenant(), m.GetNamespace()), policy.ForwardedServices(l))...)
		}
		return Bounded(append(all, headerGaps(v, m, nil)...))
	case *pb.Route:
		all = connectionGaps(v, registry.NamespaceOf(m.GetTenant(), m.GetNamespace()), slices.Concat(m.GetBackends(), mirrorBackends(m)))
		return Bounded(append(all, routeProtocolGaps(v, m)...))
	case *pb.Service:
		k := registry.ServiceOf(m.GetTenant(), m.GetNamespace(), m.GetName())
		if m.GetTls() != nil {
			all = replacedConnections(v, k)
		}
		all = append(all, protocolGaps(v, k)...)
		if m.GetProxyProtocol() == pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
			return Bounded(all)
		}
		for _, g := range gatewaysFor(v, k.In()) {
			all = append(all, headerGaps(v, g, &k)...)
		}
		s, ok := v.Service(k)
		if ok && m.GetProxyProtocol() == pb.ProxyProtocol_PROXY_PROTOCOL_V1 && slices.ContainsFunc(s.Local(), func(i *registry.InstanceView) bool { return i.Socket() != "" }) {
			all = append(all, "instances at Unix sockets receive version 2 of the PROXY protocol, because Envoy cannot send them version 1")
		}
		return Bounded(all)
	case *pb.Resilience:
		return Bounded(checkGaps(v, m))
	}
	return nil
}

// connectionGaps names the services whose own TLS is used instead of that of a backend.
func connectionGaps(v *registry.View, in registry.NamespaceKey, backends []*pb.Backend) (all []string) {
	for _, b := range backends {
		if b.GetConnection().GetTls() == nil {
			continue
		}
		if s, ok := v.Service(registry.ServiceOf(in.Tenant, cmp.Or(b.GetNamespace(), in.Namespace), b.GetService())); ok && s.Definition.GetTls() != nil {
			all = append(all, fmt.Sprintf("connection.tls is not used for service %q, because its definition has `tls`", b.GetService()))
		}
	}
	return all
}

// replacedConnections names the routes and gateways whose `connection.tls` yields to the TLS of a service.
func replacedConnections(v *registry.View, k registry.ServiceKey) (all []string) {
	note := func(kind, name, namespace string, backends []*pb.Backend) {
		in := registry.NamespaceOf(k.Tenant, namespace)
		if slices.ContainsFunc(backends, func(b *pb.Backend) bool {
			return b.GetConnection().GetTls() != nil && b.GetService() == k.Name && cmp.Or(b.GetNamespace(), in.Namespace) == k.Namespace
		}) {
			all = append(all, fmt.Sprintf("%s %q%s uses the `tls` of this service instead of its connection.tls", kind, name, inOther(in, k.In())))
		}
	}
	for _, rv := range v.RoutesTo(k.In(), k.Name) {
		note("route", rv.Route.GetName(), rv.Route.GetNamespace(), slices.Concat(rv.Route.GetBackends(), mirrorBackends(rv.Route)))
	}
	for _, g := range gatewaysFor(v, k.In()) {
		for _, l := range g.GetListeners() {
			note("gateway", g.GetName(), g.GetNamespace(), policy.ForwardedServices(l))
		}
	}
	return slices.Compact(all)
}

// headerGaps names the listeners that cannot send a PROXY header to a service; with `only`, just to that one.
func headerGaps(v *registry.View, g *pb.Gateway, only *registry.ServiceKey) (all []string) {
	for _, l := range g.GetListeners() {
		for _, f := range policy.ForwardedServices(l) {
			s, ok := v.Service(ForwardedService(g, f))
			if !ok || only != nil && *only != s.Key || s.Definition.GetProxyProtocol() == pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
				continue
			}
			path := fmt.Sprintf("listener %q of gateway %q", l.GetName(), g.GetName())
			if l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP {
				all = append(all, fmt.Sprintf("%s forwards UDP, so service %q receives no PROXY header from it", path, f.GetService()))
			} else if isAnonymous(l) {
				all = append(all, fmt.Sprintf("%s closes all connections for service %q: its clients have no address for the PROXY header, unless the listener has proxy_protocol too",
					path, f.GetService()))
			}
		}
	}
	return all
}

// isAnonymous reports whether the clients of a listener have no address.
func isAnonymous(l *pb.GatewayListener) bool {
	return valid.IsSocket(l.GetAddress()) && !l.GetProxyProtocol()
}

// checkGaps names the services that a proxy check does not probe as it says.
func checkGaps(v *registry.View, p *pb.Resilience) (all []string) {
	check, target := ProxyCheckOf(p), registry.TargetOf(p)
	if check == nil {
		return nil
	}
	keys := []registry.ServiceKey{target.Service(target.Name)}
	if target.Kind != pb.TargetKind_TARGET_KIND_SERVICE {
		keys = appendServices(nil, v, target.NamespaceKey)
	}
	for _, k := range keys {
		s, ok := v.Service(k)
		if !ok {
			continue
		}
		if _, has := s.Protocol(check.GetPort()); !has && len(s.Instances) > 0 {
			all = append(all, fmt.Sprintf("service %q has no port %q, so proxy_check probes the port that receives the traffic", k.Name, check.GetPort()))
		}
		if protocol, _ := s.Protocol(""); check.GetType() == pb.CheckType_CHECK_TYPE_GRPC && !UsesHTTP2(protocol) {
			all = append(all, fmt.Sprintf("proxy_check only opens a connection to service %q, because a grpc check requires the protocol grpc or http2", k.Name))
		}
		if s.Mesh.Any() && check.GetPort() == "" {
			all = append(all, fmt.Sprintf("proxy_check skips the instances of service %q that are called with mutual TLS: set `port` to probe them directly", k.Name))
		}
	}
	return all
}

// UsesHTTP2 reports whether proxies connect to a port of a protocol with HTTP/2.
func UsesHTTP2(p pb.Protocol) bool {
	return p == pb.Protocol_PROTOCOL_GRPC || p == pb.Protocol_PROTOCOL_HTTP2
}

// denyGap says what becomes of the `deny` rules of a policy on a listener that forwards; empty if they work
// in full. It agrees with deniedBy.
func denyGap(p *pb.Access, name string) string {
	switch {
	case !slices.ContainsFunc(p.GetDeny(), ruleNeedsHTTP):
		return ""
	case forService(p):
		return fmt.Sprintf("the `deny` rules of %s that require HTTP reject all of their `clients`, or everybody if they list none", name)
	default:
		return fmt.Sprintf("it ignores the `deny` rules of %s that require HTTP", name)
	}
}
