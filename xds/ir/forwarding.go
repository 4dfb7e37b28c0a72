package ir

import (
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/xds/cidr"
	"supercluster/xds/merging"
	"supercluster/xds/naming"
)

// Forwarding is what policies say about the connections or packets that a gateway forwards to a
// service. The zero value admits everybody.
type Forwarding struct {
	// Restricted means that only Clients are admitted, which may be nobody.
	Restricted bool
	// Clients are networks that do not overlap, sorted.
	Clients []netip.Prefix
	// Denied are exceptions to Clients, likewise. No network of Clients is completely within one of them.
	Denied     []netip.Prefix
	Resilience *pb.Resilience
	// Hashed means that only the gateway's policy has a hash, so the hashed copy of the cluster is used.
	Hashed bool
	// Datagrams is set for a UDP listener and a service in the mesh; see DatagramName.
	Datagrams bool
	// Anonymous is set for a listener whose clients have no address; see AnonymousName.
	Anonymous bool
}

// Same reports whether two are equal.
func (f Forwarding) Same(o Forwarding) bool {
	return f.Restricted == o.Restricted && f.Hashed == o.Hashed && slices.Equal(f.Clients, o.Clients) && slices.Equal(f.Denied, o.Denied) && merging.SameMessage(f.Resilience, o.Resilience)
}

// ForwardingOf returns the Forwarding of each service that a listener forwards to, by its name.
func ForwardingOf(v *registry.View, g *pb.Gateway, listener string) map[string]Forwarding {
	var all map[string]Forwarding
	for _, l := range g.GetListeners() {
		if l.GetName() != listener || len(l.GetForward()) == 0 {
			continue
		}
		all = map[string]Forwarding{}
		for _, f := range l.GetForward() {
			policies := forwarding(v, forwardTargets(g, f.GetService()))
			policies.Datagrams = l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP &&
				NeedsDatagramCopy(v, registry.ServiceOf(g.GetTenant(), g.GetNamespace(), f.GetService()))
			policies.Anonymous = isAnonymous(l)
			all[f.GetService()] = policies
		}
	}
	return all
}

// Cluster returns the name of the cluster that a gateway in a namespace forwards to.
func (f Forwarding) Cluster(to *pb.Forward, namespace string) string {
	name := naming.Name(to.GetService(), namespace, to.GetPort())
	if f.Datagrams {
		name = DatagramName(name)
	}
	if f.Anonymous {
		name = AnonymousName(name)
	}
	if f.Hashed {
		return HashedName(name)
	}
	return name
}

// forwardTargets returns the targets for what a gateway forwards to a service, the most general
// first.
func forwardTargets(g *pb.Gateway, service string) []registry.TargetKey {
	in := registry.NamespaceOf(g.GetTenant(), g.GetNamespace())
	return append(general(in), in.Target(pb.TargetKind_TARGET_KIND_GATEWAY, g.GetName()), in.Target(pb.TargetKind_TARGET_KIND_SERVICE, service))
}

// forwarding enforces what can be checked without HTTP. If a policy for the service itself asks for
// more, nobody can meet that and is admitted. More general policies are written for the HTTP
// services beside it, so only their client addresses apply; listenerGaps warns about the rest.
func forwarding(v *registry.View, targets []registry.TargetKey) Forwarding {
	at := &Mesh{}
	f := Forwarding{Resilience: merged[*pb.Resilience](at, v, record.KindResilience, targets)}
	service := targets[len(targets)-1]
	f.Hashed = HashOf(f.Resilience).GetSource() && HashOf(merged[*pb.Resilience](at, v, record.KindResilience, append(general(service.NamespaceKey), service))) == nil
	for _, level := range access(v, targets).GetLevels() {
		if clients, everybody := admitted(level); !everybody {
			f.restrict(clients)
		}
		f.deny(deniedBy(level, forService(level)))
	}
	if _, own := v.TrafficPolicyFor(record.KindWAF, service); own && merging.Blocks(at.firewall(v, targets)) {
		f.restrict(nil)
	}
	return f
}

func forService(p registry.TrafficPolicy) bool {
	return p.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_SERVICE
}

// admitted returns the clients whose connections a policy admits.
func admitted(p *pb.Access) (clients []netip.Prefix, everybody bool) {
	return admittedAs(p, forService(p))
}

// admittedAs does so for a policy that binds in full, or only with its client addresses.
func admittedAs(p *pb.Access, full bool) (clients []netip.Prefix, everybody bool) {
	if full && checksRequests(p) {
		return nil, false
	}
	for _, r := range p.GetAllow() {
		if full && ruleNeedsHTTP(r) {
			continue
		}
		if len(r.GetClients()) == 0 {
			return nil, true
		}
		for _, client := range r.GetClients() {
			clients = append(clients, cidr.Parse(client))
		}
	}
	return clients, len(p.GetAllow()) == 0
}

// checksRequests reports whether a policy asks for credentials or an external authorization.
func checksRequests(p *pb.Access) bool {
	return registry.TakesClaims(p) || registry.TakesConsumers(p) || p.GetExternal() != nil
}

func ruleNeedsHTTP(r *pb.AccessRule) bool {
	return len(r.GetMethods())+len(r.GetPaths())+len(r.GetClaims())+len(r.GetConsumers())+len(r.GetPlans()) > 0
}

// restrict keeps only the clients that are in one of some networks.
func (f *Forwarding) restrict(to []netip.Prefix) {
	to = cidr.Disjoint(to)
	if !f.Restricted {
		f.Restricted, f.Clients = true, cidr.Outside(to, f.Denied)
		return
	}
	var both []netip.Prefix
	for a, b := f.Clients, to; len(a) > 0 && len(b) > 0; {
		overlap := a[0].Overlaps(b[0]) // then one contains the other
		if overlap && a[0].Bits() < b[0].Bits() || !overlap && b[0].Addr().Less(a[0].Addr()) {
			a, b = b, a
		}
		if overlap {
			both = append(both, a[0])
		}
		a = a[1:]
	}
	f.Clients = cidr.Outside(both, f.Denied)
}

// deny refuses the clients in some networks, even if they are admitted.
func (f *Forwarding) deny(networks []netip.Prefix) {
	if len(networks) > 0 {
		f.Denied = cidr.Disjoint(slices.Concat(f.Denied, networks))
		f.restrict(cidr.All())
	}
}

// On adds the restrictions of a listener.
func (f Forwarding) On(l *pb.GatewayListener) Forwarding {
	if allowed := l.GetAllowClients(); len(allowed) > 0 {
		f.restrict(cidr.Networks(allowed))
	}
	f.deny(cidr.Networks(l.GetDenyClients()))
	if valid.IsSocket(l.GetAddress()) && l.GetProxyProtocol() {
		// A PROXY header may state no address. Envoy crashes when it writes such a client into a version 1 header.
		f.deny(cidr.Networks([]string{NoAddress}))
	}
	return f
}

// Split divides the admitted clients into those in some networks and the others. The networks of the
// others may contain those of the first, so the most specific one decides.
func (f Forwarding) Split(networks []netip.Prefix) (inside, others Forwarding) {
	inside, others = f, f
	inside.restrict(slices.Clone(networks))
	others.restrict(cidr.All())
	others.Clients = cidr.Outside(others.Clients, networks)
	return inside, others
}

// Except returns the networks of Clients that are not completely within one of some others, which are sorted
// and do not overlap.
func (f Forwarding) Except(networks []netip.Prefix) []netip.Prefix {
	return cidr.Outside(f.Clients, networks)
}

// Exact returns the same clients without exceptions: Clients then contains no denied address.
func (f Forwarding) Exact() Forwarding {
	var all []netip.Prefix
	for _, p := range f.Clients {
		all = cidr.AppendWithout(all, p, f.Denied)
	}
	f.Clients, f.Denied = all, nil
	return f
}

// deniedBy returns the clients whose connections the `deny` rules of a policy refuse. A rule with
// conditions on requests cannot be evaluated. If the policy binds in full, it refuses all of its clients.
func deniedBy(p *pb.Access, full bool) (clients []netip.Prefix) {
	for _, r := range p.GetDeny() {
		switch {
		case ruleNeedsHTTP(r) && !full:
		case len(r.GetClients()) == 0:
			return cidr.All()
		default:
			clients = append(clients, cidr.Networks(r.GetClients())...)
		}
	}
	return clients
}

// NoAddress is the address by which Envoy selects a filter chain for a client that has no IP address.
const NoAddress = "255.255.255.255"
