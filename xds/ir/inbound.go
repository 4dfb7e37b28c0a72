package ir

import (
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/policy"
	"supercluster/xds/merging"
)

// InboundAccess is an access policy with at_destination, as the sidecars of its service enforce it.
type InboundAccess struct {
	// Levels end with the policy. More general ones precede it if its rules need the credentials that they verify.
	Levels *pb.AccessLevels
	// Gateways are the namespaces whose gateways lead to the service, and so have checked their requests. They are sorted.
	// If there are any, the gateways of other tenants that serve the service's namespace count too.
	Gateways []string
	// Forgeable is set if others than the gateway can write GatewayClient; see ClientForger. It depends on the called service.
	Forgeable bool
}

// InboundAccessOf returns what the sidecars of a service enforce, if anything.
func InboundAccessOf(v *registry.View, k registry.ServiceKey) (InboundAccess, bool) {
	levels := destinationLevels(v, k)
	if levels == nil {
		return InboundAccess{}, false
	}
	return InboundAccess{Levels: levels, Gateways: gatewaysTo(v, k)}, true
}

// Same reports whether two are equal.
func (a InboundAccess) Same(o InboundAccess) bool {
	return merging.SameMessage(a.Levels, o.Levels) && slices.Equal(a.Gateways, o.Gateways) && a.Forgeable == o.Forgeable
}

// ClientsOnly returns the policy without what only a request can show, which would close the TCP port of another Service.
func (a InboundAccess) ClientsOnly() InboundAccess {
	levels := a.Levels.GetLevels()
	own := levels[len(levels)-1]
	reduced := &pb.Access{Deny: slices.DeleteFunc(slices.Clone(own.GetDeny()), ruleNeedsHTTP)}
	if !slices.ContainsFunc(own.GetAllow(), func(r *pb.AccessRule) bool { return len(r.GetClients()) == 0 }) {
		for _, r := range own.GetAllow() {
			reduced.Allow = append(reduced.Allow, &pb.AccessRule{Clients: r.GetClients()})
		}
	}
	a.Levels = &pb.AccessLevels{Levels: []*pb.Access{reduced}}
	return a
}

// SameInboundPolicies reports whether the sidecars of a service enforce the same access policies in two views.
func SameInboundPolicies(a, b *registry.View, k registry.ServiceKey) bool {
	return merging.SameMessage(destinationLevels(a, k), destinationLevels(b, k))
}

// InboundPolicies returns the policies that a request must pass for all of some entries.
func InboundPolicies(all []InboundAccess) Policies {
	var levels []*pb.Access
	for _, a := range all {
		levels = append(levels, a.Levels.GetLevels()...)
	}
	if len(levels) == 0 {
		return Policies{}
	}
	return Policies{Access: &pb.AccessLevels{Levels: levels}}
}

// Clusters returns the clusters that the policies call, whether they exist or not.
func (a InboundAccess) Clusters() []string { return Policies{Access: a.Levels}.accessClusters() }

// InboundForwarding returns the clients that some entries admit to a TCP port. One that requires HTTP admits none.
func InboundForwarding(all []InboundAccess) (f Forwarding) {
	for _, level := range InboundPolicies(all).Access.GetLevels() {
		if clients, everybody := admittedAs(level, true); !everybody {
			f.restrict(clients)
		}
		f.deny(deniedBy(level, true))
	}
	return f.Exact()
}

// destinationLevels returns InboundAccess.Levels, or nil if the sidecars of a service enforce no access policy.
func destinationLevels(v *registry.View, k registry.ServiceKey) *pb.AccessLevels {
	p, ok := v.TrafficPolicyFor(record.KindAccess, k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name))
	if !ok || !p.Policy.(*pb.Access).GetAtDestination() {
		return nil
	}
	own := p.Policy.(*pb.Access)
	var levels []*pb.Access
	if unverified(own, policy.TakesClaims(own), policy.TakesConsumers(own)) != "" {
		levels = slices.DeleteFunc(access(v, general(k.In())).GetLevels(), func(level *pb.Access) bool {
			return !policy.TakesClaims(level) && !policy.TakesConsumers(level)
		})
	}
	return &pb.AccessLevels{Levels: append(levels, own)}
}

// gatewaysTo returns InboundAccess.Gateways. Whoever runs a gateway can use its certificate for any request, so a gateway
// counts only if the service is in its namespace or has been exposed through it.
func gatewaysTo(v *registry.View, k registry.ServiceKey) []string {
	all := append(exposing(v, k), k.Namespace)
	slices.Sort(all)
	return slices.Compact(all)
}

// exposing returns the namespaces with a gateway that leads to a service.
func exposing(v *registry.View, k registry.ServiceKey) (all []string) {
	routes := map[registry.NamespaceKey][]*pb.Route{}
	for _, r := range v.RoutesTo(k.In(), k.Name) {
		in := registry.NamespaceOf(r.Key.Tenant, r.Key.Namespace)
		routes[in] = append(routes[in], r.Route)
	}
	for ns := range v.Namespaces(k.Tenant) {
		for g := range v.Gateways(k.Tenant, ns.GetName()) {
			if gatewayLeadsTo(v, g.Message, k, routes) {
				all = append(all, ns.GetName())
				break
			}
		}
	}
	return all
}

// gatewayLeadsTo reports whether a gateway forwards connections to a service, or serves one of its routes.
func gatewayLeadsTo(v *registry.View, g *pb.Gateway, k registry.ServiceKey, routes map[registry.NamespaceKey][]*pb.Route) bool {
	own := registry.NamespaceOf(g.GetTenant(), g.GetNamespace())
	for _, in := range append(registry.ServedNamespaces(own, g), own) {
		for range ServedBy(v, slices.Values(routes[in]), own.Target(pb.TargetKind_TARGET_KIND_GATEWAY, g.GetName())) {
			return true
		}
	}
	return forwardsTo(g, k)
}

func forwardsTo(g *pb.Gateway, k registry.ServiceKey) bool {
	return slices.ContainsFunc(g.GetListeners(), func(l *pb.GatewayListener) bool {
		return slices.ContainsFunc(policy.ForwardedServices(l), func(b *pb.Backend) bool {
			to := forwardPin(b, registry.NamespaceOf(g.GetTenant(), g.GetNamespace()).Namespace).service
			return to.Namespace == k.Namespace && to.Name == k.Name
		})
	})
}

// noteDestination records what the sidecars of the service among some targets check.
func (p *Policies) noteDestination(v *registry.View, targets []registry.TargetKey) {
	at := slices.IndexFunc(targets, func(t registry.TargetKey) bool { return t.Kind == pb.TargetKind_TARGET_KIND_SERVICE })
	if at < 0 || !slices.ContainsFunc(p.Access.GetLevels(), (*pb.Access).GetAtDestination) {
		return
	}
	if s, ok := v.Service(targets[at].Service(targets[at].Name)); ok && s.Mesh.Sidecars > 0 {
		p.Destination, p.AllSidecars = destinationLevels(v, s.Key), allSidecars(s)
	}
}

// allSidecars reports whether every instance enforces at_destination. Another region may run a release that ignores it.
func allSidecars(s *registry.ServiceView) bool {
	return s.LocalMesh.Sidecars > 0 && s.LocalMesh.Sidecars == len(s.Instances)
}

// ForWorkload returns the host for proxies with a workload identity. The destination trusts such a gateway, and such
// a sidecar always calls the destination's sidecar, to which it can leave the check.
func (h Host) ForWorkload(gateway bool) Host {
	backendChecks := func(b Backend) bool { return b.Policies.Destination != nil }
	if !slices.ContainsFunc(h.Routes, func(r Route) bool {
		return r.Policies.Destination != nil || slices.ContainsFunc(r.Backends, backendChecks)
	}) {
		return h
	}
	h.Routes = slices.Clone(h.Routes)
	for n := range h.Routes {
		r := &h.Routes[n]
		r.Backends = slices.Clone(r.Backends)
		r.Policies.checkOnce(gateway)
		for b := range r.Backends {
			r.Backends[b].Policies.checkOnce(gateway)
		}
	}
	return h
}

// checkOnce keeps a sidecar's check if another policy may use the identity that it verifies.
func (p *Policies) checkOnce(gateway bool) {
	levels := p.Access.GetLevels()
	switch last := len(levels) - 1; {
	case gateway:
		p.Destination = nil
	case p.Destination == nil || !p.AllSidecars || p.Limit != nil || p.Transform != nil || !levels[last].GetAtDestination():
	case last == 0:
		p.Access = nil
	default:
		p.Access = &pb.AccessLevels{Levels: levels[:last]}
	}
}

// DestinationWarnings says where the sidecars of a service cannot enforce a policy with at_destination as it is written.
func DestinationWarnings(v *registry.View, p *pb.Access) (all []string) {
	s, ok := v.Service(registry.ServiceOf(p.GetTenant(), p.GetNamespace(), p.GetTarget().GetName()))
	if !ok || !p.GetAtDestination() {
		return nil
	}
	if n := len(s.Instances) - s.Mesh.Sidecars; n > 0 {
		all = append(all, fmt.Sprintf("%d of the %d instances of service %q have no sidecar, so the policy is not enforced for callers "+
			"that connect to them directly", n, len(s.Instances), s.Key.Name))
	}
	isTCP := func(port string) bool {
		protocol, _ := s.Protocol(port)
		return protocol == pb.Protocol_PROTOCOL_TCP && !belongsToOthers(s, port)
	}
	needsHTTP := checksRequests(p) || slices.ContainsFunc(slices.Concat(p.GetAllow(), p.GetDeny()), ruleNeedsHTTP)
	if s.Mesh.Sidecars > 0 && needsHTTP && slices.ContainsFunc(append([]string{""}, s.Ports()...), isTCP) {
		all = append(all, fmt.Sprintf("service %q has a TCP port, on which its sidecars reject the connections that the policy "+
			"could only judge by their requests: declare the port as HTTP", s.Key.Name))
	}
	return append(all, gatewayWarnings(v, s, p)...)
}

// belongsToOthers reports whether all instances have a TCP port only for other Kubernetes Services.
func belongsToOthers(s *registry.ServiceView, port string) bool {
	for _, i := range s.Instances {
		if number, ok := s.Port(i, port); ok && number != 0 && !slices.Contains(intention.OtherTCPPorts(s, i), number) {
			return false
		}
	}
	return true
}
