package dns

import (
	"net/netip"

	"supercluster/registry"
	"supercluster/xds/addressing"
)

// wordVirtual takes the place of `service` in the name of a virtual address. It is not reserved, so
// it can also name a region, a tenant, a namespace, a service or a tag.
const wordVirtual = "virtual"

// parseVirtual parses `[NAME.]virtual[.NAMESPACE.ns][.TENANT.tenant]`.
func (t tenantSet) parseVirtual(q *query, depth int) (s subject, ok bool) {
	if depth > 2 && string(q.label(depth-1)) == wordTenant && t[string(q.label(depth-2))] {
		s.tenant, depth = string(q.label(depth-2)), depth-2
	}
	if depth > 2 && string(q.label(depth-1)) == "ns" {
		s.namespace, depth = string(q.label(depth-2)), depth-2
	}
	if depth == 0 || depth > 2 || string(q.label(depth-1)) != wordVirtual {
		return s, false
	}
	if s.kind = subjectEmpty; depth == 2 {
		s.kind, s.service = subjectVirtual, string(q.label(0))
	}
	return s, true
}

// virtualSet returns the record of a virtual address, or nil if the client sees no such service.
// The set is not cached, because it can depend on other services.
func (r *responder) virtualSet(s *scratch, v *registry.View, sub subject, kind uint16) *rrset {
	sv, ok := v.Service(r.namespaceOf(s, sub).Service(sub.service))
	if !ok || sv.HoldsNodes() || !s.client.sees(sv.Key) {
		return nil
	}
	set := &rrset{key: sv.Key}
	if address, ok := addressing.AddressOf(v, sv); ok {
		for _, addr := range [...]netip.Addr{address.IPv4(), address.IPv6()} {
			if asksFor(kind, addr) {
				set.records = append(set.records, rr{data: r.build.address(addr)})
			}
		}
	}
	set.tiers = []int{len(set.records)}
	return set
}
