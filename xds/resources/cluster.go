package resources

import (
	"cmp"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	leastrequestv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/least_request/v3"
	wrrv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/wrr_locality/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

const (
	// connectTimeout allows for a lost SYN, which the kernel repeats after 1 s, and for the longest round trips.
	connectTimeout = 2 * time.Second
	// Envoy must close idle HTTP/1 connections before the server does, since a request sent while the server closes
	// is lost. Many servers do so after 5 s: Node, uvicorn, Apache. HTTP/2 announces it with GOAWAY and needs no
	// short time-out.
	http1IdleTimeout = 4 * time.Second
	http2IdleTimeout = time.Minute

	// unacknowledgedTimeout is how long an endpoint's kernel may leave sent data unacknowledged, or its receive
	// window closed. Then the connection is closed. So a stopped or slow application has this long.
	unacknowledgedTimeout = 20 * time.Second

	// Limits of one Envoy's requests in flight to one cluster. They protect Envoy and are not a traffic policy.
	maxRequests = 65_536
	maxRetries  = 1_024

	httpOptionsName = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
)

// EnvoyCluster returns a cluster for Envoy.
func EnvoyCluster(c ir.Cluster) (*Resource, error) { return GatewayCluster(c, nil) }

// GatewayCluster is EnvoyCluster for a gateway. certificate is the secret with its backend certificate, or nil.
func GatewayCluster(c ir.Cluster, certificate *Resource) (*Resource, error) {
	if c.Resolved == nil {
		return envoyCluster(c, edsCluster(envoyconf.EnvoyName(c.Name)), certificate)
	}
	return ByZone(func(e *ir.Endpoints) (*Resource, error) {
		m, err := dnsCluster(envoyconf.EnvoyName(c.Name), e)
		if err != nil {
			return nil, err
		}
		return envoyCluster(c, m, certificate)
	}, c.Resolved)
}

// envoyCluster adds everything to m but how it discovers its endpoints.
func envoyCluster(c ir.Cluster, m *clusterv3.Cluster, certificate *Resource) (*Resource, error) {
	m.AltStatName = statName(m.GetName())
	if base, copied := ir.CutCopy(c.Name); copied { // metrics and logs name the service
		m.AltStatName = cmp.Or(statName(envoyconf.EnvoyName(base)), base)
	}
	m.ConnectTimeout = durationpb.New(cmp.Or(c.ConnectTimeout, connectTimeout))
	m.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{
		// The plan determines who gets requests. Panic mode would send them to endpoints that it excluded.
		HealthyPanicThreshold: &typev3.Percent{Value: 0},
		// Apply endpoint updates at once: a leaving endpoint must not get requests until a merge window ends.
		UpdateMergeWindow: durationpb.New(0),
	}
	// At most half of the endpoints are ejected, so the only instance of a service never is.
	m.OutlierDetection = outlierDetection()
	m.UpstreamConnectionOptions = &clusterv3.UpstreamConnectionOptions{TcpKeepalive: endpointKeepalive()}
	m.CircuitBreakers = &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
		MaxConnections:     wrapperspb.UInt32(maxRequests),
		MaxPendingRequests: wrapperspb.UInt32(maxRequests),
		MaxRequests:        wrapperspb.UInt32(maxRequests),
		MaxRetries:         wrapperspb.UInt32(maxRetries),
	}}}
	endure(m, c.Policies.Resilience)
	failOver(m, c)
	if c.Splits && (c.Resolved != nil || m.GetLbPolicy() == clusterv3.Cluster_RANDOM || m.GetLbPolicy() == clusterv3.Cluster_LEAST_REQUEST) {
		// These policies do not keep to the weights of endpoints, and each address of a host name gets its whole
		// weight. So Envoy must choose the locality first.
		m.CommonLbConfig.LocalityConfigSpecifier = &clusterv3.Cluster_CommonLbConfig_LocalityWeightedLbConfig_{
			LocalityWeightedLbConfig: &clusterv3.Cluster_CommonLbConfig_LocalityWeightedLbConfig{},
		}
	}
	if c.Protocol != pb.Protocol_PROTOCOL_TCP {
		m.ConnectionPoolPerDownstreamConnection = c.Private
		if !c.Sidecars || c.Protocol == pb.Protocol_PROTOCOL_GRPC || c.Protocol == pb.Protocol_PROTOCOL_HTTP2 {
			m.UpstreamBindConfig = &corev3.BindConfig{SocketOptions: []*corev3.SocketOption{unacknowledged()}}
		}
		http := httpOptions(c.Protocol, c.HTTP.Idle)
		http1 := http.GetExplicitHttpConfig().GetHttpProtocolOptions()
		if err := cmp.Or(KeepHeaderCase(http1, c.HTTP.KeepCase), admit(http, c.Policies.Resilience)); err != nil {
			return nil, err
		}
		ejectBehindSidecars(c, m, http)
		options, err := envoyconf.Pack(http)
		if err != nil {
			return nil, err
		}
		m.TypedExtensionProtocolOptions = map[string]*anypb.Any{httpOptionsName: options}
	}
	secrets, err := clientCertificate(c.TLS)
	if err != nil {
		return nil, err
	}
	if c.Connection != nil && certificate != nil {
		secrets = []*Resource{certificate}
	}
	if m.TransportSocket, err = backendTLS(c, secrets); err != nil {
		return nil, err
	}
	if m.TransportSocketMatches, err = meshTransport(c); err != nil {
		return nil, err
	}
	if err := cmp.Or(verifyHosts(m, c, secrets), sendProxyProtocol(m, c.ProxyProtocol), checkEndpoints(m, c, secrets)); err != nil {
		return nil, err
	}
	r, err := Encode(Cluster, m.GetName(), m)
	if err == nil && c.LacksSockets {
		r.Missing = MissingSockets
	}
	return r.naming(secrets), err
}

// GRPCCluster returns a cluster for gRPC clients. Those in Go know leastRequest; others refuse a cluster with it.
func GRPCCluster(c ir.Cluster, leastRequest bool) (*Resource, error) {
	m := edsCluster(c.Name)
	m.CircuitBreakers = &clusterv3.CircuitBreakers{Thresholds: []*clusterv3.CircuitBreakers_Thresholds{{
		MaxRequests: wrapperspb.UInt32(maxRequests),
	}}}
	endureGRPC(m, c.Policies.Resilience)
	if c.HasCapacity {
		m.LrsServer = &corev3.ConfigSource{ConfigSourceSpecifier: &corev3.ConfigSource_Self{Self: &corev3.SelfConfigSource{}}}
	}
	if leastRequest && c.Policies.Resilience.GetBalance().GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_LEAST_REQUEST {
		m.LbPolicy = clusterv3.Cluster_LEAST_REQUEST
		if c.Splits {
			var err error
			if m.LoadBalancingPolicy, err = leastRequestByLocality(); err != nil {
				return nil, err
			}
		}
	}
	return Encode(Cluster, c.Name, m)
}

// leastRequestByLocality makes gRPC choose the locality first. Otherwise it would ignore the shares of regions.
func leastRequestByLocality() (*clusterv3.LoadBalancingPolicy, error) {
	policy := func(name string, m proto.Message) (*clusterv3.LoadBalancingPolicy, error) {
		config, err := envoyconf.Pack(m)
		return &clusterv3.LoadBalancingPolicy{Policies: []*clusterv3.LoadBalancingPolicy_Policy{{
			TypedExtensionConfig: &corev3.TypedExtensionConfig{Name: "envoy.load_balancing_policies." + name, TypedConfig: config},
		}}}, err
	}
	endpoints, err := policy("least_request", &leastrequestv3.LeastRequest{})
	if err != nil {
		return nil, err
	}
	return policy("wrr_locality", &wrrv3.WrrLocality{EndpointPickingPolicy: endpoints})
}

// edsCluster returns the common part of all clusters. Each cluster's assignment has the cluster's name: with a shared
// one, Envoy would wait for both clusters.
func edsCluster(name string) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name:                 name,
		ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS},
		EdsClusterConfig:     &clusterv3.Cluster_EdsClusterConfig{EdsConfig: configSource()},
		LbPolicy:             clusterv3.Cluster_ROUND_ROBIN,
	}
}

// httpOptions selects the HTTP version for a cluster's endpoints. Envoy sends no HTTP/2 pings: gRPC servers close
// connections with more than one ping in five minutes, which fails their calls.
func httpOptions(p pb.Protocol, idle time.Duration) *httpv3.HttpProtocolOptions {
	explicit := &httpv3.HttpProtocolOptions_ExplicitHttpConfig{}
	inactive := http1IdleTimeout
	if p == pb.Protocol_PROTOCOL_GRPC || p == pb.Protocol_PROTOCOL_HTTP2 {
		inactive = http2IdleTimeout
		explicit.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{
			Http2ProtocolOptions: &corev3.Http2ProtocolOptions{},
		}
	} else {
		explicit.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_HttpProtocolOptions{
			HttpProtocolOptions: &corev3.Http1ProtocolOptions{EnableTrailers: true},
		}
	}
	return &httpv3.HttpProtocolOptions{
		CommonHttpProtocolOptions: &corev3.HttpProtocolOptions{IdleTimeout: durationpb.New(cmp.Or(idle, inactive))},
		UpstreamProtocolOptions:   &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: explicit},
	}
}

// endpointKeepalive detects a dead endpoint while a response is awaited, after four lost probes. On Linux the time
// until then is limited by unacknowledgedTimeout instead.
func endpointKeepalive() *corev3.TcpKeepalive { return keepalive(8, 3, 4) }

// unacknowledged sets TCP_USER_TIMEOUT of Linux. A region that became unreachable resets no connections. Without this
// option, requests in flight would wait for about 15 minutes instead of being retried elsewhere.
//
// The option also closes a connection whose peer is alive but does not read. TCP services do not get
// it: a database stops reading while it waits for a lock, and its connections cannot be retried.
// Neither do HTTP/1 services with sidecars, which stop reading when their application does. With
// HTTP/2, a sidecar pauses the stream and keeps reading the connection. See cappedBackoff for the others.
func unacknowledged() *corev3.SocketOption {
	const levelTCP, userTimeout = 6, 18
	return &corev3.SocketOption{
		Description: "TCP_USER_TIMEOUT",
		Level:       levelTCP,
		Name:        userTimeout,
		Value:       &corev3.SocketOption_IntValue{IntValue: unacknowledgedTimeout.Milliseconds()},
		Type:        &corev3.SocketOption_SocketType{Stream: &corev3.SocketOption_SocketType_Stream{}}, // UDP has no such option
	}
}

// outlierDetection ejects an endpoint that fails before the health checks notice. It is ejected for 2 s, up to 10 s
// if it fails again: Envoy's defaults would keep it out for 30 s, long after its checks pass.
//
// Only failed and broken connections count. Responses do not: one page that always answers 500 would otherwise move
// the requests of a whole region to another.
func outlierDetection() *clusterv3.OutlierDetection {
	never := wrapperspb.UInt32(0)
	return &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors:  true,
		EnforcingConsecutive_5Xx:        never,
		EnforcingSuccessRate:            never,
		EnforcingLocalOriginSuccessRate: never,

		MaxEjectionPercent: wrapperspb.UInt32(50),
		Interval:           durationpb.New(time.Second),
		BaseEjectionTime:   durationpb.New(2 * time.Second),
		MaxEjectionTime:    durationpb.New(10 * time.Second),
	}
}
