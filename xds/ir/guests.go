package ir

import (
	"maps"
	"slices"

	"supercluster/registry"
	"supercluster/registry/plan"
)

// guestRegion is the region in which guests run. It is zero if that is no longer a peer.
type guestRegion struct {
	alias   uint32
	name    string
	demoted bool
}

// SetGuest sets whether the clients run in the region of SetOrigin. It must be called before the first step.
func (m *Mesh) SetGuest(guest bool) {
	if guest {
		m.guest = &guestRegion{}
	}
}

// locateGuests queues all services when the region of the guests changes its rank or its name.
func (m *Mesh) locateGuests(v *registry.View, reach *plan.Reach) {
	if m.guest == nil {
		return
	}
	var now guestRegion
	if r, ok := v.RegionNamed(m.origin); ok {
		now = guestRegion{r.Alias, r.Name, reach.Demoted(r.ID)}
	}
	if now != *m.guest {
		*m.guest, m.client.Region = now, now.name
		m.Queue(slices.SortedFunc(maps.Keys(m.ports), registry.ServiceKey.Compare))
	}
}

// OwnInstance returns an instance in the region of the clients, and its FormerPort.
func (m *Mesh) OwnInstance(s *registry.ServiceView, id string) (_ *registry.InstanceView, former uint16, ok bool) {
	if m.guest != nil {
		i, ok := s.InstanceIn(m.guest.alias, id)
		return i, 0, ok
	}
	i, ok := s.Instance(id)
	return i, m.FormerPort(s.Key.Instance(id)), ok
}
