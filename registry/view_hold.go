package registry

import (
	"slices"

	"supercluster/region/record"
)

// Hold returns the epoch with which this store holds a namespace, or 0. See record.Hold.
func (v *View) Hold(in NamespaceKey) uint64 {
	if v.holds == 0 {
		return 0
	}
	if c, ok := v.contents(in.Tenant, in.Namespace); ok {
		return c.hold
	}
	return 0
}

// PeersWithGroup reports whether another region is a group.
func (v *View) PeersWithGroup() bool {
	return slices.ContainsFunc(v.regions.all, func(r *RegionView) bool { return r.Region.GetGroup() != nil && !r.IsLocal() })
}

// setHold applies the setting of a hold, and returns false for other settings. Epoch 0 removes the hold.
func (s *step) setHold(name string, epoch uint64) bool {
	tenant, namespace, ok := record.HeldNamespace(name)
	if !ok {
		return false
	}
	p := s.contents(namespaceIDs{tenant, namespace})
	s.next.holds += int(min(epoch, 1)) - int(min(p.hold, 1))
	p.hold, s.changes.Tenancy = epoch, true
	return true
}
