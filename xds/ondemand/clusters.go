package ondemand

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

const (
	// maxWaiting bounds the requests that wait for their host.
	maxWaiting = 4096
	// maxPassing is no limit in practice: the clusters of the second pass have their own.
	maxPassing = 1 << 20
	// idleTimeout closes an internal connection before the listener does, which would race with a request.
	idleTimeout = 10 * time.Second
	// The second pass allows more headers than Envoy's default of 100 and 60 KiB. They have passed that limit already, and Envoy has
	// added some since.
	passingHeaders, passingHeaderKiB = 200, 96
)

// LoaderCluster returns the cluster that leads to the loader.
func LoaderCluster(n Names) (*resources.Resource, error) {
	return cluster(n.Loader, maxWaiting, nil, &httpv3.HttpProtocolOptions{
		UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig{
			ProtocolConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: &corev3.Http2ProtocolOptions{}},
		}},
	})
}

// SecondPassCluster returns the cluster that leads to the second pass. It keeps the protocol and the addresses of a
// request.
func SecondPassCluster(n Names) (*resources.Resource, error) {
	socket, err := resources.ProxyProtocolSocket()
	if err != nil {
		return nil, err
	}
	return cluster(n.SecondPass, maxPassing, socket, &httpv3.HttpProtocolOptions{
		UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_UseDownstreamProtocolConfig{UseDownstreamProtocolConfig: &httpv3.HttpProtocolOptions_UseDownstreamHttpConfig{
			HttpProtocolOptions:  &corev3.Http1ProtocolOptions{EnableTrailers: true},
			Http2ProtocolOptions: &corev3.Http2ProtocolOptions{AllowConnect: true, InitialStreamWindowSize: wrapperspb.UInt32(envoyconf.StreamWindow)},
		}},
	})
}

// cluster returns a cluster that leads to the internal listener of the same name.
func cluster(name string, requests uint32, socket *corev3.TransportSocket, protocol *httpv3.HttpProtocolOptions) (*resources.Resource, error) {
	protocol.CommonHttpProtocolOptions = &corev3.HttpProtocolOptions{
		IdleTimeout: durationpb.New(idleTimeout), MaxHeadersCount: wrapperspb.UInt32(passingHeaders), MaxResponseHeadersKb: wrapperspb.UInt32(passingHeaderKiB),
	}
	options, err := envoyconf.Pack(protocol)
	if err != nil {
		return nil, err
	}
	address := &corev3.Address{Address: &corev3.Address_EnvoyInternalAddress{EnvoyInternalAddress: &corev3.EnvoyInternalAddress{
		AddressNameSpecifier: &corev3.EnvoyInternalAddress_ServerListenerName{ServerListenerName: name},
	}}}
	limit := wrapperspb.UInt32(requests)
	return resources.Encode(resources.Cluster, name, &clusterv3.Cluster{
		Name:           name,
		AltStatName:    "on_demand.internal", // with a dot, so that these requests are not counted a second time
		ConnectTimeout: durationpb.New(time.Minute),
		LoadAssignment: &endpointv3.ClusterLoadAssignment{ClusterName: name, Endpoints: []*endpointv3.LocalityLbEndpoints{{
			LbEndpoints: []*endpointv3.LbEndpoint{{HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: address}}}},
		}}},
		CircuitBreakers: &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
			MaxConnections: limit, MaxPendingRequests: limit, MaxRequests: limit,
		}}},
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(envoyconf.BufferLimit),
		TransportSocket:               socket,
		TypedExtensionProtocolOptions: map[string]*anypb.Any{string(proto.MessageName(protocol)): options},
	})
}
