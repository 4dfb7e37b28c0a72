package outbound

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"supercluster/internal/mesh/addressing"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
)

// Table has the destinations of the transparent sidecars of a namespace.
type Table struct {
	namespace string
	locals    *Locals
	shared    Shared
	// ports are by the name of their cluster.
	ports     map[string]*port
	frontends []claim
	// addresses are the sorted addresses of each target. No address occurs twice.
	addresses map[target][]netip.AddrPort
	// remote are the addresses that instances of other regions claim.
	remote map[netip.Addr]bool
	// hosts and clusters are the targets that have such a resource, by its name.
	hosts, clusters map[string]target
	// stale is set if addresses lacks changes of instances.
	stale bool
}

// NewTable returns an empty table. The caller keeps locals up to date. The tables of a tenant have the same locals and shared.
func NewTable(namespace string, locals *Locals, shared Shared) *Table {
	return &Table{namespace: namespace, locals: locals, shared: shared, ports: map[string]*port{}}
}

// Stale reports whether changes of instances wait for a step with Change.Flush.
func (t *Table) Stale() bool { return t.stale }

// Size returns the number of addresses.
func (t *Table) Size() (n int) {
	for _, addresses := range t.addresses {
		n += len(addresses)
	}
	return n
}

// Change describes what happened in a tenant since the last step.
type Change struct {
	// All is set if anything may have changed, and Addresses if frontends or virtual addresses may have.
	All, Addresses bool
	Diffs          []ir.Diff
	// Flush applies the instances that were added, drained or removed. Otherwise they wait until the listener changes anyway.
	Flush bool
	// Locals is the result of Locals.Step.
	Locals []netip.Addr
	// Frontends returns those of the tenant. It is called only if they are needed.
	Frontends func() []addressing.Destination
}

// Update names the resources to build again. Each may be new, changed or deleted.
type Update struct {
	Listener        bool
	Hosts, Clusters []string
}

// Step follows a change. If no address changed, as with a change of health, it reads only the changed services.
func (t *Table) Step(v *registry.View, m *ir.Mesh, c Change) (u Update) {
	touched, reshaped := t.touched(m, c), false
	u.Listener = c.All || c.Flush
	t.stale = t.stale || slices.ContainsFunc(c.Locals, func(a netip.Addr) bool { return t.remote[a] })
	for cluster, changed := range touched {
		before, now := t.ports[cluster], t.shared.intern(readPort(v, m, t.namespace, cluster))
		if t.ports[cluster] = now; now == nil {
			delete(t.ports, cluster)
		}
		if _, exists := m.Cluster(cluster); !exists {
			delete(t.shared, cluster)
		}
		reshaped = reshaped || changed
		u.Listener = u.Listener || before != now && !before.listensLike(now)
		t.stale = t.stale || before != nil && now != nil && !slices.Equal(before.instances, now.instances)
		c.Addresses = c.Addresses || (before == nil) != (now == nil)
	}
	if c.All || c.Addresses {
		u.Listener = t.readAddresses(v, c.Frontends()) || u.Listener
	}
	if !u.Listener && !reshaped {
		return u
	}
	before := *t
	if u.Listener {
		t.resolve()
	}
	u.Clusters = differing(before.clusters, t.clusters, func(to target) bool { return touched[to.cluster] })
	u.Hosts = differing(before.hosts, t.hosts, func(to target) bool {
		return touched[to.cluster] || !slices.Equal(before.addresses[to], t.addresses[to])
	})
	return u
}

// touched returns the clusters to read again. The value is set if more than the instances may have changed.
func (t *Table) touched(m *ir.Mesh, c Change) map[string]bool {
	all := map[string]bool{}
	for _, d := range c.Diffs {
		for _, cluster := range d.Endpoints {
			if t.ports[cluster] != nil && !all[cluster] {
				all[cluster] = false
			}
		}
		for _, cluster := range d.Clusters {
			if t.ports[cluster] != nil {
				all[cluster] = true
			}
		}
		for _, change := range d.Hosts {
			if change.Namespace != t.namespace {
				continue
			}
			for _, host := range m.Affected(ir.RoleSidecar, change) {
				if cluster, is := ir.ServiceHost(host); is {
					all[cluster] = true
				}
			}
		}
	}
	return all
}

// readAddresses reads the frontends and virtual addresses, and reports whether any changed.
func (t *Table) readAddresses(v *registry.View, frontends []addressing.Destination) (changed bool) {
	var claims []claim
	for _, d := range frontends {
		if cluster := naming.Name(d.Service.Name, d.Service.Namespace, d.PortName); t.ports[cluster] != nil {
			claims = appendClaims(claims, d, target{cluster: cluster})
		} else if d.Service.Namespace == t.namespace || t.ports[naming.Name(d.Service.Name, d.Service.Namespace, "")] != nil {
			claims = appendClaims(claims, d, target{way: refused})
		}
	}
	changed, t.frontends = !slices.Equal(t.frontends, claims), claims
	for cluster, p := range t.ports {
		if claims = virtualClaims(v, p.cluster); !slices.Equal(p.virtual, claims) {
			moved := *p
			moved.virtual = claims
			changed, t.ports[cluster] = true, t.shared.intern(&moved)
		}
	}
	return changed
}

// resolve gives each address to one of its claims.
func (t *Table) resolve() {
	winners := map[netip.AddrPort]claim{}
	t.stale = false
	for _, p := range t.ports {
		for _, c := range p.virtual {
			winners[c.addr] = c
		}
	}
	for addr, claims := range t.contenders() {
		if _, virtual := winners[netip.AddrPortFrom(addr.Addr(), 0)]; !virtual {
			winners[addr] = t.choose(claims)
		}
	}
	for _, c := range t.frontends {
		winners[c.addr] = c
	}
	t.addresses, t.hosts, t.clusters = map[target][]netip.AddrPort{}, map[string]target{}, map[string]target{}
	for addr, c := range winners {
		t.addresses[c.target] = append(t.addresses[c.target], addr)
	}
	for to, addresses := range t.addresses {
		slices.SortFunc(addresses, netip.AddrPort.Compare)
		parsed := t.ports[to.cluster].parses(to)
		if parsed {
			t.hosts[hostPrefix+t.clusterName(to)] = to
		}
		if to.way == mutual || to.way == plaintext && parsed {
			t.clusters[t.clusterName(to)] = to
		}
	}
}

// contenders returns the claims of instances by address, and updates t.remote.
func (t *Table) contenders() map[netip.AddrPort][]claim {
	all := make(map[netip.AddrPort][]claim, t.Size())
	t.remote = map[netip.Addr]bool{}
	for _, p := range t.ports {
		for _, c := range p.instances {
			if c.remote {
				t.remote[c.addr.Addr()] = true
			}
			if !c.remote || t.locals.count[c.addr.Addr()] == 0 {
				all[c.addr] = append(all[c.addr], c)
			}
		}
	}
	return all
}

// choose selects one of the instances that have the same address. The address belongs to the caller's namespace,
// or else to the one that registered it first. That of a draining instance may have been reused.
func (t *Table) choose(claims []claim) claim {
	if len(claims) == 1 {
		return claims[0]
	}
	namespace := func(c claim) string { return t.ports[c.cluster].cluster.Service.Namespace }
	owner := namespace(slices.MinFunc(claims, func(a, b claim) int {
		return cmp.Or(
			prefer(!a.draining, !b.draining),
			prefer(namespace(a) == t.namespace, namespace(b) == t.namespace),
			cmp.Compare(a.created, b.created),
			a.compare(b.target))
	}))
	return slices.MinFunc(slices.DeleteFunc(claims, func(c claim) bool { return namespace(c) != owner }), t.compare)
}

// compare orders the instances of a namespace, so that a second registration does not remove the protection of the first.
func (t *Table) compare(a, b claim) int {
	p, q := t.ports[a.cluster], t.ports[b.cluster]
	return cmp.Or(
		prefer(!a.draining, !b.draining),
		cmp.Compare(a.way, b.way),
		prefer(p.forwarding.Restricted, q.forwarding.Restricted),
		prefer(p.instanceHTTP, q.instanceHTTP),
		prefer(!a.borrowed, !b.borrowed),
		a.compare(b.target))
}

func (a target) compare(b target) int {
	return cmp.Or(cmp.Compare(a.cluster, b.cluster), cmp.Compare(a.way, b.way), cmp.Compare(a.sidecar, b.sidecar))
}

// prefer orders true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// differing returns the sorted names that only one of two sets has, or whose target changed.
func differing(before, now map[string]target, changed func(target) bool) []string {
	names := map[string]bool{}
	for name := range before {
		if _, still := now[name]; !still {
			names[name] = true
		}
	}
	for name, to := range now {
		if _, had := before[name]; !had || changed(to) {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}
