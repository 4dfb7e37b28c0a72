package ir

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// GatewayClient is the header that a gateway overwrites with the address of its client.
const GatewayClient = "x-envoy-external-address"

// ClientForger names what can write GatewayClient in the requests that gateways send to a service, or returns nothing.
// The policies for gateways and listeners do not count, because whoever runs a gateway decides whom it reports anyway.
func ClientForger(v *registry.View, k registry.ServiceKey) string {
	for ns := range v.Namespaces(k.Tenant) {
		for g := range v.Gateways(k.Tenant, ns.GetName()) {
			if forwardsTo(g.Message, k) {
				return "a gateway that forwards connections"
			}
		}
	}
	targets := Upstream{Service: k}.targets()
	for _, r := range v.RoutesTo(k.In(), k.Name) {
		for _, b := range r.Route.GetBackends() {
			if h := b.GetRequestHeaders(); writesClient(&pb.HeaderChange{Set: h.GetSet(), Add: h.GetAdd()}) {
				return "the header changes of a route"
			}
		}
		targets = append(targets, targetsOf(registry.NamespaceOf(r.Key.Tenant, r.Key.Namespace), "", "", r.Route, nil)...)
	}
	for _, target := range targets {
		if p, ok := v.TrafficPolicyFor(record.KindTransform, target); ok {
			if t := p.Policy.(*pb.Transform); t.GetLua() != "" || t.GetExtProc() != nil || writesClient(t.GetRequest().GetHeaders()) {
				return "a transform"
			}
		}
		p, ok := v.TrafficPolicyFor(record.KindAccess, target)
		if ok && slices.ContainsFunc(p.Policy.(*pb.Access).GetExternal().GetTake(), isClient) {
			return "an external authorization service"
		}
	}
	return ""
}

func isClient(header string) bool { return strings.EqualFold(header, GatewayClient) }

func writesClient(h *pb.HeaderChange) bool {
	return slices.ContainsFunc(policy.WrittenHeaders(h), isClient) ||
		slices.ContainsFunc(h.GetReplace(), func(r *pb.HeaderReplacement) bool { return isClient(r.GetName()) })
}

// NamesClients reports whether a policy has a rule with `clients`.
func NamesClients(p *pb.Access) bool {
	return slices.ContainsFunc(slices.Concat(p.GetAllow(), p.GetDeny()), func(r *pb.AccessRule) bool { return len(r.GetClients()) > 0 })
}

// gatewayWarnings says where the sidecars of a service reject gateways because they cannot tell their clients.
func gatewayWarnings(v *registry.View, s *registry.ServiceView, p *pb.Access) (all []string) {
	forged := func(k registry.ServiceKey, rules string) {
		if by := ClientForger(v, k); by != "" {
			all = append(all, fmt.Sprintf("%s can write the client address that gateways report to service %q, so %s match every client "+
				"of a gateway if they deny, and none if they allow", by, k.Name, rules))
		}
	}
	if slices.ContainsFunc(p.GetDeny(), func(r *pb.AccessRule) bool { return len(r.GetPaths()) > 0 && len(r.GetClients()) > 0 }) {
		forged(s.Key, "the `clients` of deny rules with `paths`")
	}
	own := InboundAccess{Levels: &pb.AccessLevels{Levels: []*pb.Access{p}}}
	for _, n := range neighbors(v, s) {
		theirs := []InboundAccess{{Levels: destinationLevels(v, n.service)}}
		switch {
		case len(exposing(v, n.service)) == 0:
		case !n.tcp && NamesClients(p):
			forged(n.service, "on the port that it shares, this policy's `clients`")
		case n.tcp && !InboundForwarding(theirs).Same(InboundForwarding(append(theirs, own))):
			all = append(all, fmt.Sprintf("the connections of gateways to service %q are rejected, because it shares a TCP port with service %q: "+
				"give it an access policy with the same `clients`, or declare the port as HTTP", n.service.Name, s.Key.Name))
		}
	}
	return all
}

// neighbor is another service that leads to a port of a sidecar.
type neighbor struct {
	service registry.ServiceKey
	tcp     bool
}

func neighbors(v *registry.View, s *registry.ServiceView) (all []neighbor) {
	for _, i := range s.Local() {
		numbers := registry.PortNumbers(s, i)
		for other := range v.InstancesAt(s.Key.In(), i.Instance.GetAddress()) {
			o, ok := v.Service(other.Key.Service)
			if !ok || o.Key == s.Key || other.Key.ID != i.Key.ID || registry.IdentityOf(other.Instance) != registry.IdentityOf(i.Instance) {
				continue
			}
			for _, name := range append([]string{""}, o.Ports()...) {
				number, _ := o.Port(other, name)
				protocol, _ := o.Protocol(name)
				if n := (neighbor{o.Key, protocol == pb.Protocol_PROTOCOL_TCP}); slices.Contains(numbers, number) && !slices.Contains(all, n) {
					all = append(all, n)
				}
			}
		}
	}
	return all
}
