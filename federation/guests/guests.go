// Package guests decides whether a region has everything that a proxy of another region depends on.
//
// A server removes from a proxy whatever it does not have itself, so any doubt rejects the proxy, which then keeps its
// configuration. The package has no state.
package guests

import (
	"cmp"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/policy"
)

// Copies compares a namespace with that of a peer. Package federation implements it.
type Copies interface {
	// HasCopy reports whether this region has all of the peer's configuration and instances in a namespace.
	HasCopy(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error)
	// SameHomes reports whether the peer has followed all moves and takeovers of a namespace.
	SameHomes(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error)
	// HasWrites reports whether this region has all that the homes of a namespace had written by some time.
	HasWrites(v *registry.View, in registry.NamespaceKey, by time.Time) (bool, error)
	// AwaitedHome names a home of the policies of a namespace whose configuration has never arrived, if there is one.
	AwaitedHome(v *registry.View, in registry.NamespaceKey) (string, error)
	// Missed returns for how long a peer may have worked without reaching this region, if that is known.
	Missed(peer [16]byte) (d time.Duration, known bool)
	// Removed reports whether the peers have removed this region after its takeover or retirement.
	Removed() bool
	// Stuck reports whether a disk alarm keeps this region from importing the changes of a peer.
	Stuck() bool
}

// Proxy is a proxy of another region.
type Proxy struct {
	Region    [16]byte
	Namespace registry.NamespaceKey
	// Gateway is empty for other proxies.
	Gateway string
	// Calls are further namespaces whose services it calls.
	Calls []string
	// Builtin is set for the built-in proxy, which needs no services for its policies.
	Builtin bool
}

// Refuse returns an error that makes a proxy keep its configuration and try another server.
func Refuse(format string, args ...any) error {
	return fault.New(fault.Unavailable, "the proxy cannot fail over to this region: "+format, args...).
		WithHint("see docs/guides/proxy-failover.md")
}

// FindRegion returns the ID of the peer with a name, or else that of a removed peer.
func FindRegion(v *registry.View, name string) (id [16]byte, ok bool) {
	if r, ok := v.RegionNamed(name); ok {
		return r.ID, true
	}
	self, _ := v.RegionAt(record.ScopeRegion)
	for _, p := range self.Region.GetSetup().GetPeers() {
		if raw, err := hex.DecodeString(p.GetId()); err == nil && len(raw) == len(id) && p.GetRemoved() && p.GetName() == name {
			id, ok = [16]byte(raw), true
		}
	}
	return id, ok && v.CheckRegionName(name) == nil
}

// Needs returns the namespaces of which this region must have a copy. It fails if the proxy's gateway is incomplete here.
func (p Proxy) Needs(v *registry.View) ([]registry.NamespaceKey, error) {
	routed, all := []registry.NamespaceKey{p.Namespace}, map[registry.NamespaceKey]bool{}
	needIn := func(tenant string) func(string) {
		return func(namespace string) { all[registry.NamespaceOf(tenant, namespace)] = true }
	}
	if p.Gateway != "" {
		g, err := p.gateway(v)
		if err != nil {
			return nil, err
		}
		routed = append(routed, registry.ServedNamespaces(p.Namespace, g)...)
		for _, l := range g.GetListeners() {
			for _, f := range l.GetForward() {
				needBackends(p.Namespace, f.GetBackends(), needIn(p.Namespace.Tenant))
			}
		}
	}
	peer, known := v.RegionNamed(hex.EncodeToString(p.Region[:]))
	for _, in := range routed {
		need := needIn(in.Tenant)
		need(in.Namespace)
		for r := range v.Routes(in.Tenant, in.Namespace) {
			needBackends(in, r.Route.GetBackends(), need)
		}
		if !known || !slices.Contains(peer.Region.GetSelfContainedTenants(), in.Tenant) || affectsOtherNamespaces(v, in.Tenant) {
			need(registry.DefaultNamespace)
		}
	}
	for _, namespace := range p.Calls {
		needIn(p.Namespace.Tenant)(namespace)
	}
	if !p.Builtin {
		for _, in := range slices.Collect(maps.Keys(all)) {
			needPolicyServices(v, in, needIn(in.Tenant))
		}
	}
	return slices.SortedFunc(maps.Keys(all), registry.NamespaceKey.Compare), nil
}

func (p Proxy) gateway(v *registry.View) (*pb.Gateway, error) {
	key := registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}
	g, ok := v.Gateway(key)
	if !ok {
		return nil, Refuse("gateway %q does not exist here", p.Gateway)
	}
	foreign := func(in registry.NamespaceKey) bool { return in.Tenant != p.Namespace.Tenant }
	if g.Origin != nil && slices.ContainsFunc(registry.ServedNamespaces(p.Namespace, g.Message), foreign) {
		return nil, Refuse("gateway %q serves other tenants, which it does only in its home", p.Gateway)
	}
	for _, name := range registry.CertificatesOf(g.Message) {
		ref := registry.CertificateRef(p.Namespace, name)
		if c, ok := v.Certificate(ref.NamespaceKey, ref.Name); !ok || c.Message.GetChain() == "" || registry.WhyUnused(v, key, name) != "" {
			return nil, Refuse("gateway %q cannot use certificate %q here", p.Gateway, name)
		}
	}
	issued := func(host string) bool {
		c, ok := registry.AutomaticCertificate(v, p.Namespace, host)
		return ok && c.Message.GetChain() != ""
	}
	for _, l := range g.Message.GetListeners() {
		if hosts, _ := registry.ACMEHosts(v, g.Message, l); len(hosts) > 0 && !slices.ContainsFunc(hosts, issued) {
			return nil, Refuse("listener %q of gateway %q has obtained no certificate here", l.GetName(), p.Gateway)
		}
	}
	return g.Message, nil
}

func needBackends(in registry.NamespaceKey, backends []*pb.Backend, need func(namespace string)) {
	for _, b := range backends {
		need(cmp.Or(b.GetNamespace(), in.Namespace))
	}
}

// needPolicyServices adds the namespaces of the firewall and the authentication service.
func needPolicyServices(v *registry.View, in registry.NamespaceKey, need func(namespace string)) {
	for p := range v.TrafficPolicies(record.KindWAF, in.Tenant, in.Namespace) {
		_, namespace, _ := strings.Cut(p.Policy.(*pb.Waf).GetService(), ".")
		need(cmp.Or(namespace, registry.DefaultNamespace))
	}
	for p := range v.TrafficPolicies(record.KindAccess, in.Tenant, in.Namespace) {
		m := p.Policy.(*pb.Access)
		if policy.NeedsAuthService(m) {
			need(registry.DefaultNamespace)
		}
		need(cmp.Or(m.GetConsumerNamespace(), in.Namespace))
		need(cmp.Or(m.GetExternal().GetNamespace(), in.Namespace))
	}
}

// affectsOtherNamespaces reports whether the default namespace of a tenant has policies or mesh gateways for all of it.
func affectsOtherNamespaces(v *registry.View, tenant string) bool {
	for _, kind := range registry.TrafficKinds() {
		if _, ok := v.TrafficPolicyFor(kind, registry.ForTenant(tenant)); ok {
			return true
		}
	}
	_, ok := v.Service(registry.ServiceOf(tenant, registry.DefaultNamespace, plan.MeshGatewayService))
	return ok
}

// SelfContained returns the value of self_contained_tenants for the document of this region.
func SelfContained(v *registry.View, federated func(tenant, namespace uint32) bool) (tenants []string) {
	const maxTenants = 1000 // bounds the document
	for t := range v.Tenants() {
		shared := func(n *pb.Namespace) bool { return federated(t.GetId(), n.GetId()) }
		if n, ok := v.Namespace(t.GetName(), registry.DefaultNamespace); ok && shared(n) {
			continue
		}
		if slices.ContainsFunc(slices.Collect(v.Namespaces(t.GetName())), shared) && !affectsOtherNamespaces(v, t.GetName()) {
			tenants = append(tenants, t.GetName())
		}
	}
	return tenants[:min(len(tenants), maxTenants)]
}
