package sidecar

import (
	"errors"
	"net/netip"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	inspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	limitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/connection_limit/v3"
	sniv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/sni_cluster/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// The limits of a mesh gateway, whose clients are not authenticated.
const (
	gatewayConnections = 32_768
	gatewayBuffer      = 64 << 10
	gatewayHelloWait   = 5 * time.Second
	// gatewayConnectTimeout leaves time for other instances within the caller's own timeout.
	gatewayConnectTimeout = 500 * time.Millisecond
	// gatewayAttempts outlast the failures after which Envoy ejects an instance: tcp_proxy may choose the
	// same one again.
	gatewayAttempts = 8
	gatewayBackoff  = 10 * time.Millisecond
)

// MeshGatewayListener returns the listener of a mesh gateway. It selects the cluster that is named like
// the server name of a connection, so it stays the same when services change.
func MeshGatewayListener(namespace string, listen netip.AddrPort) (*resources.Resource, error) {
	const prefix = "mesh_gateway"
	inspector, err1 := envoyconf.Pack(&inspectorv3.TlsInspector{})
	limit, err2 := resources.NetworkFilter("envoy.filters.network.connection_limit", &limitv3.ConnectionLimit{
		StatPrefix: prefix, MaxConnections: wrapperspb.UInt64(gatewayConnections),
	})
	byName, err3 := resources.NetworkFilter("envoy.filters.network.sni_cluster", &sniv3.SniCluster{})
	proxy, err4 := resources.NetworkFilter("envoy.filters.network.tcp_proxy", &tcpv3.TcpProxy{
		StatPrefix:         prefix,
		ClusterSpecifier:   &tcpv3.TcpProxy_Cluster{Cluster: "none"}, // required, but always replaced
		MaxConnectAttempts: wrapperspb.UInt32(gatewayAttempts),
		BackoffOptions:     &corev3.BackoffStrategy{BaseInterval: durationpb.New(gatewayBackoff)},
		IdleTimeout:        durationpb.New(0), // the proxies at both ends have the service's timeouts
	})
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return nil, err
	}
	name := resources.ListenerName(ir.RoleMeshGateway, namespace, listen.String(), 0)
	return resources.Encode(resources.Listener, name, &listenerv3.Listener{
		Name: name, Address: resources.SocketAddress(listen),
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(gatewayBuffer),
		TcpKeepalive:                  resources.ClientKeepalive(),
		ListenerFiltersTimeout:        durationpb.New(gatewayHelloWait),
		ListenerFilters: []*listenerv3.ListenerFilter{{
			Name: "envoy.filters.listener.tls_inspector", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: inspector},
		}},
		FilterChains: []*listenerv3.FilterChain{{
			// Without the suffix, a client could name the bootstrap's cluster and reach the servers with the
			// gateway's certificate.
			FilterChainMatch: &listenerv3.FilterChainMatch{TransportProtocol: "tls", ServerNames: []string{"*.mesh"}},
			Filters:          []*listenerv3.Filter{limit, byName, proxy},
		}},
	})
}

// MeshGatewayCluster returns the cluster for a server name. It depends on nothing else, so Envoy never
// has to replace it.
func MeshGatewayCluster(serverName string) (*resources.Resource, error) {
	return meshGatewayCluster(serverName, wrapperspb.UInt32(gatewayBuffer))
}

// BuiltinMeshGatewayCluster is MeshGatewayCluster for the built-in proxy, whose buffers have a fixed size.
func BuiltinMeshGatewayCluster(serverName string) (*resources.Resource, error) {
	return meshGatewayCluster(serverName, nil)
}

func meshGatewayCluster(serverName string, buffer *wrapperspb.UInt32Value) (*resources.Resource, error) {
	r, err := resources.EnvoyCluster(ir.Cluster{Name: serverName, Protocol: pb.Protocol_PROTOCOL_TCP})
	if err != nil {
		return nil, err
	}
	var m clusterv3.Cluster
	if err := proto.Unmarshal(r.Message, &m); err != nil {
		return nil, err
	}
	m.AltStatName = "" // a name with dots is not reported, and the caller's proxy counts this traffic already
	m.ConnectTimeout, m.PerConnectionBufferLimitBytes = durationpb.New(gatewayConnectTimeout), buffer
	return resources.Encode(resources.Cluster, serverName, &m)
}
