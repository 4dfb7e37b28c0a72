package sidecar

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// ByAccessPolicy stands in for the name of an intention when an access policy rejects a connection.
const ByAccessPolicy = "(access-policy)"

// anyGateway matches the identities of all gateways.
const anyGateway = "[^;]*/gateway/[^/;]+"

// Access is the access policy of a service that a sidecar serves.
type Access struct {
	ir.InboundAccess
	Service registry.ServiceKey
	// Ports are those of the application that belong to the service. Without any, it applies to all.
	Ports []uint16
	// Forged are the services of the sidecar that have an [ir.ClientForger].
	Forged []registry.ServiceKey
}

// Same reports whether two are equal.
func (a Access) Same(o Access) bool {
	return a.InboundAccess.Same(o.InboundAccess) && a.Service == o.Service && slices.Equal(a.Ports, o.Ports) &&
		slices.Equal(a.Forged, o.Forged)
}

// accessOn returns the access policies of a port. A gateway has applied only that of the service which it calls, so
// that one comes first, and the others have no gateways. called is zero for plaintext.
func accessOn(all []Access, number uint16, called registry.ServiceKey) (on []ir.InboundAccess) {
	for _, a := range all {
		a.Forgeable = slices.Contains(a.Forged, called)
		switch {
		case len(a.Ports) > 0 && !slices.Contains(a.Ports, number):
		case a.Service == called:
			on = slices.Insert(on, 0, a.InboundAccess)
		default:
			on = append(on, ir.InboundAccess{Levels: a.Levels, Forgeable: a.Forgeable})
		}
	}
	return on
}

// guarding returns the instance with the access policies of one port.
func (i *Instance) guarding(access []ir.InboundAccess) *Instance {
	if len(access) == 0 {
		return i
	}
	on := *i
	on.access = access
	return &on
}

// splitAccess returns the policy of the service that the callers of a port name, if it has one, and those of other services.
func (i *Instance) splitAccess() (called, others []ir.InboundAccess) {
	if len(i.access) == 0 || len(i.access[0].Gateways) == 0 {
		return nil, i.access
	}
	return i.access[:1], i.access[1:]
}

// exemptGateways returns the gateways that have applied the first access policy of a port.
func (i *Instance) exemptGateways() (c intention.Callers) {
	if len(i.access) == 0 || len(i.access[0].Gateways) == 0 {
		return c
	}
	for _, tenant := range i.Policy.Members.Prefixes {
		for _, namespace := range i.access[0].Gateways {
			c.Prefixes = append(c.Prefixes, tenant+"ns/"+namespace+"/gateway/")
		}
	}
	c.IDs = i.Policy.Members.IDs
	return c
}

// guardRoutes makes the host of an HTTP port enforce its access policies. Its last route leads to the application.
func (i *Instance) guardRoutes(host *routev3.VirtualHost) (err error) {
	last := len(host.GetRoutes()) - 1
	open := host.GetRoutes()[last]
	host.Routes = host.Routes[:last]
	add := func(configs httpfilters.Configs, mutual bool, caller ...*routev3.HeaderMatcher) {
		r := proto.CloneOf(open)
		r.Match.Headers, r.TypedPerFilterConfig = caller, configs
		if mutual {
			r.Match.TlsContext = &routev3.RouteMatch_TlsContextMatchOptions{Presented: wrapperspb.Bool(true)}
		}
		host.Routes = append(host.Routes, r)
	}
	checked := func(configs httpfilters.Configs, failed error) httpfilters.Configs {
		err = errors.Join(err, failed)
		return configs
	}
	called, others := i.splitAccess()
	all, unapplied := ir.InboundPolicies(i.access), ir.InboundPolicies(others)
	forgeable := slices.ContainsFunc(i.access, func(a ir.InboundAccess) bool { return a.Forgeable })
	if levels := ir.InboundPolicies(called).Access.GetLevels(); len(levels) > 0 {
		configs := checked(httpfilters.GatewayAccess(unapplied, levels[len(levels)-1], forgeable, asksService(unapplied)))
		gateways := i.exemptGateways()
		for _, id := range gateways.IDs {
			add(configs, true, verifiedCaller(regexp.QuoteMeta(id)))
		}
		for _, prefix := range gateways.Prefixes {
			add(configs, true, verifiedCaller(regexp.QuoteMeta(prefix)+"[a-z0-9-]+"))
		}
	}
	if slices.ContainsFunc(unapplied.Access.GetLevels(), ir.NamesClients) {
		add(checked(httpfilters.GatewayAccess(all, nil, forgeable, asksService(all))), true, verifiedCaller(anyGateway))
	}
	if asksService(all) {
		add(checked(httpfilters.InboundAccess(all, true)), true)
	}
	add(checked(httpfilters.InboundAccess(all, false)), false) // the listener appends the address of a plaintext caller
	if err != nil {
		return err
	}
	return i.Dialect.InboundHost(host)
}

func asksService(p ir.Policies) bool {
	return slices.ContainsFunc(p.Access.GetLevels(), func(level *pb.Access) bool { return level.GetExternal() != nil })
}

// verifiedCaller matches a caller whose certificate has one URI, which matches a pattern. Envoy replaces the header
// before it selects a route.
func verifiedCaller(pattern string) *routev3.HeaderMatcher {
	return envoyconf.Header(callerHeader, envoyconf.Pattern("(By=[^;]*;)*Hash=[0-9a-f]*;URI="+pattern))
}

// admitting limits a filter chain of a TCP port to the clients that access policies admit. It returns nothing if there are none.
func admitting(chain *listenerv3.FilterChain, access []ir.InboundAccess) []*listenerv3.FilterChain {
	f := ir.InboundForwarding(access)
	if !f.Restricted {
		return []*listenerv3.FilterChain{chain}
	}
	if len(f.Clients) == 0 {
		return nil
	}
	if chain.FilterChainMatch == nil {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{}
	}
	for _, network := range f.Clients {
		chain.FilterChainMatch.SourcePrefixRanges = append(chain.FilterChainMatch.SourcePrefixRanges, sourceRanges(network)...)
	}
	return []*listenerv3.FilterChain{chain}
}

// sourceRanges halves the network of all addresses, which Envoy cannot tell from the chain for the remaining clients.
func sourceRanges(network netip.Prefix) []*corev3.CidrRange {
	starts := []string{network.Addr().String()}
	switch {
	case network.Bits() > 0:
	case network.Addr().Is4():
		starts = append(starts, "128.0.0.0")
	default:
		starts = append(starts, "8000::")
	}
	var all []*corev3.CidrRange
	for _, start := range starts {
		all = append(all, &corev3.CidrRange{AddressPrefix: start, PrefixLen: wrapperspb.UInt32(uint32(max(network.Bits(), 1)))})
	}
	return all
}

// guardChains makes the chains of a TCP port enforce its access policies. The first one is for mutual TLS. The clients
// that the policies reject get a copy of it that admits only gateways.
func (i *Instance) guardChains(chains []*listenerv3.FilterChain, p Port) (all []*listenerv3.FilterChain, err error) {
	if !ir.InboundForwarding(i.access).Restricted {
		return chains, nil
	}
	gateways := i.exemptOnConnections()
	others := proto.CloneOf(chains[0])
	others.Filters, err = i.connectionFilters(p, i.Guards.connections().only(gateways))
	// resources.SplitFilters tells filters apart by their names. New names also end the connections of a former gateway.
	suffix := fmt.Sprintf(".%.8x", sha256.Sum256(fmt.Append(nil, gateways)))
	for _, f := range others.GetFilters() {
		f.Name += suffix
	}
	if err == nil && i.rejectsGateways() {
		chains[0].Filters, err = i.connectionFilters(p, i.Guards.connections().withoutGateways())
		for _, f := range chains[0].GetFilters() {
			f.Name += ".no-gateways"
		}
	}
	for _, chain := range chains {
		all = append(all, admitting(chain, i.access)...)
	}
	return append(all, others), err
}

// exemptOnConnections returns the gateways that have applied all access policies of a TCP port.
func (i *Instance) exemptOnConnections() intention.Callers {
	if ir.InboundForwarding(i.access[1:]).Restricted {
		return intention.Callers{}
	}
	return i.exemptGateways()
}

// rejectsGateways reports whether the policy of another service may reject the client of a gateway, which a connection
// does not tell.
func (i *Instance) rejectsGateways() bool {
	called, _ := i.splitAccess()
	return !ir.InboundForwarding(called).Same(ir.InboundForwarding(i.access))
}
