package ir

import (
	"cmp"
	"net/netip"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/xds/cidr"
	"supercluster/xds/merging"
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

// ForwardingOf returns the Forwarding of each service that a listener forwards to, by its ForwardKey.
func ForwardingOf(v *registry.View, g *pb.Gateway, listener string) map[string]Forwarding {
	var all map[string]Forwarding
	for _, l := range g.GetListeners() {
		if l.GetName() != listener || len(l.GetForward()) == 0 {
			continue
		}
		all = map[string]Forwarding{}
		for _, b := range policy.ForwardedServices(l) {
			k := ForwardedService(g, b)
			policies := forwarding(v, forwardTargets(g, k), access(v, forwardTargets(g, k)).GetLevels())
			if k.In() != registry.NamespaceOf(g.GetTenant(), g.GetNamespace()) {
				policies.bindInFull(v, k)
			}
			policies.Datagrams = l.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP && NeedsDatagramCopy(v, k)
			policies.Anonymous = isAnonymous(l)
			all[ForwardKey(b)] = policies
		}
	}
	return all
}

// ForwardKey returns the name of a backend's service, followed by its namespace if the backend names one.
func ForwardKey(b *pb.Backend) string {
	if b.GetNamespace() == "" {
		return b.GetService()
	}
	return b.GetService() + "." + b.GetNamespace()
}

// ForwardedService returns the service of a backend in a listener of a gateway.
func ForwardedService(g *pb.Gateway, b *pb.Backend) registry.ServiceKey {
	return registry.ServiceOf(g.GetTenant(), cmp.Or(b.GetNamespace(), g.GetNamespace()), b.GetService())
}

// gatewaysFor returns the gateways of a namespace, and those of other namespaces that forward connections into it.
func gatewaysFor(v *registry.View, in registry.NamespaceKey) (all []*pb.Gateway) {
	into := func(l *pb.GatewayListener) bool {
		return slices.ContainsFunc(policy.ForwardedServices(l), func(b *pb.Backend) bool { return b.GetNamespace() == in.Namespace })
	}
	for ns := range v.Namespaces(in.Tenant) {
		for g := range v.Gateways(in.Tenant, ns.GetName()) {
			if ns.GetName() == in.Namespace || slices.ContainsFunc(g.Message.GetListeners(), into) {
				all = append(all, g.Message)
			}
		}
	}
	return all
}

// gatewaysUnder returns the gateways whose listeners a policy for a target may affect.
func gatewaysUnder(v *registry.View, t registry.TargetKey) (all []*pb.Gateway) {
	if t.Kind != pb.TargetKind_TARGET_KIND_TENANT {
		return gatewaysFor(v, t.NamespaceKey)
	}
	for ns := range v.Namespaces(t.Tenant) {
		for g := range v.Gateways(t.Tenant, ns.GetName()) {
			all = append(all, g.Message)
		}
	}
	return all
}

func forwardPin(b *pb.Backend, namespace string) pin {
	return pin{service: registry.ServiceKey{Namespace: cmp.Or(b.GetNamespace(), namespace), Name: b.GetService()}, port: b.GetPort()}.with(b.GetConnection())
}

// Share is a weighted part of the connections of a forward entry.
type Share struct {
	// Cluster is empty if the connections are closed.
	Cluster string
	Weight  uint32
}

// SharesOf returns the backends of a forward entry that have a weight, and the policies for the whole entry. all is
// the result of ForwardingOf. A proxy admits a client before it selects a backend, so every service must admit it.
// The first service provides the retries and timeouts.
func SharesOf(all map[string]Forwarding, f *pb.Forward, namespace string) (shares []Share, whole Forwarding) {
	first := true
	for _, b := range policy.ForwardBackends(f) {
		share := Share{Weight: policy.WeightOf(b)}
		if share.Weight == 0 {
			continue
		}
		if b.GetService() != "" {
			own := all[ForwardKey(b)]
			if share.Cluster = own.BackendCluster(b, namespace); first {
				whole, first = own, false
			} else if own.Restricted {
				whole.restrict(slices.Clone(own.Clients))
				whole.deny(own.Denied)
			}
		}
		shares = append(shares, share)
	}
	if first {
		whole.restrict(nil)
	}
	return shares, whole
}

// BackendCluster is Cluster for one of the backends of an entry.
func (f Forwarding) BackendCluster(to *pb.Backend, namespace string) string {
	name := forwardPin(to, namespace).name()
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
func forwardTargets(g *pb.Gateway, k registry.ServiceKey) []registry.TargetKey {
	in := registry.NamespaceOf(g.GetTenant(), g.GetNamespace())
	targets := append(general(in), in.Target(pb.TargetKind_TARGET_KIND_GATEWAY, g.GetName()))
	if k.In() != in {
		targets = append(targets, namespaceTarget(k.In()))
	}
	return append(targets, k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name))
}

// bindInFull applies the policies for the namespace of a service as if they were written for the service. A gateway
// of another namespace must not avoid them by forwarding connections.
func (f *Forwarding) bindInFull(v *registry.View, k registry.ServiceKey) {
	owner := namespaceTarget(k.In())
	for _, level := range access(v, []registry.TargetKey{owner}).GetLevels() {
		if clients, everybody := admittedAs(level, true); !everybody {
			f.restrict(clients)
		}
		f.deny(deniedBy(level, true))
	}
	_, own := v.TrafficPolicyFor(record.KindWAF, owner)
	if _, ofService := v.TrafficPolicyFor(record.KindWAF, k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name)); own || ofService {
		if merging.Blocks((&Mesh{}).firewall(v, Upstream{Service: k}.targets())) {
			f.restrict(nil)
		}
	}
}

// forwarding enforces what can be checked without HTTP. If a policy for the service itself asks for
// more, nobody can meet that and is admitted. More general policies are written for the HTTP
// services beside it, so only their client addresses apply; listenerGaps warns about the rest.
func forwarding(v *registry.View, targets []registry.TargetKey, levels []*pb.Access) Forwarding {
	at := &Mesh{}
	f := Forwarding{Resilience: merged[*pb.Resilience](at, v, record.KindResilience, targets)}
	service := targets[len(targets)-1]
	f.Hashed = HashOf(f.Resilience).GetSource() && HashOf(merged[*pb.Resilience](at, v, record.KindResilience, append(general(service.NamespaceKey), service))) == nil
	for _, level := range levels {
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
	return policy.TakesClaims(p) || policy.TakesConsumers(p) || p.GetExternal() != nil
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
