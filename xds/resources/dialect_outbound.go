package resources

import (
	"cmp"
	"net/netip"

	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// This file builds the listeners on which a built-in sidecar accepts the calls of its application.

func outboundListener(name string, protocol pb.ListenerProtocol, listen netip.AddrPort) gatewayListener {
	return gatewayListener{
		name: name, outbound: true,
		listener: &pb.GatewayListener{Protocol: protocol, Address: listen.Addr().String(), Port: uint32(listen.Port())},
	}
}

// BuiltinSidecarListener returns the listener for the listen address of a built-in sidecar.
func BuiltinSidecarListener(namespace string, listen netip.AddrPort, o Observed) (*Resource, error) {
	name := ListenerName(ir.RoleSidecar, namespace, listen.String(), 0) + o.NameSuffix
	w := outboundListener(name, pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP, listen)
	w.gateway, w.observed = &pb.Gateway{Namespace: namespace}, o
	return w.builtin()
}

// BuiltinUpstreamListener returns the listener for an upstream of a built-in sidecar.
func BuiltinUpstreamListener(name string, u Upstream, policies ir.Forwarding) (*Resource, error) {
	w := outboundListener(name, pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, u.Listen)
	return w.encodeBuiltin(&pb.BuiltinListener{
		Settings: w.listener, Outbound: &pb.BuiltinOutbound{}, Unavailable: builtinRefusal(policies.Resilience),
		Forwards: []*pb.BuiltinForward{BuiltinUpstream(u.Cluster, policies)},
	})
}

// BuiltinUpstream is UpstreamChain for the built-in proxy.
func BuiltinUpstream(cluster string, policies ir.Forwarding) *pb.BuiltinForward {
	var tcp tcpv3.TcpProxy
	endureConnections(&tcp, policies.Resilience)
	return &pb.BuiltinForward{
		Cluster: envoyconf.EnvoyName(cluster), Clients: builtinClients(policies), HashSource: hashesSource(policies.Resilience),
		Attempts: tcp.GetMaxConnectAttempts().GetValue(), Backoff: tcp.GetBackoffOptions().GetBaseInterval(),
		IdleTimeout: cmp.Or(tcp.GetIdleTimeout(), durationpb.New(0)),
	}
}
