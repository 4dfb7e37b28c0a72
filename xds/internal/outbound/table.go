package outbound

import (
	"net/netip"
	"slices"

	"supercluster/registry"
	"supercluster/xds/addressing"
	"supercluster/xds/ir"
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
	// pending is what resolve has to decide again.
	pending pending
	// moved are the addresses that targets gained or lost in the last step, if that was a flush.
	moved []claim
}

// NewTable returns an empty table. The caller keeps locals up to date. The tables of a tenant have the same locals and shared.
func NewTable(namespace string, locals *Locals, shared Shared) *Table {
	return &Table{
		namespace: namespace, locals: locals, shared: shared, ports: map[string]*port{}, remote: map[netip.Addr]bool{},
		addresses: map[target][]netip.AddrPort{}, hosts: map[string]target{}, clusters: map[string]target{},
	}
}

// Stale reports whether changes of instances wait for a step with Change.Flush.
func (t *Table) Stale() bool { return t.stale }

// Flushed reports whether the last step, a flush, changed an address that the listener with a policy lists.
func (t *Table) Flushed(policy addressing.Outbound) bool {
	return slices.ContainsFunc(t.moved, func(c claim) bool { return t.exempt(c.target, policy) || allows(policy, c.addr) })
}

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
	// Lookups are those of the view. They are not needed for a flush.
	Lookups *Lookups
}

// Update names the resources to build again. Each may be new, changed or deleted.
type Update struct {
	Listener        bool
	Hosts, Clusters []string
}

// Step follows a change. It builds nothing for the services that did not change.
func (t *Table) Step(v *registry.View, m *ir.Mesh, c Change) (u Update) {
	touched, reshaped := t.touched(m, c), false
	u.Listener = c.All || c.Flush
	t.pending.all = c.All
	for _, a := range c.Locals {
		if t.remote[a] {
			t.stale = true
			t.pending.addAddress(a)
		}
	}
	for cluster, changed := range touched {
		before, now := t.ports[cluster], t.shared.intern(readPort(v, m, t.namespace, cluster))
		if t.ports[cluster] = now; now == nil {
			delete(t.ports, cluster)
		}
		if _, exists := m.Cluster(cluster); !exists {
			delete(t.shared, cluster)
		}
		reshaped = reshaped || changed
		differs := before != now && !before.listensLike(now)
		moved := before != nil && now != nil && !slices.Equal(before.instances, now.instances)
		if differs || moved {
			t.pending.addPort(before)
			t.pending.addPort(now)
		}
		u.Listener, t.stale = u.Listener || differs, t.stale || moved
		c.Addresses = c.Addresses || (before == nil) != (now == nil)
	}
	if c.All || c.Addresses {
		u.Listener = t.readAddresses(c.Lookups) || u.Listener
	}
	if u.Listener {
		u.Hosts, u.Clusters = t.resolve()
	}
	if !c.Flush {
		t.moved = nil
	}
	if reshaped {
		u.Hosts, u.Clusters = appendTouched(u.Hosts, t.hosts, touched), appendTouched(u.Clusters, t.clusters, touched)
	}
	slices.Sort(u.Hosts)
	slices.Sort(u.Clusters)
	u.Hosts, u.Clusters = slices.Compact(u.Hosts), slices.Compact(u.Clusters)
	return u
}

// appendTouched appends the names of the resources of the ports that changed in more than their instances.
func appendTouched(names []string, resources map[string]target, touched map[string]bool) []string {
	for name, to := range resources {
		if touched[to.cluster] {
			names = append(names, name)
		}
	}
	return names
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
func (t *Table) readAddresses(l *Lookups) (changed bool) {
	claims := make([]claim, 0, len(t.frontends)+1)
	for _, f := range l.frontends() {
		if t.ports[f.cluster] != nil {
			claims = appendClaims(claims, f.Destination, target{cluster: f.cluster})
		} else if f.Service.Namespace == t.namespace || t.ports[f.defaultCluster] != nil {
			claims = appendClaims(claims, f.Destination, target{way: refused})
		}
	}
	t.pending.addDifference(t.frontends, claims)
	changed, t.frontends = !slices.Equal(t.frontends, claims), claims
	for cluster, p := range t.ports {
		if claims = l.virtualClaims(p.cluster); !slices.Equal(p.virtual, claims) {
			t.pending.addDifference(p.virtual, claims)
			moved := *p
			moved.virtual, moved.parts = claims, nil
			changed, t.ports[cluster] = true, t.shared.intern(&moved)
		}
	}
	return changed
}
