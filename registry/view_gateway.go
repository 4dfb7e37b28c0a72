package registry

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/acmespec"
	"supercluster/registry/valid"
)

// WiderHost returns the next wider host: for `shop.example.org` that is `*.example.org`, then `*.org`, then `*`.
func WiderHost(host string) string {
	_, rest, ok := strings.Cut(strings.TrimPrefix(host, "*."), ".")
	if !ok {
		return "*"
	}
	return "*." + rest
}

// servedBy is the namespace that an entry of a gateway is about.
func servedBy(own NamespaceKey, s *pb.ServedHosts) NamespaceKey {
	return NamespaceOf(cmp.Or(s.GetTenant(), own.Tenant), s.GetNamespace())
}

// ServedNamespaces lists the other namespaces whose routes a gateway of a namespace serves, each once.
func ServedNamespaces(own NamespaceKey, g *pb.Gateway) []NamespaceKey {
	all := map[NamespaceKey]struct{}{}
	for _, s := range g.GetServes() {
		if in := servedBy(own, s); in != own {
			all[in] = struct{}{}
		}
	}
	return slices.SortedFunc(maps.Keys(all), NamespaceKey.Compare)
}

// HostOwners says to which namespace each host of a gateway belongs.
type HostOwners struct {
	own   NamespaceKey
	hosts map[string]*pb.ServedHosts
	// imported: another region wrote it, where tenants may have other names.
	imported bool
}

// OwnersOf returns the owners of the hosts of a gateway, which may not exist.
func (v *View) OwnersOf(k GatewayKey) *HostOwners {
	if tenant, namespace, ok := v.NamespaceIDs(k.Tenant, k.Namespace); ok {
		if g, ok := tree.Of(v.sharing).Get(sharingIndex(namespaceIDs{tenant, namespace}, k.Name)); ok {
			return &HostOwners{k.NamespaceKey, g.hosts, g.imported}
		}
	}
	return &HostOwners{own: k.NamespaceKey}
}

// sharedGateway is a gateway that serves other namespaces.
type sharedGateway struct {
	in       namespaceIDs
	name     string
	proxies  []string
	serves   []*pb.ServedHosts
	hosts    map[string]*pb.ServedHosts
	imported bool
	// certificates is the result of GuestCertificates.
	certificates []string
}

func sharingIndex(in namespaceIDs, name string) string {
	return string(binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(name)), in.packed())) + name
}

// share notes whether a gateway serves other namespaces.
func (s *step) share(k *record.Key, now policyView) {
	s.indexGateway(k, now)
	g, ok := now.(*GatewayView)
	shares := ok && len(g.Message.GetServes()) > 0
	if !shares && tree.Of(s.next.sharing).Len() == 0 {
		return
	}
	in := namespaceIDs{k.Tenant, k.Namespace}
	s.next.sharing = tree.Fork(s.next.sharing)
	if !shares {
		tree.Of(s.next.sharing).Delete(sharingIndex(in, k.Name))
		return
	}
	x := sharedGateway{in, k.Name, g.Message.GetProxies(), g.Message.GetServes(), map[string]*pb.ServedHosts{}, g.Origin != nil, GuestCertificates(g.Message)}
	for _, e := range g.Message.GetServes() {
		for _, h := range e.GetHosts() {
			x.hosts[h] = e
		}
	}
	tree.Of(s.next.sharing).Set(sharingIndex(in, k.Name), x)
}

// GatewaysServing lists the namespaces of the local gateways that serve hosts of a tenant and admit a proxy.
func (v *View) GatewaysServing(tenant, proxy string) iter.Seq[NamespaceKey] {
	return func(yield func(NamespaceKey) bool) {
		tree.Of(v.sharing).Scan(func(_ string, g sharedGateway) bool {
			c, ok := tree.Of(v.contentsByID).Get(g.in.packed())
			serves := ok && c.key.Tenant != "" && !g.imported && (slices.Contains(g.proxies, proxy) || slices.Contains(g.proxies, "*")) &&
				slices.ContainsFunc(g.serves, func(e *pb.ServedHosts) bool { return e.GetTenant() == tenant })
			return !serves || yield(c.key)
		})
	}
}

// GuestGateways lists the local gateways of other tenants that serve hosts of a namespace.
func (v *View) GuestGateways(in NamespaceKey) (all []GatewayKey) {
	tree.Of(v.sharing).Scan(func(_ string, g sharedGateway) bool {
		c, ok := tree.Of(v.contentsByID).Get(g.in.packed())
		if ok && c.key.Tenant != "" && c.key.Tenant != in.Tenant && !g.imported &&
			slices.ContainsFunc(g.serves, func(e *pb.ServedHosts) bool { return servedBy(c.key, e) == in }) {
			all = append(all, GatewayKey{c.key, g.name})
		}
		return true
	})
	return all
}

// ServedByOthers reports whether a gateway of another tenant serves hosts of a tenant.
func (v *View) ServedByOthers(tenant string) (served bool) {
	tree.Of(v.sharing).Scan(func(_ string, g sharedGateway) bool {
		c, ok := tree.Of(v.contentsByID).Get(g.in.packed())
		served = ok && c.key.Tenant != tenant && slices.ContainsFunc(g.serves, func(e *pb.ServedHosts) bool { return e.GetTenant() == tenant })
		return !served
	})
	return served
}

// NotServed says which gateways of several namespaces do not serve hosts by the routes of one of them, since the hosts belong to others there.
// It does not say to whom.
func (v *View) NotServed(in NamespaceKey, hosts []string) []string {
	return v.NotServedNaming(in, hosts, func(NamespaceKey) bool { return true })
}

// NotServedNaming is NotServed, but it names only the gateways of the namespaces that named selects.
func (v *View) NotServedNaming(in NamespaceKey, hosts []string, named func(NamespaceKey) bool) []string {
	var all []string
	tree.Of(v.sharing).Scan(func(_ string, g sharedGateway) bool {
		c, ok := tree.Of(v.contentsByID).Get(g.in.packed())
		if !ok || c.key == (NamespaceKey{}) {
			return true
		}
		if in != c.key && !slices.ContainsFunc(g.serves, func(e *pb.ServedHosts) bool { return servedBy(c.key, e) == in }) {
			return true
		}
		var others []string
		for _, h := range hosts {
			if h = valid.CanonicalHost(h); !g.uses(c.key, in, h) {
				others = append(others, h)
			}
		}
		if len(others) > 0 {
			gateway := "a shared gateway"
			if named(c.key) {
				gateway = fmt.Sprintf("gateway %q of tenant %q", g.name, c.key.Tenant)
			}
			all = append(all, fmt.Sprintf("%s does not serve this route for %s, which it assigns to another namespace", gateway, strings.Join(others, ", ")))
		}
		return true
	})
	return all
}

// uses reports whether routes of a namespace for a host serve some requests that come by the gateway.
func (g *sharedGateway) uses(own, in NamespaceKey, host string) bool {
	o := HostOwners{own, g.hosts, g.imported}
	if of, _ := o.Of(host); of == in {
		return true
	}
	if !strings.HasPrefix(host, "*") {
		return false
	}
	for h := range g.hosts {
		if of, _ := o.Of(h); of == in && covers(host, h) {
			return true
		}
	}
	return false
}

// covers reports whether all requests for a host are for a wider one, too.
func covers(wide, host string) bool {
	for host != wide && host != "*" {
		host = WiderHost(host)
	}
	return host == wide
}

// Of returns the namespace whose routes serve a host, which may be a wildcard; the zero value: none. scripts says whether scripts of the
// namespace may run.
func (o *HostOwners) Of(host string) (in NamespaceKey, scripts bool) {
	for at := host; len(o.hosts) > 0; at = WiderHost(at) {
		if s := o.hosts[at]; s != nil {
			in = servedBy(o.own, s)
			if in.Tenant == o.own.Tenant {
				return in, true
			}
			if o.imported {
				return NamespaceKey{}, false
			}
			return in, s.GetScripts()
		}
		if at == "*" {
			break
		}
	}
	return o.own, true
}

// Gives reports whether an entry names a host.
func (o *HostOwners) Gives(host string) bool { return o.hosts[host] != nil }

// Same reports whether two say the same; o may be compared with nil.
func (o *HostOwners) Same(other *HostOwners) bool {
	return other != nil && o.imported == other.imported && maps.EqualFunc(o.hosts, other.hosts, func(a, b *pb.ServedHosts) bool {
		return servedBy(o.own, a) == servedBy(o.own, b) && a.GetScripts() == b.GetScripts()
	})
}

// Given lists the hosts that entries name, by the namespace that they belong to and sorted.
func (o *HostOwners) Given() map[NamespaceKey][]string {
	all := map[NamespaceKey][]string{}
	for _, h := range slices.Sorted(maps.Keys(o.hosts)) {
		in, _ := o.Of(h)
		all[in] = append(all[in], h)
	}
	return all
}

// Compare orders namespaces by tenant and name.
func (k NamespaceKey) Compare(o NamespaceKey) int {
	return cmp.Or(strings.Compare(k.Tenant, o.Tenant), strings.Compare(k.Namespace, o.Namespace))
}

// Challenges are the HTTP-01 challenges of one certificate of this or another region. They never change.
type Challenges struct {
	Key  record.Key
	List []*pb.StoredACMEChallenge
}

// HostChallenges are the challenges that a gateway answers, by host.
type HostChallenges map[string][]*pb.StoredACMEChallenge

// challengeKind has no verbs, because only the leader writes its records.
func challengeKind() Kind {
	remove := func(s *step, k record.Key, _ uint64) {
		s.next.challenges, s.changes.Challenges = tree.Fork(s.next.challenges), true
		tree.Of(s.next.challenges).Delete(packed(k))
	}
	set := func(s *step, r *record.Record) bool {
		m := &pb.StoredACMEChallenges{}
		if proto.Unmarshal(r.Value, m) != nil || !acmespec.ValidChallenges(m) {
			return false
		}
		s.next.challenges, s.changes.Challenges = tree.Fork(s.next.challenges), true
		tree.Of(s.next.challenges).Set(packed(r.Key), &Challenges{r.Key, m.GetChallenges()})
		return true
	}
	shown := Shown{scopes{record.ScopeRegion, anyRegion}, set, remove}
	return Kind{Words{"ACME challenge", "ACME challenge", "ACME challenges", nil}, nil, shown, nil, Watch{}, Resource{}, nil}
}

// AllChallenges lists the challenges of all tenants and regions.
func AllChallenges(v *View) []*Challenges { return tree.Of(v.challenges).Values() }

// ChallengesFor returns the challenges for hosts that a gateway assigns to the namespace of their certificate, and
// those of its automatic certificates.
func ChallengesFor(v *View, k GatewayKey) HostChallenges {
	if tree.Of(v.challenges).Len() == 0 {
		return nil
	}
	g, ok := v.Gateway(k)
	if !ok {
		return nil
	}
	all, owners := HostChallenges{}, v.OwnersOf(k)
	for _, c := range AllChallenges(v) {
		in, named := v.NamespaceNamed(c.Key.Tenant, c.Key.Namespace)
		if !named || !mayValidate(v, c.Key, g) {
			continue
		}
		for _, one := range c.List {
			if owner, _ := owners.Of(one.GetHost()); owner == in || validatesFor(g.Message, in, c.Key.Name, one.GetHost()) {
				all[one.GetHost()] = append(all[one.GetHost()], one)
			}
		}
	}
	return all
}

// mayValidate reports whether a gateway answers the challenges of a region, which lets that region obtain certificates
// for its hosts. A peer must be the home of the gateway, or have a link that accepts its certificates.
func mayValidate(v *View, challenge record.Key, g *GatewayView) bool {
	region, known := v.RegionAt(challenge.Scope)
	if !known {
		return false
	}
	return region.IsLocal() || g.Origin != nil && g.Origin.Home == region.ID || acceptsCertificates(v, challenge.Tenant, region.idText())
}

func acceptsCertificates(v *View, tenant uint32, region string) bool {
	ceiling := v.policy.Ceiling(tenant, region)
	return ceiling != nil && ceiling.AllowsAll(access.VerbPut, record.KindCertificate)
}

// GatewaysAssigning lists the gateways that assign a host to a namespace.
func GatewaysAssigning(v *View, in NamespaceKey, host string) (all []GatewayKey) {
	for g := range v.Gateways(in.Tenant, in.Namespace) {
		all = append(all, GatewayKey{in, g.Message.GetName()})
	}
	tree.Of(v.sharing).Scan(func(_ string, g sharedGateway) bool {
		if own, ok := v.NamespaceNamed(g.in.tenant, g.in.namespace); ok && own != in {
			all = append(all, GatewayKey{own, g.name})
		}
		return true
	})
	return slices.DeleteFunc(all, func(k GatewayKey) bool {
		owner, _ := v.OwnersOf(k).Of(host)
		return owner != in
	})
}
