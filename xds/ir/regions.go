package ir

import (
	"slices"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// remoteRegion is another region and the services with instances there.
type remoteRegion struct {
	name     string // region name in its instances
	services map[registry.ServiceKey]struct{}
}

// indexRegions updates the index of the regions in which a service has instances. sv is nil if the service does not
// exist.
func (m *Mesh) indexRegions(k registry.ServiceKey, sv *registry.ServiceView) {
	before := m.regionsOf[k]
	now := remoteAliases(sv, make([]uint32, 0, len(before)))
	if slices.Equal(before, now) && m.namesMatch(sv) {
		return // the usual case
	}
	for _, alias := range before {
		if f := m.regions[alias]; !slices.Contains(now, alias) {
			delete(f.services, k)
			if len(f.services) == 0 {
				delete(m.regions, alias)
			}
		}
	}
	for _, alias := range now {
		f := m.regions[alias]
		if f == nil {
			f = &remoteRegion{services: map[registry.ServiceKey]struct{}{}}
			m.regions[alias] = f
		}
		f.name = regionName(sv, alias)
		f.services[k] = struct{}{}
	}
	if len(now) == 0 {
		delete(m.regionsOf, k)
		return
	}
	m.regionsOf[k] = now
}

// remoteAliases appends the aliases of the other regions with instances of a service, sorted.
func remoteAliases(sv *registry.ServiceView, to []uint32) []uint32 {
	if sv == nil {
		return to
	}
	for _, i := range sv.Instances[len(sv.Local()):] {
		if n := len(to); n == 0 || to[n-1] != i.Key.Scope {
			to = append(to, i.Key.Scope)
		}
	}
	return to
}

// namesMatch reports whether the index has the same region names as the instances of a service. The regions must be
// in the index.
func (m *Mesh) namesMatch(sv *registry.ServiceView) bool {
	last := uint32(0)
	if sv == nil {
		return true
	}
	for _, i := range sv.Instances[len(sv.Local()):] {
		if i.Key.Scope == last {
			continue
		}
		if last = i.Key.Scope; m.regions[last].name != i.Instance.GetRegion() {
			return false
		}
	}
	return true
}

// regionName returns the name of a region as the service's first instance there has it.
func regionName(sv *registry.ServiceView, alias uint32) string {
	for _, i := range sv.Instances[len(sv.Local()):] {
		if i.Key.Scope == alias {
			return i.Instance.GetRegion()
		}
	}
	return ""
}

// reordered returns the services whose regions have another order with a new Reach. A region whose cost changed but
// not its rank affects none.
func (m *Mesh) reordered(v *registry.View, reach *plan.Reach) []registry.ServiceKey {
	if reach == m.reach || len(m.regions) == 0 {
		return nil
	}
	peers := make([]plan.Peer, 0, len(m.regions))
	for alias, f := range m.regions {
		peers = append(peers, plan.PeerAt(v, alias, f.name))
	}
	before, after := ranks(peers, m.reach), ranks(peers, reach)
	seen := map[registry.ServiceKey]struct{}{}
	var keys []registry.ServiceKey
	for _, p := range peers {
		if !moved(p, peers, before, after) {
			continue
		}
		for k := range m.regions[p.Alias].services {
			if _, again := seen[k]; again {
				continue
			}
			seen[k] = struct{}{}
			if sv, ok := v.Service(k); ok && differs(sv, before, after) {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// ranks returns the rank of each region by its alias.
func ranks(peers []plan.Peer, reach *plan.Reach) map[uint32]int {
	slices.SortFunc(peers, reach.Compare)
	at := make(map[uint32]int, len(peers))
	for n, p := range peers {
		at[p.Alias] = n
	}
	return at
}

// moved reports whether a region changed its order relative to any other.
func moved(p plan.Peer, peers []plan.Peer, before, after map[uint32]int) bool {
	return slices.ContainsFunc(peers, func(o plan.Peer) bool {
		return (before[p.Alias] < before[o.Alias]) != (after[p.Alias] < after[o.Alias])
	})
}

// differs reports whether the regions of a service have another order than before.
func differs(sv *registry.ServiceView, before, after map[uint32]int) bool {
	var aliases []uint32
	for _, i := range sv.Instances[len(sv.Local()):] {
		if n := len(aliases); n == 0 || aliases[n-1] != i.Key.Scope {
			aliases = append(aliases, i.Key.Scope)
		}
	}
	slices.SortFunc(aliases, func(a, b uint32) int { return before[a] - before[b] })
	return !slices.IsSortedFunc(aliases, func(a, b uint32) int { return after[a] - after[b] })
}

// SetOrigin sets the region from which the clients have failed over. It must be called before the first step.
func (m *Mesh) SetOrigin(region string) { m.origin = region }

// reshared returns the services whose shares may differ with a new Reach.
func (m *Mesh) reshared(reach *plan.Reach) (keys []registry.ServiceKey) {
	if reach == m.reach {
		return nil
	}
	same := reach.SameRegions(m.reach)
	for k := range m.splitting {
		if !same || reach.LoadOf(k) != m.reach.LoadOf(k) {
			keys = append(keys, k)
		}
	}
	return keys
}

// withResidency returns the services whose failover policies name regions.
func (m *Mesh) withResidency(v *registry.View) (keys []registry.ServiceKey) {
	if !registry.FailoverVersionOf(v).Any() {
		return nil
	}
	for k := range m.ports {
		if plan.FailoverOf(v, k, plan.UnknownOrigin).HasRules() {
			keys = append(keys, k)
		}
	}
	return keys
}

// withDrains returns the services that a drain has affected, or may affect now.
func (m *Mesh) withDrains(v *registry.View) (keys []registry.ServiceKey) {
	for k := range m.ports {
		if _, split := m.splitting[k]; split || plan.DrainsIn(v, k.In()) != nil {
			keys = append(keys, k)
		}
	}
	return keys
}
