package outbound

import (
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/addressing"
	"supercluster/xds/ir"
)

// way is how a sidecar reaches a destination. If several claim an address, the lowest wins.
type way uint8

const (
	balanced  way = iota // any instance of the service
	mutual               // the instance at the address, with mutual TLS
	refused              // not at all
	plaintext            // the instance at the address, which is not in the mesh
)

// target is where the connections to an address go.
type target struct {
	cluster string
	way     way
	// sidecar replaces the port of the address, unless it is 0.
	sidecar uint16
}

// claim assigns an address to a target. Port 0 stands for all ports without a claim of their own.
type claim struct {
	target
	addr             netip.AddrPort
	remote, draining bool
	// borrowed is set if the sidecar of the instance runs as another service.
	borrowed bool
	// created is the revision at which the instance was registered.
	created uint64
}

// port is a port of a service, as the sidecars of one namespace call it.
type port struct {
	cluster ir.Cluster
	// host has the routes for the service's own addresses, and direct is the route without those of the registry.
	host   ir.Host
	direct ir.Route
	// forwarding are the policies for connections that are not parsed as HTTP.
	forwarding ir.Forwarding
	// http and instanceHTTP say whether calls to the service's and to the instances' addresses are parsed as HTTP.
	http, instanceHTTP bool
	virtual, instances []claim
	// templates and parts are what has been built for clusters and listeners. Nothing else changes, since tables share ports.
	templates map[target]clusterTemplate
	parts     []*part
}

// readPort returns nil if the sidecars of the namespace cannot call the cluster by its name.
func readPort(v *registry.View, m *ir.Mesh, namespace, cluster string) *port {
	host, direct, visible := m.HostByAddress(namespace, cluster)
	c, _ := m.Cluster(cluster)
	s, exists := v.Service(c.Service)
	if !visible || !exists {
		return nil
	}
	p := &port{cluster: c, host: host, direct: direct, virtual: virtualClaims(v, c), instances: instanceClaims(v, m, s, c)}
	p.forwarding = ir.Upstream{Service: c.Service, Port: c.Port}.Forwarding(v).Exact()
	policies := direct.Policies
	guarded := policies.Access != nil || policies.WAF != nil
	p.http = c.Protocol != pb.Protocol_PROTOCOL_TCP
	if c.Protocol == pb.Protocol_PROTOCOL_HTTP && !isDefined(s, c.Port) {
		_, unrouted := ir.ServiceHost(host.Name)
		p.http = !unrouted || p.closed() || guarded && p.foreign() || hasRequestPolicy(v, c.Service)
	}
	// Another namespace can register any address, so its policies must not see the requests to that address.
	p.instanceHTTP = p.http && !p.foreign() && (guarded || policies.Limit != nil || policies.Transform != nil || policies.Fault != nil)
	return p
}

// foreign reports whether the service is in another namespace than its callers.
func (p *port) foreign() bool { return p.direct.Foreign }

// closed reports whether the policies admit no connection that is not parsed as HTTP.
func (p *port) closed() bool { return p.forwarding.Restricted && len(p.forwarding.Clients) == 0 }

// parses reports whether the connections to a target of the port are parsed as HTTP.
func (p *port) parses(t target) bool {
	return t.way != refused && (p.instanceHTTP || p.http && t.way == balanced)
}

// listensLike reports whether two versions of a port give the same listener, apart from added and removed instances.
func (p *port) listensLike(o *port) bool {
	return p != nil && o != nil && p.http == o.http && p.instanceHTTP == o.instanceHTTP && p.forwarding.Same(o.forwarding) &&
		p.direct.Uninvited == o.direct.Uninvited && slices.Equal(p.virtual, o.virtual) && !retargeted(p.instances, o.instances)
}

// retargeted reports whether an instance that is in both lists is now reached in another way.
func retargeted(before, now []claim) bool {
	if slices.Equal(before, now) {
		return false
	}
	targets := make(map[netip.AddrPort]claim, len(before))
	for _, c := range before {
		targets[c.addr] = c
	}
	return slices.ContainsFunc(now, func(c claim) bool {
		old, had := targets[c.addr]
		return had && old.created == c.created && old.target != c.target
	})
}

func isDefined(s *registry.ServiceView, port string) bool {
	return s.Definition != nil && (port == "" || slices.ContainsFunc(s.Definition.GetPorts(), func(p *pb.Port) bool { return p.GetName() == port }))
}

// hasRequestPolicy reports whether a policy that only works with HTTP targets the service itself.
func hasRequestPolicy(v *registry.View, k registry.ServiceKey) bool {
	for _, kind := range []record.Kind{record.KindLimit, record.KindWAF, record.KindTransform, record.KindFault} {
		for range v.PoliciesInForce(kind, k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name)) {
			return true
		}
	}
	return false
}

func virtualClaims(v *registry.View, c ir.Cluster) (all []claim) {
	if s, ok := v.Service(c.Service); ok {
		for _, d := range addressing.Virtual(v, s) {
			if d.PortName == c.Port {
				all = appendClaims(all, d, target{cluster: c.Name})
			}
		}
	}
	return all
}

func appendClaims(all []claim, d addressing.Destination, to target) []claim {
	for _, addr := range d.Addresses {
		all = append(all, claim{target: to, addr: netip.AddrPortFrom(addr, d.Port)})
	}
	return all
}

// instanceClaims returns the addresses of the instances, whatever their health. Those behind a mesh
// gateway are left out, since their addresses belong to another network.
func instanceClaims(v *registry.View, m *ir.Mesh, s *registry.ServiceView, c ir.Cluster) []claim {
	all := make([]claim, 0, len(s.Instances))
	strict, scope, private := v.Strict(s), record.ScopeRegion, false
	for _, i := range s.Instances {
		if i.Key.Scope != scope {
			scope, private = i.Key.Scope, plan.MeshGatewaysOf(v, s.Key.In(), i.Key.Scope).Registered > 0
		}
		number, _ := s.Port(i, c.Port)
		if private || number == 0 || !i.Addr.IsGlobalUnicast() {
			continue
		}
		to := target{cluster: c.Name, way: plaintext, sidecar: m.CalledSidecarPort(v, s, i)}
		if to.sidecar != 0 || i.Instance.GetProxyless() {
			to.way = mutual
		} else if strict {
			to.way = refused
		}
		addr := netip.AddrPortFrom(i.Addr.Unmap().WithZone(""), number)
		all = append(all, claim{to, addr, !i.Key.IsLocal(), i.Instance.GetDraining(), i.Instance.GetIdentity() != "", i.CreateRevision})
	}
	return all
}
