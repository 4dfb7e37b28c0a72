package outbound

import (
	"net/netip"

	"supercluster/registry"
)

// Locals indexes the IP addresses of a tenant's instances in this region, in all namespaces. Where the
// networks of regions overlap, such an address never means an instance of another region.
type Locals struct {
	tenant    string
	byService map[registry.ServiceKey][]*registry.InstanceView
	count     map[netip.Addr]int
}

// NewLocals returns the index for a view.
func NewLocals(v *registry.View, tenant string) *Locals {
	l := &Locals{tenant: tenant, byService: map[registry.ServiceKey][]*registry.InstanceView{}, count: map[netip.Addr]int{}}
	for ns := range v.Namespaces(tenant) {
		for s := range v.Services(tenant, ns.GetName()) {
			l.read(v, s.Key)
		}
	}
	return l
}

// Step follows a change. Unless c.All is set, it returns the addresses that were added or removed.
func (l *Locals) Step(v *registry.View, c registry.Changes) (changed []netip.Addr) {
	if c.All {
		*l = *NewLocals(v, l.tenant)
		return nil
	}
	for k := range c.Services {
		if k.Tenant == l.tenant {
			changed = append(changed, l.read(v, k)...)
		}
	}
	return changed
}

func (l *Locals) read(v *registry.View, k registry.ServiceKey) (changed []netip.Addr) {
	before := l.byService[k]
	delete(l.byService, k)
	if s, ok := v.Service(k); ok {
		l.byService[k] = s.Local()
	}
	for _, i := range l.byService[k] {
		if l.count[i.Addr]++; l.count[i.Addr] == 1 {
			changed = append(changed, i.Addr)
		}
	}
	for _, i := range before {
		if l.count[i.Addr]--; l.count[i.Addr] == 0 {
			delete(l.count, i.Addr)
			changed = append(changed, i.Addr)
		}
	}
	return changed
}
