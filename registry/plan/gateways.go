package plan

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"sort"
	"strconv"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/registry/workload"
)

// MeshGatewayService is the service whose instances are the mesh gateways of a region.
const MeshGatewayService = policy.MeshGatewayService

// MeshGateways are the gateways through which proxies reach the instances of a namespace in another region.
type MeshGateways struct {
	// Registered counts them. If it is 0, proxies connect to the instances directly.
	Registered int
	// Serving are those that are healthy and not draining.
	Serving []*registry.InstanceView
}

// MeshGatewaysOf returns the gateways that the region with an alias has registered in a namespace, or
// else in the tenant's default namespace.
func MeshGatewaysOf(v *registry.View, in registry.NamespaceKey, alias uint32) MeshGateways {
	if alias == record.ScopeRegion {
		return MeshGateways{}
	}
	return registeredGateways(v, in, alias)
}

func registeredGateways(v *registry.View, in registry.NamespaceKey, alias uint32) MeshGateways {
	all := instancesIn(v, in.Service(MeshGatewayService), alias)
	if len(all) == 0 && in.Namespace != registry.DefaultNamespace {
		all = instancesIn(v, registry.ServiceOf(in.Tenant, registry.DefaultNamespace, MeshGatewayService), alias)
	}
	g := MeshGateways{Registered: len(all)}
	for _, i := range all {
		healthy := i.Health == pb.Health_HEALTH_PASSING || i.Health == pb.Health_HEALTH_WARNING
		if healthy && !i.Instance.GetDraining() && i.Instance.GetPort() != 0 {
			g.Serving = append(g.Serving, i)
		}
	}
	return g
}

func instancesIn(v *registry.View, k registry.ServiceKey, alias uint32) []*registry.InstanceView {
	s, ok := v.Service(k)
	if !ok {
		return nil
	}
	all := s.Instances[sort.Search(len(s.Instances), func(n int) bool { return s.Instances[n].Key.Scope >= alias }):]
	return all[:sort.Search(len(all), func(n int) bool { return all[n].Key.Scope > alias })]
}

// findPaths determines how proxies reach each of the other regions.
func (b *builder) findPaths(v *registry.View) {
	if b.Query.Via == Direct {
		for n := 0; n < len(b.shares) && (b.drains != nil || b.Failover.Splits()); n++ {
			r := &b.shares[n]
			r.private = r.scope != b.own && registeredGateways(v, b.service.Key.In(), r.scope).Registered > 0
		}
		return
	}
	for n := range b.shares {
		r := &b.shares[n]
		if r.scope != b.own {
			r.gateways = registeredGateways(v, b.service.Key.In(), r.scope)
		}
		r.untrusted = r.scope != record.ScopeRegion && b.Query.Trust != nil && !trusts(b.Query.Trust, r.reach.ID, b.service.Key.Tenant)
	}
}

// trusts reports whether a tenant can verify its workloads in a region.
func trusts(t *workload.Trust, region [16]byte, tenant string) bool {
	id := hex.EncodeToString(region[:])
	return slices.ContainsFunc(t.All(), func(d workload.Domain) bool {
		_, linked := d.Tenant(tenant)
		return linked && d.RegionID == id
	})
}

// noPath returns the reason if the client cannot get to an endpoint in its region.
func (b *builder) noPath(e *Endpoint, r *share) string {
	switch behind := r.gateways.Registered > 0; {
	case b.Query.MeshOnly && !e.Mutual:
		return "the instance has no sidecar"
	case e.Mutual && r.untrusted:
		return fmt.Sprintf("the workload CA of region %q is not trusted", r.region)
	case behind && b.Query.Via != Mutual:
		return fmt.Sprintf("region %q is behind a mesh gateway, and the client has no workload identity", r.region)
	case behind && !e.Mutual:
		return fmt.Sprintf("region %q is behind a mesh gateway, and the instance has no sidecar", r.region)
	case behind && len(r.gateways.Serving) == 0:
		return fmt.Sprintf("no mesh gateway of region %q is available", r.region)
	}
	return ""
}

// regionBehindGateways is region for instances whose addresses have no meaning here. They take no address
// from anybody, and those that are excluded lose their port, so that no client learns of them.
func (b *builder) regionBehindGateways(r *share) {
	var serving []Endpoint
	for _, i := range r.instances {
		x := b.endpoint(i, r)
		if x.Reason == "" && !x.Endpoint.Draining {
			serving = append(serving, x.Endpoint)
			continue
		}
		x.Reason = cmp.Or(x.Reason, "the instance is draining")
		x.Endpoint.Addr = netip.AddrPortFrom(i.Addr, 0)
		b.Excluded = append(b.Excluded, x)
	}
	b.gatewayTier(r, serving, false)
}

// gatewayTier makes a tier of a region's gateways, if some instances serve behind them.
func (b *builder) gatewayTier(r *share, behind []Endpoint, lastKnown bool) {
	if len(behind) == 0 {
		return
	}
	var gateways []Endpoint
	for _, i := range r.gateways.Serving {
		e := Endpoint{
			Instance: i.Key.ID, Scope: r.scope, Revision: i.SourceRevision, Incarnation: i.SourceIncarnation,
			Addr: netip.AddrPortFrom(i.Addr, uint16(i.Instance.GetPort())), Host: i.Host(), Weight: max(i.Instance.GetWeight(), 1),
			Health: i.Health, Region: r.region, Zone: i.Instance.GetZone(), Mutual: true,
		}
		if b.owns(&e) {
			gateways = append(gateways, e)
		}
	}
	if len(gateways) == 0 {
		for _, e := range behind {
			e.Addr = netip.AddrPortFrom(e.Addr.Addr(), 0)
			b.exclude(e, fmt.Sprintf("the addresses of the mesh gateways of region %q are in use in a nearer region", r.region))
		}
		return
	}
	tier := Tier{Priority: uint32(len(b.Tiers)), Localities: localities(gateways, b.client), LastKnown: lastKnown, Behind: behind}
	generation := fingerprint(behind)
	for n := range tier.Localities {
		tier.Localities[n].Generation = generation
	}
	r.serving, b.Tiers = len(behind), append(b.Tiers, tier)
}

// fingerprint identifies a list of endpoints by their instances and addresses.
func fingerprint(endpoints []Endpoint) string {
	h := fnv.New64a()
	var text []byte
	for _, e := range endpoints {
		text = e.Addr.AppendTo(append(append(text[:0], e.Instance...), ' '))
		if e.Host != "" {
			text = fmt.Appendf(text, "%s:%d", e.Host, e.Addr.Port())
		}
		text = append(text, '\n')
		_, _ = h.Write(text) // a hash never fails
	}
	return strconv.FormatUint(h.Sum64(), 16)
}
