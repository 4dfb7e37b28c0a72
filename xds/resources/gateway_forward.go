package resources

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	udpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/udp/udp_proxy/v3"
	networkv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	ipv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/input_matchers/ip/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

const (
	// connectRetries is the default for connections. Unlike the HTTP router, tcp_proxy may choose the
	// same endpoint again, and always does with a hash. These retries outlast the failuresInRow after
	// which that endpoint is ejected.
	connectRetries = failuresInRow + 2
	connectBackoff = 25 * time.Millisecond

	// closedCluster stands for the share of connections that is closed. No cluster has this name.
	closedCluster = "@closed"
)

// forwards returns a chain for each service that connections go to.
func (w gatewayListener) forwards() ([]*listenerv3.FilterChain, error) {
	loggers, err := w.observed.log(true).loggers()
	if err != nil {
		return nil, err
	}
	var chains []*listenerv3.FilterChain
	for _, f := range w.listener.GetForward() {
		shares, policies := w.shares(f)
		chain, err := w.forward(f, shares, policies, loggers)
		if err != nil {
			return nil, err
		}
		chains = append(append(chains, ChainPerGroup(chain, policies.Groups(w.listener))...), Refusing(policies, f.GetHosts())...)
	}
	return chains, nil
}

// forward returns the chain for one service. Envoy closes a connection that matches no chain, or
// one without filters. The network RBAC filter would not do: it decides when the client has sent
// something, and until then passes on what the service sends.
func (w gatewayListener) forward(f *pb.Forward, shares []ir.Share, policies ir.Forwarding, loggers []*accesslogv3.AccessLog) (chain *listenerv3.FilterChain, err error) {
	chain = &listenerv3.FilterChain{}
	if len(f.GetHosts())+len(policies.Clients) > 0 {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: f.GetHosts(), SourcePrefixRanges: clientRanges(policies)}
	}
	if policies.Restricted && len(policies.Clients) == 0 {
		return chain, nil
	}
	proxy := &tcpv3.TcpProxy{StatPrefix: w.name, AccessLog: loggers}
	shareConnections(proxy, shares)
	endureConnections(proxy, policies.Resilience)
	if w.hashesSource(f) {
		proxy.HashPolicy = sourceHash()
	}
	proxy.IdleTimeout = cmp.Or(w.listener.GetIdleTimeout(), proxy.GetIdleTimeout())
	filter, err := NetworkFilter("envoy.filters.network.tcp_proxy", proxy)
	chain.Filters = []*listenerv3.Filter{filter}
	if err == nil && w.listener.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_TLS && !f.GetPassthrough() {
		chain.TransportSocket, err = w.serverTLS()
	}
	return chain, err
}

func clientRanges(f ir.Forwarding) []*corev3.CidrRange { return cidrRanges(f.Clients) }

// endureConnections applies the parts of a resilience policy that are not in the cluster.
func endureConnections(m *tcpv3.TcpProxy, p *pb.Resilience) {
	retries := uint32(connectRetries)
	if r := p.GetRetry(); r != nil && r.Attempts != nil {
		retries = r.GetAttempts()
	}
	m.MaxConnectAttempts = wrapperspb.UInt32(1 + retries)
	m.BackoffOptions = &corev3.BackoffStrategy{BaseInterval: cmp.Or(p.GetRetry().GetBackoff(), durationpb.New(connectBackoff))}
	m.IdleTimeout = p.GetTimeouts().GetIdle()
	if hashesSource(p) {
		m.HashPolicy = sourceHash()
	}
}

func sourceHash() []*typev3.HashPolicy {
	return []*typev3.HashPolicy{{PolicySpecifier: &typev3.HashPolicy_SourceIp_{SourceIp: &typev3.HashPolicy_SourceIp{}}}}
}

// hashesSource reports whether a policy has a hash by the client's address. Balancers that do not
// hash ignore it.
func hashesSource(p *pb.Resilience) bool { return p.GetBalance().GetHash().GetSource() }

// hashesSource reports whether any backend of an entry does.
func (w gatewayListener) hashesSource(f *pb.Forward) bool {
	return slices.ContainsFunc(policy.ForwardBackends(f), func(b *pb.Backend) bool { return hashesSource(w.observed.Forwarding[ir.ForwardKey(b)].Resilience) })
}

// shares returns the shares of an entry with the names that proxies use, and its policies on the listener.
func (w gatewayListener) shares(f *pb.Forward) ([]ir.Share, ir.Forwarding) {
	shares, policies := ir.SharesOf(w.observed.Forwarding, f, w.gateway.GetNamespace())
	for n := range shares {
		shares[n].Cluster = envoyconf.EnvoyName(shares[n].Cluster)
	}
	return shares, policies.On(w.listener)
}

func shareConnections(m *tcpv3.TcpProxy, shares []ir.Share) {
	if len(shares) == 1 {
		m.ClusterSpecifier = &tcpv3.TcpProxy_Cluster{Cluster: shares[0].Cluster}
		return
	}
	all := &tcpv3.TcpProxy_WeightedCluster{}
	for _, s := range shares {
		all.Clusters = append(all.Clusters, &tcpv3.TcpProxy_WeightedCluster_ClusterWeight{Name: cmp.Or(s.Cluster, closedCluster), Weight: s.Weight})
	}
	m.ClusterSpecifier = &tcpv3.TcpProxy_WeightedClusters{WeightedClusters: all}
}

func (w gatewayListener) udp(m *listenerv3.Listener) error {
	f := w.listener.GetForward()[0]
	shares, policies := w.shares(f)
	matcher, err := packetRoutes(shares, policies.Exact())
	if err != nil {
		return err
	}
	proxy := &udpv3.UdpProxyConfig{StatPrefix: w.name, RouteSpecifier: &udpv3.UdpProxyConfig_Matcher{Matcher: matcher}}
	if idle := cmp.Or(w.listener.GetIdleTimeout(), policies.Resilience.GetTimeouts().GetIdle()); idle.AsDuration() > 0 { // nothing else ends a session
		proxy.IdleTimeout = idle
	}
	if w.hashesSource(f) {
		proxy.HashPolicies = []*udpv3.UdpProxyConfig_HashPolicy{{PolicySpecifier: &udpv3.UdpProxyConfig_HashPolicy_SourceIp{SourceIp: true}}}
	}
	filter, err := envoyconf.Pack(proxy)
	m.Address.GetSocketAddress().Protocol = corev3.SocketAddress_UDP
	m.ListenerFilters = []*listenerv3.ListenerFilter{{
		Name: "envoy.filters.udp_listener.udp_proxy", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: filter},
	}}
	return err
}

// sharePackets selects a share by the last two digits of the client's port, since udp_proxy has no weights. Each share
// gets at least one of the 100 endings.
func sharePackets(shares []ir.Share) (*xdsmatcherv3.Matcher_OnMatch, error) {
	const endings = 100
	port, err := httpfilters.Extension("port", &networkv3.SourcePortInput{})
	if err != nil {
		return nil, err
	}
	var total, sum, next uint64
	for _, s := range shares {
		total += uint64(s.Weight)
	}
	list, all := &xdsmatcherv3.Matcher_MatcherList{}, &xdsmatcherv3.Matcher{}
	for n, s := range shares {
		to, err := httpfilters.Extension("route", &udpv3.Route{Cluster: cmp.Or(s.Cluster, closedCluster)})
		route, later := &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{Action: to}}, uint64(len(shares)-1-n)
		if err != nil || len(shares) == 1 {
			return route, err
		}
		if later == 0 {
			all.OnNoMatch = route
			break
		}
		sum += uint64(s.Weight)
		for end := min(max((sum*endings+total/2)/total, next+1), endings-later); next < end; next++ {
			ends := &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{Input: port, Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{
				ValueMatch: &xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Suffix{Suffix: fmt.Sprintf("%02d", next)}},
			}}
			list.Matchers = append(list.Matchers, &xdsmatcherv3.Matcher_MatcherList_FieldMatcher{OnMatch: route, Predicate: &xdsmatcherv3.Matcher_MatcherList_Predicate{
				MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{SinglePredicate: ends},
			}})
		}
	}
	all.MatcherType = &xdsmatcherv3.Matcher_MatcherList_{MatcherList: list}
	return &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Matcher{Matcher: all}}, nil
}

// packetRoutes sends the packets of admitted clients to their shares. Envoy drops the others.
func packetRoutes(shares []ir.Share, f ir.Forwarding) (*xdsmatcherv3.Matcher, error) {
	route, err := sharePackets(shares)
	switch {
	case err != nil || !f.Restricted:
		return &xdsmatcherv3.Matcher{OnNoMatch: route}, err
	case len(f.Clients) == 0:
		return &xdsmatcherv3.Matcher{}, nil
	}
	source, err := httpfilters.Extension("source", &networkv3.SourceIPInput{})
	if err != nil {
		return nil, err
	}
	clients, err := httpfilters.Extension("clients", &ipv3.Ip{CidrRanges: clientRanges(f), StatPrefix: "clients"})
	admitted := &xdsmatcherv3.Matcher_MatcherList_Predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
		SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input: source, Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{CustomMatch: clients},
		},
	}}
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{
		Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{Predicate: admitted, OnMatch: route}},
	}}}, err
}
