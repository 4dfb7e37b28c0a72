package ir

import (
	"maps"
	"slices"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// withGatewayUsers adds to some services those that are reached through the mesh gateways among them.
// Only regions whose gateways changed count, so the gateways of this region affect only guests.
func (m *Mesh) withGatewayUsers(v *registry.View, touched []registry.ServiceKey) []registry.ServiceKey {
	var users []registry.ServiceKey
	for _, k := range touched {
		if k.Name != plan.MeshGatewayService {
			continue
		}
		if m.guest != nil {
			users = append(users, slices.SortedFunc(maps.Keys(m.ports), registry.ServiceKey.Compare)...)
		}
		var now []*registry.InstanceView
		if sv, ok := v.Service(k); ok {
			now = sv.Instances[len(sv.Local()):]
		}
		for _, alias := range changedRegions(m.meshGateways[k.Namespace], now) {
			users = append(users, m.servicesIn(alias, k.Namespace)...)
		}
		if m.meshGateways[k.Namespace] = now; len(now) == 0 {
			delete(m.meshGateways, k.Namespace)
		}
	}
	if len(users) == 0 {
		return touched
	}
	return inOrder(append(users, touched...))
}

// servicesIn returns the services with instances in a region that the gateways of a namespace may serve.
func (m *Mesh) servicesIn(alias uint32, namespace string) (keys []registry.ServiceKey) {
	if r := m.regions[alias]; r != nil {
		for k := range r.services {
			if namespace == registry.DefaultNamespace || k.Namespace == namespace {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// changedRegions returns the regions of the instances that only one of two lists has. Views share the
// instances that did not change.
func changedRegions(before, after []*registry.InstanceView) (aliases []uint32) {
	for _, i := range slices.Concat(before, after) {
		if !slices.Contains(aliases, i.Key.Scope) && slices.Contains(before, i) != slices.Contains(after, i) {
			aliases = append(aliases, i.Key.Scope)
		}
	}
	return aliases
}

// MeshGatewayEndpoints returns the endpoints to which a mesh gateway forwards the connections for a
// service, for each port that has a local instance in the mesh. Their names are server names.
func MeshGatewayEndpoints(v *registry.View, k registry.ServiceKey) (all []*Endpoints) {
	sv, ok := v.Service(k)
	if !ok || !sv.LocalMesh.Any() {
		return nil
	}
	for _, port := range append([]string{""}, sv.Ports()...) {
		if p, ok := plan.For(v, nil, plan.Client{}, plan.Query{Service: k, Port: port, Via: plan.Mutual, MeshOnly: true}); ok {
			all = append(all, &Endpoints{Name: ServerName(k, port), Tiers: p.Tiers, Draining: p.Draining})
		}
	}
	return all
}
