package resources

import (
	"cmp"
	"net/netip"
	"strconv"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/plan"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
)

// Upstream is a local TCP port of a sidecar that leads to a service.
type Upstream struct {
	// Cluster is the name of a service's port; see naming.Name.
	Cluster string
	Listen  netip.AddrPort
}

// String returns the form that ParseUpstream reads, with the namespace.
func (u Upstream) String() string { return u.Cluster + "=" + u.Listen.String() }

// ParseUpstream parses `SERVICE[.NAMESPACE[.PORT]]=[IP:]PORT` for a sidecar in a namespace.
func ParseUpstream(field, text, namespace string) (Upstream, error) {
	name, listen, ok := strings.Cut(text, "=")
	parts := append(strings.Split(name, "."), "", "")
	if !ok || len(parts) > 5 {
		return Upstream{}, fault.Field(field, "%q must have the form SERVICE[.NAMESPACE[.PORT]]=[IP:]PORT", text)
	}
	for _, label := range parts[:len(parts)-2] {
		if err := valid.Label(field, label); err != nil {
			return Upstream{}, err
		}
	}
	if parts[1] != "" {
		namespace = parts[1]
	}
	if _, err := strconv.Atoi(listen); err == nil {
		listen = "127.0.0.1:" + listen
	}
	addr, err := ParseListen(field, listen)
	return Upstream{Cluster: naming.Name(parts[0], namespace, parts[2]), Listen: addr}, err
}

// InstanceCluster returns the cluster through which a sidecar reaches a port of its own instance. For Envoy, that
// of a TCP port has no endpoint: the listener gives the address to the connections that intentions allow.
// If the port of addr is 0, the cluster leads to the original destination of a redirected connection.
func (d Dialect) InstanceCluster(c ir.Cluster, addr netip.AddrPort) (*Resource, error) {
	r, err := EnvoyCluster(c)
	if err != nil {
		return nil, err
	}
	var m clusterv3.Cluster
	if err := proto.Unmarshal(r.Message, &m); err != nil {
		return nil, err
	}
	a := newAssignment(c.Name)
	a.put(a.group("", "", 0), plan.Endpoint{Addr: addr}, corev3.HealthStatus_HEALTHY)
	m.ClusterDiscoveryType, m.LoadAssignment = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}, a.message()
	if c.Protocol == pb.Protocol_PROTOCOL_TCP && !d.Builtin || addr.Port() == 0 {
		m.ClusterDiscoveryType, m.LoadAssignment = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_ORIGINAL_DST}, nil
		m.LbPolicy, m.LbConfig, m.LoadBalancingPolicy, m.CommonLbConfig = clusterv3.Cluster_CLUSTER_PROVIDED, nil, nil, nil
	}
	m.EdsClusterConfig, m.OutlierDetection = nil, nil
	m.UpstreamBindConfig = nil         // no network lies in between, and the application may pause its reading
	m.AltStatName = "inbound.instance" // with a dot, so that these requests are not counted a second time
	out, err := Encode(Cluster, c.Name, &m)
	return out.naming(r.Secrets), err
}

// InboundManager returns the HTTP settings of a sidecar's inbound listener, without filters.
func InboundManager(route string) (*hcmv3.HttpConnectionManager, error) {
	m := withHTTPSettings(newManager("inbound", route, nil), ir.RoleSidecar)
	m.LocalReplyConfig = markFailures()
	return m, nil
}

// TCPListener returns a listener without filters, with the limits that all listeners have.
func TCPListener(name string, listen netip.AddrPort, direction corev3.TrafficDirection) *listenerv3.Listener {
	return &listenerv3.Listener{
		Name: name, Address: SocketAddress(listen), TrafficDirection: direction,
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(envoyconf.BufferLimit), TcpKeepalive: clientKeepalive(),
	}
}

// UpstreamChain returns the filter chain that forwards the connections of admitted clients to a cluster.
// Unless a policy says otherwise, idle connections stay open, as those of a database pool must.
func UpstreamChain(cluster string, policies ir.Forwarding) (*listenerv3.FilterChain, error) {
	chain := &listenerv3.FilterChain{}
	if len(policies.Clients) > 0 {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{SourcePrefixRanges: clientRanges(policies)}
	} else if policies.Restricted {
		return chain, nil
	}
	proxy := &tcpv3.TcpProxy{StatPrefix: "upstream", ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: envoyconf.EnvoyName(cluster)}}
	endureConnections(proxy, policies.Resilience)
	proxy.IdleTimeout = cmp.Or(proxy.GetIdleTimeout(), durationpb.New(0))
	filter, err := NetworkFilter("envoy.filters.network.tcp_proxy", proxy)
	chain.Filters = []*listenerv3.Filter{filter}
	return chain, err
}

// EncodeProtected is Encode for a resource that enforces a protection, which some texts identify; see
// Marks.Security.
func EncodeProtected(t Type, name string, m proto.Message, protection ...string) (*Resource, error) {
	r, err := Encode(t, name, m)
	if err != nil {
		return nil, err
	}
	return r.marked(t, Marks{Security: digest(protection)}), nil
}
