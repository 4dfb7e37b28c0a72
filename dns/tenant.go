package dns

import "supercluster/registry"

// wordTenant follows the name of a tenant. It is not reserved, so it can also name a region, a
// namespace, a service or a tag.
const wordTenant = "tenant"

// tenantSet has the tenants that a name can select.
type tenantSet map[string]bool

func newTenantSet(names []string) tenantSet {
	set := make(tenantSet, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

// parse is parseName for names that can have a tenant. A name that has a meaning without tenants
// keeps it.
func (t tenantSet) parse(v *registry.View, q *query, depth int) subject {
	plain := parseName(q, depth)
	if len(t) == 0 || plain.kind != subjectNone && (plain.region != wordTenant || validRegion(v, wordTenant)) {
		return plain
	}
	if s := t.parseTenant(q, depth); s.kind != subjectNone {
		return s
	}
	s := t.parseTenant(q, depth-1)
	s.region = string(q.label(depth - 1))
	return s
}

// parseTenant parses the labels before the region, or before the domain if there is no region.
func (t tenantSet) parseTenant(q *query, depth int) subject {
	switch {
	case depth == 0 || string(q.label(depth-1)) != wordTenant:
		return subject{}
	case depth == 1:
		return subject{kind: subjectEmpty}
	case !t[string(q.label(depth-2))]:
		return subject{}
	}
	s := parseNamespace(q, depth-2)
	s.tenant = string(q.label(depth - 2))
	return s
}
