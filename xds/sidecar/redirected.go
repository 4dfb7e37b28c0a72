package sidecar

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

const redirectedVariant = "redirected-"

// originalDestination is the address of a Port that leads to wherever the caller connected.
var originalDestination = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)

// Redirected describes the inbound connections that the kernel sends to a transparent sidecar. Envoy hands
// those for the sidecar port over to its listener. All others are callers without a certificate.
type Redirected struct {
	Service registry.ServiceKey
	// ID, which may be empty, Variant, Private and HTTP are as in Instance.
	ID, Variant string
	Private     bool
	HTTP        ir.HTTPOptions
	IPv6        bool
	// Ports are those of the registration. The first entry for a number applies, and any other port is TCP.
	Ports []DeclaredPort
	// Shared is set if Ports belong to several services.
	Shared bool
	Access []Access
}

// DeclaredPort is a port whose protocol is known.
type DeclaredPort struct {
	Number   uint16
	Protocol pb.Protocol
}

// IsRedirected reports whether an inbound resource was built by Redirected.Build.
func IsRedirected(name string) bool { return strings.Contains(name, "__"+redirectedVariant) }

// Build returns the resources that enforce a policy on redirected connections. The listener reads nothing
// before it selects a filter chain, so the server may speak first.
func (r *Redirected) Build(policy intention.Policy, dialect resources.Dialect) (Inbound, error) {
	i := r.instance(policy, dialect)
	if dialect.Builtin {
		return r.buildBuiltin(i)
	}
	l := resources.TCPListener(i.listenerName(), i.Listen, corev3.TrafficDirection_INBOUND)
	l.UseOriginalDst = wrapperspb.Bool(true)
	if r.IPv6 {
		l.AdditionalAddresses = []*listenerv3.AdditionalAddress{{Address: resources.SocketAddress(netip.AddrPortFrom(netip.IPv6Unspecified(), resources.InboundPort))}}
	}
	var out Inbound
	filters := map[pb.Protocol][]*listenerv3.Filter{}
	for _, p := range i.Ports {
		// A strict service keeps its routes, which reject the requests on connections that are still open.
		err := out.addPort(i.guarding(r.accessOnAll(p.Protocol)), p)
		if err == nil {
			filters[p.Protocol], _, err = i.filters(p, false)
		}
		if err != nil {
			return out, err
		}
	}
	guards := envoyconf.Deterministic(&listenerv3.FilterChain{Filters: filters[pb.Protocol_PROTOCOL_TCP]})
	shared := map[uint16][]*listenerv3.Filter{}
	for _, number := range r.separatePorts(policy) {
		on := i.onPort(number).guarding(r.accessOn(number))
		p := Port{Name: "port-" + strconv.Itoa(int(number)), Addr: originalDestination, Protocol: r.protocolOf(number)}
		err := out.addPort(on, p)
		shared[number] = nil
		if err == nil && !on.Policy.Strict {
			shared[number], _, err = on.filters(p, false)
		}
		if err != nil {
			return out, err
		}
		if p.Protocol == pb.Protocol_PROTOCOL_TCP {
			guards += envoyconf.Deterministic(&listenerv3.FilterChain{Filters: shared[number]})
		}
	}
	l.FilterChains = r.chains(filters, shared, policy.Strict)
	if len(r.Access) > 0 {
		guards += envoyconf.Deterministic(&listenerv3.Listener{FilterChains: l.GetFilterChains()})
	}
	if err := observeRefusals(i, pb.Protocol_PROTOCOL_TCP, l); err != nil {
		return out, err
	}
	listener, err := resources.EncodeProtected(resources.Listener, l.GetName(), l, strictness(policy), guards)
	if err != nil {
		return out, err
	}
	out.Listener, listener.Intentions = listener, new(i.Policy)
	return out, nil
}

// instance returns an Instance with one port for each protocol. Its policy has only the rules for callers
// without a certificate, so that a change for other callers closes no connection.
func (r *Redirected) instance(policy intention.Policy, dialect resources.Dialect) *Instance {
	policy = policy.MapRules(func(rules []intention.Rule) []intention.Rule {
		return slices.DeleteFunc(slices.Clone(rules), func(rule intention.Rule) bool { return !rule.Has("") })
	})
	i := &Instance{
		Service: r.Service, ID: r.ID, Variant: redirectedVariant + r.Variant, Private: r.Private, HTTP: r.HTTP, Transparent: true,
		Listen: netip.AddrPortFrom(netip.IPv4Unspecified(), resources.InboundPort),
		Ports:  []Port{{Addr: originalDestination, Protocol: pb.Protocol_PROTOCOL_TCP}},
		Policy: policy, Guards: NewGuards(policy), Dialect: dialect,
	}
	for _, d := range r.Ports {
		if !slices.ContainsFunc(i.Ports, func(p Port) bool { return p.Protocol == d.Protocol }) {
			name := strings.ToLower(strings.TrimPrefix(d.Protocol.String(), "PROTOCOL_"))
			i.Ports = append(i.Ports, Port{Name: name, Addr: originalDestination, Protocol: d.Protocol})
		}
	}
	return i
}

// separatePorts returns the ports that do not use the resources of their protocol. They include the HTTP ports of several
// services, so that a new access policy changes only routes, and applies to open connections.
func (r *Redirected) separatePorts(policy intention.Policy) []uint16 {
	all := slices.Sorted(maps.Keys(policy.Ports))
	for _, p := range r.Ports {
		if r.Shared && p.Number != 0 && r.protocolOf(p.Number) != pb.Protocol_PROTOCOL_TCP {
			all = append(all, p.Number)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (r *Redirected) accessOn(number uint16) []ir.InboundAccess {
	return accessOn(r.Access, number, registry.ServiceKey{})
}

// accessOnAll returns the access policies for the routes that the ports of a protocol have in common.
func (r *Redirected) accessOnAll(protocol pb.Protocol) (all []ir.InboundAccess) {
	if protocol == pb.Protocol_PROTOCOL_TCP {
		return nil
	}
	for _, a := range r.Access {
		all = append(all, ir.InboundAccess{Levels: a.Levels})
	}
	return all
}

func (r *Redirected) protocolOf(number uint16) pb.Protocol {
	if at := slices.IndexFunc(r.Ports, func(p DeclaredPort) bool { return p.Number == number }); at >= 0 && number != 0 {
		return r.Ports[at].Protocol
	}
	return pb.Protocol_PROTOCOL_TCP
}

// chains selects filters by the original destination. A chain without filters closes the connection: the
// proxy's own ports could loop, and a loopback address must not be reachable from another host. shared has the
// filters of the ports with a policy of their own.
func (r *Redirected) chains(
	filters map[pb.Protocol][]*listenerv3.Filter, shared map[uint16][]*listenerv3.Filter, strict bool,
) (all []*listenerv3.FilterChain) {
	taken := []uint16{resources.OutboundPort, resources.InboundPort, resources.StatusPort}
	for _, port := range taken {
		all = append(all, &listenerv3.FilterChain{FilterChainMatch: &listenerv3.FilterChainMatch{DestinationPort: wrapperspb.UInt32(uint32(port))}})
	}
	loopback := []*corev3.CidrRange{
		{AddressPrefix: "0.0.0.0", PrefixLen: wrapperspb.UInt32(8)},
		{AddressPrefix: "127.0.0.0", PrefixLen: wrapperspb.UInt32(8)},
		{AddressPrefix: "::", PrefixLen: wrapperspb.UInt32(127)},
	}
	open := func(number uint16, with []*listenerv3.Filter) { // 0 stands for all other ports
		var port *wrapperspb.UInt32Value
		if number != 0 {
			port = wrapperspb.UInt32(uint32(number))
		}
		all = append(all, &listenerv3.FilterChain{FilterChainMatch: &listenerv3.FilterChainMatch{DestinationPort: port, PrefixRanges: loopback}})
		chain := &listenerv3.FilterChain{FilterChainMatch: &listenerv3.FilterChainMatch{DestinationPort: port}, Filters: with}
		if r.protocolOf(number) == pb.Protocol_PROTOCOL_TCP {
			all = append(all, admitting(chain, r.accessOn(number))...)
		} else {
			all = append(all, chain)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(shared)) {
		if !slices.Contains(taken, number) {
			open(number, shared[number])
		}
		taken = append(taken, number)
	}
	if strict {
		return all
	}
	open(0, filters[pb.Protocol_PROTOCOL_TCP])
	for _, p := range r.Ports { // a TCP port has its own chain, so that a new access policy drains its connections
		if p.Number != 0 && !slices.Contains(taken, p.Number) {
			open(p.Number, filters[p.Protocol])
		}
		taken = append(taken, p.Number)
	}
	return all
}
