package resources

import (
	"fmt"
	"net/netip"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

const (
	// headersTimeout bounds the time from the first byte of a request to the end of its headers, at an edge.
	headersTimeout = 10 * time.Second
	// connIdleTimeout is when a connection without a request is closed.
	connIdleTimeout = 10 * time.Minute
	// edgeIdleTimeout ends a request at an edge when neither side has sent anything for this long. Requests have no
	// other time limit. TCP keepalive does not detect a client that is alive but never reads.
	edgeIdleTimeout = time.Hour
	// edgeFlushTimeout is how long a client may take to receive the rest of a response that Envoy has completely
	// buffered.
	edgeFlushTimeout = 5 * time.Minute

	// Limits of one client's HTTP/2 connection at an edge. Calls beyond the maximum of streams wait in the client
	// without an error, so it allows for many long-lived streams. envoyconf.StreamWindow bounds what Envoy buffers
	// for each stream, and what a client sends per round trip: 20 Mbit/s at 100 ms.
	maxStreams       = 1_000
	connectionWindow = 4 << 20

	// hostlessName is the host of HTTP/1.0 requests without one. Only routes for all hosts match it.
	hostlessName = "host.invalid"

	hcmName = "envoy.filters.network.http_connection_manager"
)

// clientKeepalive detects dead clients after two minutes. It also keeps idle connections in the tables of load
// balancers and NAT in between, which expire after four minutes or more.
func clientKeepalive() *corev3.TcpKeepalive { return keepalive(60, 10, 6) }

// keepalive configures TCP keepalive: the kernel probes a connection after `after` idle seconds, then each `interval`
// seconds, and closes it after this number of lost probes.
func keepalive(after, interval, probes uint32) *corev3.TcpKeepalive {
	return &corev3.TcpKeepalive{
		KeepaliveTime:     wrapperspb.UInt32(after),
		KeepaliveInterval: wrapperspb.UInt32(interval),
		KeepaliveProbes:   wrapperspb.UInt32(probes),
	}
}

// EnvoyListener returns the listener of an Envoy: HTTP on an address, with routes from the same stream. hops is the
// number of trusted proxies in front of an edge.
func EnvoyListener(role ir.Role, namespace string, listen netip.AddrPort, hops uint32, o Observed) (*Resource, error) {
	return o.withPlain(func(o Observed) (*Resource, error) { return envoyListener(role, namespace, listen, hops, o) })
}

func envoyListener(role ir.Role, namespace string, listen netip.AddrPort, hops uint32, o Observed) (*Resource, error) {
	name := ListenerName(role, namespace, listen.String(), hops) + o.NameSuffix
	manager, err := connectionManager(role, RouteName(role, namespace))
	if err != nil {
		return nil, err
	}
	manager.XffNumTrustedHops, manager.AddProxyProtocolConnectionState = hops, wrapperspb.Bool(o.ProxyProtocol)
	if err := o.observe(manager); err != nil {
		return nil, fmt.Errorf("listener %q: %w", name, err)
	}
	filter, err := envoyconf.Pack(manager)
	if err != nil {
		return nil, err
	}
	m := &listenerv3.Listener{
		Name:                          name,
		Address:                       SocketAddress(listen),
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(envoyconf.BufferLimit),
		TcpKeepalive:                  clientKeepalive(),
		FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{{
			Name:       hcmName,
			ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: filter},
		}}}},
	}
	if role == ir.RoleSidecar {
		m.TrafficDirection = corev3.TrafficDirection_OUTBOUND
	}
	return Encode(Listener, name, m)
}

// connectionManager returns the HTTP settings of an Envoy. An edge trusts nothing that a client says about itself; a
// sidecar changes requests as little as possible. Both resolve dot segments before routing, so that no path bypasses
// a route, and leave the rest of the path unchanged.
func connectionManager(role ir.Role, route string) (*hcmv3.HttpConnectionManager, error) {
	m, err := managerFor(string(role), route)
	if err != nil {
		return nil, err
	}
	return withHTTPSettings(m, role), nil
}

func withHTTPSettings(m *hcmv3.HttpConnectionManager, role ir.Role) *hcmv3.HttpConnectionManager {
	m.NormalizePath = wrapperspb.Bool(true)
	m.PathWithEscapedSlashesAction = hcmv3.HttpConnectionManager_KEEP_UNCHANGED
	m.StripTrailingHostDot = true
	m.CommonHttpProtocolOptions = &corev3.HttpProtocolOptions{IdleTimeout: durationpb.New(connIdleTimeout)}
	m.HttpProtocolOptions = http1Options()
	m.Http2ProtocolOptions = &corev3.Http2ProtocolOptions{AllowConnect: true} // WebSockets over HTTP/2
	m.RequestHeadersTimeout = durationpb.New(headersTimeout)
	m.StreamIdleTimeout = durationpb.New(0)
	m.ServerName = envoyconf.ServerName
	m.AddProxyProtocolConnectionState = wrapperspb.Bool(false) // costs each request 1 %, for endpoints that want the PROXY protocol
	m.UpgradeConfigs = []*hcmv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: "websocket"}}
	if role == ir.RoleSidecar {
		m.ServerHeaderTransformation = hcmv3.HttpConnectionManager_PASS_THROUGH
		return m
	}
	m.UseRemoteAddress = wrapperspb.Bool(true)
	m.StreamIdleTimeout = durationpb.New(edgeIdleTimeout)
	m.StreamFlushTimeout = durationpb.New(edgeFlushTimeout)
	m.Http2ProtocolOptions.MaxConcurrentStreams = wrapperspb.UInt32(maxStreams)
	m.Http2ProtocolOptions.InitialStreamWindowSize = wrapperspb.UInt32(envoyconf.StreamWindow)
	m.Http2ProtocolOptions.InitialConnectionWindowSize = wrapperspb.UInt32(connectionWindow)
	return m
}

// http1Options makes Envoy accept HTTP/1.0, which some probes and old proxies use, and ignore offers to upgrade to
// TLS or h2, which some clients send with every request and Envoy would refuse.
func http1Options() *corev3.Http1ProtocolOptions {
	return &corev3.Http1ProtocolOptions{
		AcceptHttp_10:         true,
		AllowCustomMethods:    true, // see InvalidMethods
		EnableTrailers:        true,
		DefaultHostForHttp_10: hostlessName,
		IgnoreHttp_11Upgrade: []*matcherv3.StringMatcher{{
			MatchPattern: &matcherv3.StringMatcher_Prefix{Prefix: "TLS/"},
			IgnoreCase:   true,
		}, {
			MatchPattern: &matcherv3.StringMatcher_Exact{Exact: "h2"},
			IgnoreCase:   true,
		}},
	}
}

// GRPCListener returns the listener that a gRPC client requests for its target.
func GRPCListener(c ir.Cluster) (*Resource, error) { return GRPCTargetListener(c.Name, c.Name) }

// managerFor returns the common part of all connection managers; stats is empty for gRPC clients.
func managerFor(stats, route string) (*hcmv3.HttpConnectionManager, error) {
	grpc := stats == ""
	filters, err := httpfilters.ListenerFilters(grpc)
	if err != nil {
		return nil, err
	}
	if grpc {
		stats = "grpc"
	}
	return newManager(stats, route, filters), nil
}

func newManager(stats, route string, filters []*hcmv3.HttpFilter) *hcmv3.HttpConnectionManager {
	return &hcmv3.HttpConnectionManager{
		StatPrefix: stats,
		RouteSpecifier: &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{
			ConfigSource:    configSource(),
			RouteConfigName: route,
		}},
		HttpFilters: filters,
	}
}
