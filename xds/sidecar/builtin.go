package sidecar

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/policy"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// The built-in proxy keeps its connections when a listener changes, and decides each of them again. So all that protects a
// port is in the listener, and there are no routes.

// buildBuiltin is Build for the built-in proxy.
func buildBuiltin(i *Instance) (out Inbound, err error) {
	m := &pb.BuiltinInbound{}
	for _, on := range i.served() {
		if err := out.addClusters(on.Instance, on.port); err != nil {
			return out, err
		}
		port := on.builtinPort(on.port)
		port.ServerName, port.Fallback = ir.ServerName(on.Service, on.port.Name), on.port.Name == "" && !on.borrowed
		m.Ports = append(m.Ports, port)
	}
	out.Listener, err = i.builtinListener(m)
	return out, err
}

// buildBuiltin is Build for the built-in proxy. i is the result of Redirected.instance.
func (r *Redirected) buildBuiltin(i *Instance) (out Inbound, err error) {
	for _, p := range i.Ports {
		if err := out.addClusters(i, p); err != nil {
			return out, err
		}
	}
	numbers := append(slices.Sorted(maps.Keys(i.Policy.Ports)), 0) // 0 stands for all other ports
	for _, p := range r.Ports {
		numbers = append(numbers, p.Number)
	}
	slices.Sort(numbers)
	m := &pb.BuiltinInbound{Redirected: true, Ipv6: r.IPv6}
	for _, number := range slices.Compact(numbers) {
		at := slices.IndexFunc(i.Ports, func(p Port) bool { return p.Protocol == r.protocolOf(number) })
		port := i.onPort(number).guarding(r.accessOn(number)).builtinPort(i.Ports[at])
		port.Number, port.Fallback = uint32(number), number == 0
		m.Ports = append(m.Ports, port)
	}
	out.Listener, err = i.builtinListener(m)
	return out, err
}

func (i *Instance) builtinListener(m *pb.BuiltinInbound) (*resources.Resource, error) {
	l := &pb.BuiltinListener{Settings: &pb.GatewayListener{Name: "inbound"}, Inbound: m}
	if m.GetRedirected() {
		l.Settings.Name = "redirected"
	} else {
		l.Certificates = []string{resources.WorkloadSecret}
	}
	return resources.BuiltinMeshListener(i.listenerName(), i.Listen, l)
}

func (i *Instance) builtinPort(p Port) *pb.BuiltinInboundPort {
	m := &pb.BuiltinInboundPort{
		Service: i.Service.Name, Namespace: i.Service.Namespace, Protocol: p.Protocol, Cluster: i.clusterName(p),
		Transparent: i.Transparent, KeepHeaderCase: i.HTTP.KeepCase,
	}
	if p.Protocol == pb.Protocol_PROTOCOL_TCP {
		m.Intentions, m.Access = i.Policy.ForConnections().Message(), i.builtinConnectionAccess()
		return m
	}
	if calls := i.grpcClusterName(p); calls != m.GetCluster() {
		m.GrpcCluster = calls
	}
	m.Intentions = i.Policy.Message()
	m.Unavailable = resources.BuiltinRefusal(ir.InboundPolicies(i.access).Access.GetLevels())
	if m.GetUnavailable() == "" {
		m.Access = i.builtinRequestAccess()
	}
	return m
}

// builtinRequestAccess is guardRoutes for the built-in proxy.
func (i *Instance) builtinRequestAccess() (entries []*pb.BuiltinCallerAccess) {
	if len(i.access) == 0 {
		return nil
	}
	called, others := i.splitAccess()
	all, unapplied := ir.InboundPolicies(i.access), ir.InboundPolicies(others)
	forgeable := slices.ContainsFunc(i.access, func(a ir.InboundAccess) bool { return a.Forgeable })
	if levels := ir.InboundPolicies(called).Access.GetLevels(); len(levels) > 0 {
		entries = append(entries, &pb.BuiltinCallerAccess{
			Callers: i.exemptGateways().Message(), AppendPeer: asksService(unapplied),
			Requests: httpfilters.BuiltinGatewayAccess(unapplied, levels[len(levels)-1], forgeable),
		})
	}
	if slices.ContainsFunc(unapplied.Access.GetLevels(), ir.NamesClients) {
		entries = append(entries, &pb.BuiltinCallerAccess{
			Gateways: true, AppendPeer: asksService(all), Requests: httpfilters.BuiltinGatewayAccess(all, nil, forgeable),
		})
	}
	return append(entries, &pb.BuiltinCallerAccess{
		Callers: &pb.BuiltinCallers{Everyone: true}, AppendPeer: asksService(all), Requests: httpfilters.Builtin(all).GetAccess(),
	})
}

// builtinConnectionAccess is guardChains for the built-in proxy.
func (i *Instance) builtinConnectionAccess() (entries []*pb.BuiltinCallerAccess) {
	admitted := ir.InboundForwarding(i.access)
	if !admitted.Restricted {
		return nil
	}
	if gateways := i.exemptOnConnections(); !gateways.Nobody() {
		entries = append(entries, &pb.BuiltinCallerAccess{Callers: gateways.Message()})
	}
	if i.rejectsGateways() {
		entries = append(entries, &pb.BuiltinCallerAccess{Gateways: true, Restricted: true})
	}
	rest := &pb.BuiltinCallerAccess{Callers: intention.Callers{Everyone: true}.Message(), Restricted: true}
	for _, network := range admitted.Clients {
		rest.Clients = append(rest.Clients, network.String())
	}
	return append(entries, rest)
}

// ConsumerNamespaces visits the namespaces whose consumers an encoded inbound listener of a built-in proxy accepts.
func ConsumerNamespaces(listener []byte, visit func(registry.NamespaceKey)) {
	var outer listenerv3.Listener
	var l pb.BuiltinListener
	if proto.Unmarshal(listener, &outer) != nil || outer.GetApiListener().GetApiListener().UnmarshalTo(&l) != nil {
		return
	}
	for _, port := range l.GetInbound().GetPorts() {
		for _, entry := range port.GetAccess() {
			for _, level := range entry.GetRequests().GetLevels() {
				if p := level.GetCredentials().GetPolicy(); policy.TakesConsumers(p) {
					visit(registry.NamespaceOf(p.GetTenant(), p.GetNamespace()))
				}
			}
		}
	}
}

// BuiltinMeshGatewayListener is MeshGatewayListener for the built-in proxy.
func BuiltinMeshGatewayListener(namespace string, listen netip.AddrPort) (*resources.Resource, error) {
	name := resources.ListenerName(ir.RoleMeshGateway, namespace, listen.String(), 0)
	return resources.BuiltinMeshListener(name, listen, &pb.BuiltinListener{
		MeshGateway: true,
		Settings: &pb.GatewayListener{
			Name: "mesh-gateway", Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH, MaxConnections: gatewayConnections,
		},
		Forwards: []*pb.BuiltinForward{{
			Hosts: []string{"*" + MeshSuffix}, Attempts: gatewayAttempts, Backoff: durationpb.New(gatewayBackoff), IdleTimeout: durationpb.New(0),
		}},
	})
}

// MeshSuffix ends the server names of the mesh.
const MeshSuffix = ".mesh"

// IsGateway reports whether a SPIFFE ID is that of a gateway.
func IsGateway(id string) bool {
	return strings.HasSuffix(id[:strings.LastIndexByte(id, '/')+1], "/gateway/")
}
