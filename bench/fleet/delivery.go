package fleet

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/bench/fleet/sidecar"
)

// delivery measures when changes have reached all sidecars that use their service. The weights of a service only
// increase, so an assignment also delivers the earlier changes that it replaces.
type delivery struct {
	mesh     *mesh
	services []serviceDelivery
	// missing counts the pairs of a change and a sidecar that does not have it yet.
	missing atomic.Int64

	mu     sync.Mutex
	delays []time.Duration
}

type serviceDelivery struct {
	mu      sync.Mutex
	weight  uint32
	pending []change
}

type change struct {
	weight  uint32
	began   time.Time
	missing int
}

func newDelivery(m *mesh) *delivery {
	d := &delivery{mesh: m, services: make([]serviceDelivery, len(m.names))}
	for s := range d.services {
		d.services[s].weight = firstWeight
	}
	return d
}

// begin announces a change of a service, and returns the weight to write.
func (d *delivery) begin(service int, at time.Time) uint32 {
	s := &d.services[service]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.weight++
	if users := len(d.mesh.users[service]); users > 0 {
		s.pending = append(s.pending, change{s.weight, at, users})
		d.missing.Add(int64(users))
	}
	return s.weight
}

func (d *delivery) weight(service int) uint32 {
	s := &d.services[service]
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.weight
}

// observer returns the function to which the sidecar of a service reports its assignments.
func (d *delivery) observer(user int) func(string, []sidecar.Endpoint) {
	var seen [Uses]uint32
	return func(cluster string, endpoints []sidecar.Endpoint) {
		service, known := d.mesh.index[cluster]
		n := slices.Index(d.mesh.uses[user], service)
		if known && n >= 0 && len(endpoints) > changing && endpoints[changing].Weight > seen[n] {
			d.delivered(service, seen[n], endpoints[changing].Weight)
			seen[n] = endpoints[changing].Weight
		}
	}
}

// delivered notes that a sidecar went from one weight to another.
func (d *delivery) delivered(service int, from, to uint32) {
	s := &d.services[service]
	s.mu.Lock()
	defer s.mu.Unlock()
	var count int64
	for n := range s.pending {
		if c := &s.pending[n]; from < c.weight && c.weight <= to {
			c.missing--
			count++
		}
	}
	for len(s.pending) > 0 && s.pending[0].missing == 0 {
		d.mu.Lock()
		d.delays = append(d.delays, time.Since(s.pending[0].began))
		d.mu.Unlock()
		s.pending = s.pending[1:]
	}
	d.missing.Add(-count) // last, so that whoever sees zero finds all delays
}

// take returns the delays of the changes that were completed since the last call.
func (d *delivery) take() []time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	delays := d.delays
	d.delays = nil
	return delays
}
