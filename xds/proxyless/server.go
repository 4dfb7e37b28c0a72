package proxyless

import (
	"errors"
	"net/netip"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// IsServerName reports whether a name has the form of a server's listener or route configuration.
func IsServerName(name string) bool { return strings.HasPrefix(name, resources.GRPCServerPrefix) }

// RouteName returns the name of the route configuration that the servers of a service share.
func RouteName(k registry.ServiceKey) string { return resources.GRPCServerName(k.Namespace, k.Name) }

// Owns reports whether a name is that of a listener or the route configuration of a service's servers.
func Owns(k registry.ServiceKey, name string) bool {
	return name == RouteName(k) || strings.HasPrefix(name, RouteName(k)+"/")
}

// Address returns the address in the name of a listener that a service owns.
func Address(k registry.ServiceKey, name string) (netip.AddrPort, error) {
	addr, err := netip.ParseAddrPort(strings.TrimPrefix(name, RouteName(k)+"/"))
	if err != nil || addr.Port() == 0 {
		return netip.AddrPort{}, fault.Field("resource_names", "the listener %s does not end with an IP address and a port", valid.Quote(name))
	}
	return addr, nil
}

// Listener returns the listener that a server of a service has named.
func Listener(k registry.ServiceKey, name string) (*resources.Resource, error) {
	addr, err := Address(k, name)
	if err != nil {
		return nil, err
	}
	m := &hcmv3.HttpConnectionManager{
		StatPrefix:     "inbound",
		RouteSpecifier: &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{ConfigSource: resources.ConfigSource(), RouteConfigName: RouteName(k)}},
	}
	err = errors.Join(addFilter(m, "supercluster.caller", verifiedCallers()), sidecar.GuardRequests(m), addFilter(m, "envoy.filters.http.router", &routerv3.Router{}))
	if err != nil {
		return nil, err
	}
	filter, err := resources.NetworkFilter("envoy.filters.network.http_connection_manager", m)
	if err != nil {
		return nil, err
	}
	socket, err := tlsSocket(&tlsv3.DownstreamTlsContext{CommonTlsContext: fromFiles(nil), RequireClientCertificate: wrapperspb.Bool(true)})
	if err != nil {
		return nil, err
	}
	// gRPC compares the address as text, so it keeps the spelling of the name.
	address, text := resources.SocketAddress(addr), strings.TrimPrefix(name, RouteName(k)+"/")
	address.GetSocketAddress().Address = strings.Trim(text[:strings.LastIndexByte(text, ':')], "[]")
	return resources.Encode(resources.Listener, name, &listenerv3.Listener{
		Name: name, Address: address, TrafficDirection: corev3.TrafficDirection_INBOUND,
		FilterChains: []*listenerv3.FilterChain{{Name: "mesh", TransportSocket: socket, Filters: []*listenerv3.Filter{filter}}},
	})
}

func addFilter(m *hcmv3.HttpConnectionManager, name string, config proto.Message) error {
	packed, err := envoyconf.Pack(config)
	m.HttpFilters = append(m.HttpFilters, &hcmv3.HttpFilter{Name: name, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: packed}})
	return err
}

// Routes returns the route configuration with which the servers of a service enforce its intentions.
func Routes(k registry.ServiceKey, p intention.Policy) (*resources.Resource, error) {
	host := &routev3.VirtualHost{Name: "inbound", Domains: []string{"*"}, Routes: []*routev3.Route{{
		Match:  &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_Prefix{Prefix: "/"}},
		Action: &routev3.Route_NonForwardingAction{NonForwardingAction: &routev3.NonForwardingAction{}},
	}}}
	if err := sidecar.GuardHost(enforceable(p), host); err != nil {
		return nil, err
	}
	return resources.Encode(resources.Route, RouteName(k), &routev3.RouteConfiguration{Name: RouteName(k), VirtualHosts: []*routev3.VirtualHost{host}})
}
