package resources

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	udpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/udp/udp_proxy/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// forwards returns a chain for each service that connections go to.
func (w gatewayListener) forwards() ([]*listenerv3.FilterChain, error) {
	loggers, err := w.observed.log(true).loggers()
	if err != nil {
		return nil, err
	}
	var chains []*listenerv3.FilterChain
	for _, f := range w.listener.GetForward() {
		filter, err := networkFilter("envoy.filters.network.tcp_proxy", &tcpv3.TcpProxy{
			StatPrefix: w.name, ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: w.cluster(f)}, AccessLog: loggers,
		})
		if err != nil {
			return nil, err
		}
		chain := &listenerv3.FilterChain{Filters: []*listenerv3.Filter{filter}}
		if len(f.GetHosts()) > 0 {
			chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: f.GetHosts()}
		}
		if w.listener.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_TLS {
			if chain.TransportSocket, err = w.serverTLS(); err != nil {
				return nil, err
			}
		}
		chains = append(chains, chain)
	}
	return chains, nil
}

func (w gatewayListener) cluster(f *pb.Forward) string {
	return EnvoyName(ir.Name(f.GetService(), w.gateway.GetNamespace(), f.GetPort()))
}

func (w gatewayListener) udp(m *listenerv3.Listener) error {
	to, err := pack(&udpv3.Route{Cluster: w.cluster(w.listener.GetForward()[0])})
	if err != nil {
		return err
	}
	filter, err := pack(&udpv3.UdpProxyConfig{StatPrefix: w.name, RouteSpecifier: &udpv3.UdpProxyConfig_Matcher{Matcher: &xdsmatcherv3.Matcher{
		OnNoMatch: &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
			Action: &xdscorev3.TypedExtensionConfig{Name: "route", TypedConfig: to},
		}},
	}}})
	m.Address.GetSocketAddress().Protocol = corev3.SocketAddress_UDP
	m.ListenerFilters = []*listenerv3.ListenerFilter{{
		Name: "envoy.filters.udp_listener.udp_proxy", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: filter},
	}}
	return err
}
