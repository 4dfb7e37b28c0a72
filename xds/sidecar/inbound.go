// Package sidecar builds the resources with which a sidecar accepts calls from the mesh, and opens local
// ports for other services. Like xds/resources, it is pure and its output is deterministic.
//
// For HTTP, the intentions of an Envoy are part of the route configuration. A change then applies to the next request
// on connections that are already open, and drains none of them.
package sidecar

import (
	"errors"
	"net/netip"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	inspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

const (
	// handshakeTimeout limits the time until a caller has sent its first bytes, and then its TLS handshake.
	handshakeTimeout = 10 * time.Second
	// silenceTimeout is when a caller of a TCP port that has sent nothing is taken for a plaintext client
	// that waits for the server to speak first. It allows for a lost packet.
	silenceTimeout = time.Second

	statusForbidden = 403
)

// Instance describes the instance behind a sidecar.
type Instance struct {
	Service registry.ServiceKey
	ID      string
	// Variant distinguishes the sidecars of an instance that override its address.
	Variant string
	// Listen is the address of the sidecar port.
	Listen netip.AddrPort
	// Ports start with the default port.
	Ports []Port
	// TLS is how the sidecar connects to the instance; nil for plaintext.
	TLS *pb.BackendTLS
	// ProxyProtocol is the header that the sidecar sends to the instance, with the address of the caller's proxy.
	ProxyProtocol pb.ProxyProtocol
	// Private is set if callers must not share connections to the instance.
	Private bool
	HTTP    ir.HTTPOptions
	Policy  intention.Policy
	// Guards are those of Policy. If nil, Build derives them.
	Guards *Guards
	// Dialect is that of the sidecar.
	Dialect resources.Dialect
	// Transparent is set if connections are redirected to the sidecar.
	Transparent bool
	// Others are the instances of other services that the sidecar serves. Their Listen, Policy, Guards and Dialect are
	// ignored. If there are any, Ports may be empty.
	Others []*Instance
	// Default is set for the first of Others if its default port replaces that of the instance, which must have no Ports.
	Default bool
	// borrowed is set for the remaining ones, which only a server name selects.
	borrowed bool
	// Access has the access policies of the instance and of Others.
	Access []Access
	// access has those of one port; see accessOn.
	access []ir.InboundAccess
}

// Port is a port of an instance.
type Port struct {
	Name     string
	Addr     netip.AddrPort
	Protocol pb.Protocol
}

// Inbound holds the resources with which a sidecar accepts calls.
type Inbound struct {
	Listener         *resources.Resource
	Routes, Clusters []*resources.Resource
}

// Build returns the inbound resources of an instance.
func Build(i *Instance) (Inbound, error) {
	if i.Dialect.Builtin {
		return buildBuiltin(i)
	}
	var out Inbound
	if i.Guards == nil {
		guarded := *i
		guarded.Guards = NewGuards(i.Policy)
		i = &guarded
	}
	inspector, err := envoyconf.Pack(&inspectorv3.TlsInspector{})
	if err != nil {
		return out, err
	}
	l := resources.TCPListener(i.listenerName(), i.Listen, corev3.TrafficDirection_INBOUND)
	// Only the filter chains depend on the policy. Any other change would drain all connections.
	l.ListenerFilters = []*listenerv3.ListenerFilter{{
		Name: "envoy.filters.listener.tls_inspector", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: inspector},
	}}
	l.ListenerFiltersTimeout, l.ContinueOnListenerFiltersTimeout = durationpb.New(handshakeTimeout), true
	ports := i.served()
	if ports[0].port.Protocol == pb.Protocol_PROTOCOL_TCP {
		l.ListenerFiltersTimeout = durationpb.New(silenceTimeout)
	}
	// A chain without filters closes the connection. A port that the instance lacks must not lead to its default port.
	l.FilterChains = []*listenerv3.FilterChain{{FilterChainMatch: &listenerv3.FilterChainMatch{ServerNames: []string{"*.mesh"}}}}
	protection := []string{strictness(i.Policy)}
	for _, on := range ports {
		p := on.port
		if err := out.addPort(on.Instance, p); err != nil {
			return out, err
		}
		chains, err := on.chains(p)
		if err != nil {
			return out, err
		}
		if p.Protocol == pb.Protocol_PROTOCOL_TCP { // its intentions and access policies are in the chains
			protection = append(protection, envoyconf.Deterministic(chains[0]))
			if chains, err = on.guardChains(chains, p); err != nil {
				return out, err
			}
			if len(on.access) > 0 {
				protection = append(protection, envoyconf.Deterministic(&listenerv3.Listener{FilterChains: chains}))
			}
		}
		l.FilterChains = append(l.FilterChains, chains...)
	}
	if err := observeRefusals(i, ports[0].port.Protocol, l); err != nil {
		return out, err
	}
	out.Listener, err = resources.EncodeProtected(resources.Listener, l.GetName(), l, protection...)
	if err == nil && len(protection) > 1 {
		out.Listener.Intentions = new(i.Policy)
	}
	return out, err
}

func (out *Inbound) addClusters(i *Instance, p Port) error {
	for _, to := range i.upstreamsOf(p) {
		cluster, err := i.Dialect.InstanceCluster(ir.Cluster{
			Name: i.clusterName(to), Protocol: to.Protocol, TLS: i.TLS, ProxyProtocol: i.ProxyProtocol, Private: i.Private, HTTP: i.HTTP,
		}, p.Addr)
		if err != nil {
			return err
		}
		out.Clusters = append(out.Clusters, cluster)
	}
	return nil
}

// addPort adds the clusters and the routes of a port.
func (out *Inbound) addPort(i *Instance, p Port) error {
	if err := out.addClusters(i, p); err != nil {
		return err
	}
	if p.Protocol != pb.Protocol_PROTOCOL_TCP {
		routes, err := i.routes(p)
		if err != nil {
			return err
		}
		out.Routes = append(out.Routes, routes)
	}
	return nil
}

// Fingerprint returns a number that changes when the sidecars of a service enforce its policy differently.
func Fingerprint(k registry.ServiceKey, p intention.Policy) uint64 {
	addr := netip.AddrPortFrom(netip.IPv4Unspecified(), 1)
	built, err := Build(&Instance{Service: k, ID: "any", Listen: addr, Policy: p, Ports: []Port{
		{Addr: addr, Protocol: pb.Protocol_PROTOCOL_HTTP}, {Name: "tcp", Addr: addr, Protocol: pb.Protocol_PROTOCOL_TCP},
	}})
	if err != nil {
		return 0
	}
	return built.Listener.Version ^ built.Routes[0].Version
}

// chains returns the filter chains of a port. The first accepts mutual TLS for the port's server name.
// The default port also takes plaintext while the service is permissive. TLS with a name from outside
// the mesh is mutual TLS on an HTTP port, and the application's own protocol on a TCP port.
func (i *Instance) chains(p Port) ([]*listenerv3.FilterChain, error) {
	filters, protocols, err := i.filters(p, true)
	if err != nil {
		return nil, err
	}
	socket, err := resources.MeshServerTLS(protocols)
	if err != nil {
		return nil, err
	}
	mutual := func(serverNames ...string) *listenerv3.FilterChain {
		return &listenerv3.FilterChain{
			FilterChainMatch: &listenerv3.FilterChainMatch{TransportProtocol: "tls", ServerNames: serverNames},
			TransportSocket:  socket, TransportSocketConnectTimeout: durationpb.New(handshakeTimeout), Filters: filters,
		}
	}
	chains := []*listenerv3.FilterChain{mutual(ir.ServerName(i.Service, p.Name))}
	if p.Name != "" || i.borrowed {
		return chains, nil
	}
	if p.Protocol != pb.Protocol_PROTOCOL_TCP {
		chains = append(chains, mutual())
	}
	if i.Policy.Strict {
		return chains, nil
	}
	plain, _, err := i.filters(p, false)
	return append(chains, &listenerv3.FilterChain{Filters: plain}), err
}

// filters returns the network filters of a port for mutual TLS or plaintext, and the protocols that it
// offers by ALPN.
func (i *Instance) filters(p Port, mutual bool) ([]*listenerv3.Filter, []string, error) {
	if p.Protocol == pb.Protocol_PROTOCOL_TCP {
		filters, err := i.connectionFilters(p, i.Guards.connections())
		return filters, nil, err
	}
	m, err := resources.InboundManager(i.routeName(p))
	if err == nil {
		err = resources.KeepHeaderCase(m.GetHttpProtocolOptions(), i.HTTP.KeepCase)
	}
	if err != nil {
		return nil, nil, err
	}
	if i.Transparent {
		m.StripTrailingHostDot = false // a signature may cover the host
	}
	if !mutual {
		if err := distrustCaller(m); err != nil {
			return nil, nil, err
		}
	}
	m.AddProxyProtocolConnectionState = wrapperspb.Bool(i.ProxyProtocol != pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED)
	m.ForwardClientCertDetails = hcmv3.HttpConnectionManager_SANITIZE_SET
	m.SetCurrentClientCertDetails = &hcmv3.HttpConnectionManager_SetCurrentClientCertDetails{Uri: true}
	router, err := envoyconf.Pack(&routerv3.Router{SuppressEnvoyHeaders: true})
	err = errors.Join(err, GuardRequests(m), i.Dialect.AddInboundAccess(m), observeRequests(i, p, m))
	if i.Dialect.Supported() {
		err = errors.Join(err, resources.LeaveOnFailure(m))
	}
	m.HttpFilters = append(m.HttpFilters, &hcmv3.HttpFilter{Name: "envoy.filters.http.router", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: router}})
	filter, failed := resources.NetworkFilter("envoy.filters.network.http_connection_manager", m)
	// gRPC requires h2. Without a negotiated protocol Envoy detects the codec, which a forwarded connection needs.
	return []*listenerv3.Filter{filter}, []string{"h2"}, errors.Join(err, failed)
}

// connectionFilters returns the network filters of a TCP port.
func (i *Instance) connectionFilters(p Port, guard connectionGuard) ([]*listenerv3.Filter, error) {
	proxy := &tcpv3.TcpProxy{StatPrefix: "inbound", ClusterSpecifier: &tcpv3.TcpProxy_Cluster{Cluster: i.clusterName(p)}}
	proxy.IdleTimeout = durationpb.New(0) // the caller's proxy has the timeouts, and keepalive detects dead peers
	guards, err := guard.filters(proxy, p.Addr, i.Transparent)
	err = errors.Join(err, observeConnections(i, p, proxy))
	filter, failed := resources.NetworkFilter("envoy.filters.network.tcp_proxy", proxy)
	return append(guards, filter), errors.Join(err, failed)
}

// routes returns the route configuration of an HTTP port. The caller's proxy has the timeouts.
func (i *Instance) routes(p Port) (*resources.Resource, error) {
	rules, err := i.Guards.requests()
	if err != nil {
		return nil, err
	}
	host := i.host(p, rules)
	if len(i.access) > 0 {
		if err := i.guardRoutes(host); err != nil {
			return nil, err
		}
	}
	i.addGRPCRoutes(host, p)
	m := &routev3.RouteConfiguration{Name: i.routeName(p), VirtualHosts: []*routev3.VirtualHost{host}}
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(host)
	if err != nil {
		return nil, err
	}
	return resources.EncodeProtected(resources.Route, m.GetName(), m, string(encoded))
}

// host returns the virtual host of an HTTP port, which enforces rules.
func (i *Instance) host(p Port, rules *anypb.Any) *routev3.VirtualHost {
	host := &routev3.VirtualHost{Name: "inbound", Domains: []string{"*"}, Routes: []*routev3.Route{resources.InvalidMethods(), {
		Match: &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
		Action: &routev3.Route_Route{Route: &routev3.RouteAction{
			ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: i.clusterName(p)}, Timeout: durationpb.New(0),
			// The application has not processed these requests, but the caller could not tell.
			RetryPolicy: &routev3.RetryPolicy{RetryOn: "refused-stream,reset-before-request", NumRetries: wrapperspb.UInt32(1)},
		}},
	}}}
	host.RequestHeadersToRemove, host.ResponseHeadersToRemove = lookalikes(callerHeader), []string{resources.FailureHeader}
	if i.Transparent {
		host.RequestHeadersToAdd = callerAddress()
	}
	if len(i.access) == 0 && !i.Guards.readRequests() { // no rule sees what follows a switch of protocols
		host.GetRoutes()[1].GetRoute().UpgradeConfigs = resources.InboundUpgrades()
	}
	host.TypedPerFilterConfig = map[string]*anypb.Any{rbacFilter: rules}
	return host
}

// ClosedRoutes returns what a sidecar gets instead of a route configuration that it rejects. It forwards
// no request.
func ClosedRoutes(name string) (*resources.Resource, error) {
	host := &routev3.VirtualHost{Name: "inbound", Domains: []string{"*"}, Routes: []*routev3.Route{{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
		Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: statusForbidden}},
	}}}
	return resources.Encode(resources.Route, name, &routev3.RouteConfiguration{Name: name, VirtualHosts: []*routev3.VirtualHost{host}})
}
