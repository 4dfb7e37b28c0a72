package outbound

import (
	"maps"
	"net/netip"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/addressing"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

// A built-in sidecar has the same clusters and hosts as Envoy. Its listener has the addresses as a table.

func builtinManagerOf(namespace string, usual *resources.Resource) (m *Manager, err error) {
	var l listenerv3.Listener
	if err := proto.Unmarshal(usual.Message, &l); err != nil {
		return nil, err
	}
	m = &Manager{builtin: &pb.BuiltinListener{}, missing: usual.Missing}
	err = l.GetApiListener().GetApiListener().UnmarshalTo(m.builtin)
	m.builtin.Routes = resources.RouteName(Role, namespace)
	if err == nil && usual.Plain != nil {
		m.plain, err = builtinManagerOf(namespace, usual.Plain)
	}
	return m, err
}

// BuiltinRoutes is Routes for the built-in proxy, which selects a host by the original destination without a header.
func (t *Table) BuiltinRoutes() (*resources.Resource, error) {
	name := resources.RouteName(Role, t.namespace)
	return resources.Encode(resources.Route, name, &routev3.RouteConfiguration{
		Name: name, Vhds: &routev3.Vhds{ConfigSource: resources.ConfigSource()},
	})
}

// BuiltinListener is Listener for the built-in proxy. The result is only for the callers with the same value of IPv6.
func (t *Table) BuiltinListener(m *Manager, policy addressing.Outbound, ipv6 bool) (*Common, error) {
	all := &pb.BuiltinDestinations{Unreachable: texts(unreachable), Pass: resources.BuiltinUpstream(t.PassName(), once), Ipv6: ipv6}
	if policy.Deny {
		all.Passed = &pb.BuiltinClients{Restricted: true, Allowed: texts(policy.Networks)}
	}
	for _, to := range slices.SortedFunc(maps.Keys(t.addresses), target.compare) {
		if addresses := t.permitted(to, policy); len(addresses) > 0 {
			all.Known = append(all.Known, t.builtinDestination(to, addresses))
		}
	}
	a := assemblies.Get().(*assembly)
	defer assemblies.Put(a)
	return a.builtin(m, all)
}

func (t *Table) builtinDestination(to target, addresses []netip.AddrPort) *pb.BuiltinDestination {
	d := &pb.BuiltinDestination{Name: t.clusterName(to), Addresses: texts(addresses)}
	switch cluster, policies, chain := t.forwarding(to); chain {
	case httpChain:
		d.Http = true
	case closedChain:
	case plainChain: // it is no different from a connection that passes through
		d.Name, d.Forward = "", resources.BuiltinUpstream(cluster, policies)
	default:
		own := t.ports[to.cluster].forwarding
		policies.Restricted, policies.Clients = own.Restricted, own.Clients
		if len(resources.BuiltinLacks(policies.Resilience)) == 0 {
			d.Forward = resources.BuiltinUpstream(cluster, policies)
		}
	}
	return d
}

func (a *assembly) builtin(m *Manager, all *pb.BuiltinDestinations) (c *Common, err error) {
	l := proto.CloneOf(m.builtin)
	l.Outbound = &pb.BuiltinOutbound{Destinations: all}
	packed, err := envoyconf.Pack(l)
	if err != nil {
		return nil, err
	}
	rest := &listenerv3.Listener{Address: resources.SocketAddress(listen4), ApiListener: &listenerv3.ApiListener{ApiListener: packed}}
	if a.message, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(a.message[:0], rest); err != nil {
		return nil, err
	}
	c = a.pack()
	c.builtin, c.missing = true, m.missing
	if m.plain != nil {
		c.plain, err = a.builtin(m.plain, all)
	}
	return c, err
}

func texts[T interface{ String() string }](values []T) []string {
	all := make([]string, len(values))
	for n, v := range values {
		all[n] = v.String()
	}
	return all
}
