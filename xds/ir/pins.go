package ir

import (
	"cmp"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/naming"
)

// pin is a port of a service in one region, as a backend of a route asks for it. It has a cluster of its own, with the
// endpoints of that region alone.
type pin struct {
	service      registry.ServiceKey
	port, region string
	hashed       bool // it asks for the hashed copy, and may name no region
}

func (p pin) name() string {
	name := naming.Name(p.service.Name, p.service.Namespace, p.port)
	if p.region != "" {
		name += "@" + p.region
	}
	if p.hashed {
		return HashedName(name)
	}
	return name
}

// pinOf returns the pin for a backend of a route in a namespace.
func (m *Mesh) pinOf(b *pb.Backend, namespace string) pin {
	return pin{service: m.service(cmp.Or(b.GetNamespace(), namespace), b.GetService()), port: b.GetPort(), region: b.GetRegion()}
}

// pinsOf returns what a route asks for in one region.
func (m *Mesh) pinsOf(r *pb.Route, namespace string) []pin {
	var all []pin
	for _, b := range r.GetBackends() {
		if b.GetRegion() != "" {
			all = append(all, m.pinOf(b, namespace))
		}
	}
	return all
}

// pin adds n to the number of routes that ask for each pin. It notes the services that have to be planned again, since
// that is the first such route or was the last.
func (s *step) pin(pins []pin, n int) {
	m := s.mesh
	for _, p := range pins {
		if m.pins[p.service] == nil {
			m.pins[p.service] = map[pin]int{}
		}
		was := m.pins[p.service][p]
		if m.pins[p.service][p] = was + n; was == 0 || was+n == 0 {
			s.pinned[p.service] = struct{}{}
		}
		if was+n == 0 {
			delete(m.pins[p.service], p)
		}
		if len(m.pins[p.service]) == 0 {
			delete(m.pins, p.service)
		}
	}
}

// pins plans the clusters of a service that have the endpoints of one region, and returns their names.
func (s *step) pins(k registry.ServiceKey, policies Policies) []string {
	m := s.mesh
	all := map[string]pin{}
	for p := range m.pins[k] {
		all[p.name()] = p
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		policies := policies
		if all[name].hashed {
			if HashOf(policies.Resilience) != nil {
				continue
			}
			policies = policies.Hashed()
		}
		q := m.query(k, all[name].port, policies)
		q.Region = all[name].region
		if p, ok := plan.For(s.view, m.reach, m.client, q); ok {
			names = append(names, name)
			s.cluster(Cluster{Name: name, Service: k, Port: q.Port, Region: q.Region, Protocol: p.Protocol, Policies: policies}, p)
		}
	}
	return names
}
