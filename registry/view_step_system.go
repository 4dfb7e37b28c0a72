package registry

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
)

func (s *step) setTenant(r *record.Record) bool {
	t, ok := decodeTenant(r, s.next.region)
	if !ok {
		return false
	}
	if old, had := tree.Of(s.next.tenants).Get(t.GetName()); had && old.GetId() != t.GetId() {
		s.dropTenant(t.GetName())
	}
	s.policy().PutTenant(t.GetId(), t.GetName())
	tree.Of(s.next.tenants).Set(t.GetName(), t)
	tree.Of(s.next.tenantNames).Set(t.GetId(), t.GetName())
	s.changes.Tenancy = true
	s.renameNamespaces(t.GetId())
	return true
}

func (s *step) removeTenant(k record.Key, _ uint64) { s.dropTenant(k.Name) }

func (s *step) dropTenant(name string) {
	t, had := tree.Of(s.next.tenants).Delete(name)
	if !had {
		return
	}
	tree.Of(s.next.tenantNames).Delete(t.GetId())
	s.policy().RemoveTenant(name)
	s.changes.Tenancy = true
	s.renameNamespaces(t.GetId())
}

func (s *step) setNamespace(r *record.Record) bool {
	n, ok := decodeNamespace(r, s.next.region)
	if !ok {
		return false
	}
	if old, had := tree.Of(s.next.namespacesOf(r.Key.Tenant)).Get(n.GetName()); had && old != n.GetId() {
		s.dropNamespace(r.Key.Tenant, n.GetName())
	}
	ids := tree.Fork(s.next.namespacesOf(r.Key.Tenant))
	tree.Of(ids).Set(n.GetName(), n.GetId())
	tree.Of(s.next.namespaces).Set(r.Key.Tenant, ids)
	s.changes.Tenancy = true
	p := s.contents(namespaceIDs{r.Key.Tenant, n.GetId()})
	p.namespace = n
	s.rename(p)
	return true
}

func (s *step) removeNamespace(k record.Key, _ uint64) { s.dropNamespace(k.Tenant, k.Name) }

func (s *step) dropNamespace(tenant uint32, name string) {
	ids := tree.Fork(s.next.namespacesOf(tenant))
	id, had := tree.Of(ids).Delete(name)
	if !had {
		return
	}
	if tree.Of(ids).Len() > 0 {
		tree.Of(s.next.namespaces).Set(tenant, ids)
	} else {
		tree.Of(s.next.namespaces).Delete(tenant)
	}
	s.changes.Tenancy = true
	s.policy().RemoveNamespace()
	p := s.contents(namespaceIDs{tenant, id})
	p.namespace = nil
	s.rename(p)
}

// renameNamespaces gives the namespaces of a tenant their names anew.
func (s *step) renameNamespaces(tenant uint32) {
	var ids []namespaceIDs
	tree.Of(s.next.contentsByID).Ascend(namespaceIDs{tenant: tenant}.packed(), func(_ uint64, x *contents) bool {
		if x.id.tenant != tenant {
			return false
		}
		ids = append(ids, x.id)
		return true
	})
	for _, id := range ids {
		s.rename(s.contents(id))
	}
}

// rename gives a namespace the names that it has now: none while it or its tenant has no record.
func (s *step) rename(p *contentsStep) {
	tenant, _ := tree.Of(s.next.tenantNames).Get(p.id.tenant)
	var key NamespaceKey
	if p.namespace != nil {
		p.namespace = withTenant(p.namespace, tenant)
		if tenant != "" {
			key = NamespaceKey{Tenant: tenant, Namespace: p.namespace.GetName()}
		}
	}
	if key == p.key {
		return
	}
	if tree.Of(p.services).Len() > 0 || len(p.order) > 0 || tree.Of(p.policies).Len() > 0 {
		s.changes.All = true
	}
	p.rekey(key)
}

func withTenant(n *pb.Namespace, tenant string) *pb.Namespace {
	if n.GetTenant() == tenant {
		return n
	}
	c := proto.CloneOf(n)
	c.Tenant = tenant
	return c
}

func (s *step) setRegion(r *record.Record) bool {
	v, ok := decodeRegion(r, s.next.region)
	if ok {
		s.setRegions(s.next.regions.with(v))
	}
	return ok
}

func (s *step) removeRegion(k record.Key, _ uint64) {
	id, ok := regionID(k.Name)
	if !ok {
		return
	}
	if next, had := s.next.regions.without(id); had {
		s.setRegions(next)
	}
}

// setRegions takes a new table. What stands under a name that changed gets it when the step ends, once for all.
func (s *step) setRegions(next *regions) {
	s.renamed = append(s.renamed, s.next.regions.moved(next)...)
	if names := next.localNames(); !slices.Equal(names, s.next.regions.localNames()) {
		s.policy().SetRegionNames(names)
	}
	if all := next.forPolicy(); !slices.Equal(all, s.next.regions.forPolicy()) {
		s.policy().SetRegions(all)
	}
	s.next.regions = next
	s.changes.Regions = true
}

// relabel gives the instances of regions that were renamed the name that their region has now. It visits every
// service; names change rarely.
func (s *step) relabel() {
	if len(s.renamed) == 0 {
		return
	}
	for _, id := range tree.Of(s.next.contentsByID).Keys() {
		x, _ := tree.Of(s.next.contentsByID).Get(id)
		p := s.contentsByID[id] // nil: the step has not touched it
		names := tree.Of(x.services).Keys()
		if p != nil {
			for _, t := range p.order {
				names = append(names, t.view.Key.Name)
			}
		}
		for _, name := range names {
			sv, ok := tree.Of(x.services).Get(name)
			if p != nil {
				sv, ok = p.peek(name)
			}
			if !ok || len(sv.Local()) == len(sv.Instances) {
				continue
			}
			if p == nil {
				p = s.contents(x.id)
			}
			s.relabelService(p, name)
		}
	}
}

func (s *step) relabelService(p *contentsStep, name string) {
	sv, _ := p.peek(name)
	for at := len(sv.Local()); at < len(sv.Instances); at++ {
		i := sv.Instances[at]
		label := s.label(i.Key.Scope, i.Origin)
		if i.Instance.GetRegion() == label {
			continue
		}
		t := p.service(name, 0)
		t.own()
		c := *i
		c.Instance = proto.CloneOf(i.Instance)
		c.Instance.Region = label
		t.view.Instances[at] = &c
		p.renamed(&c)
		s.touched(p, name)
	}
}

// label is what answers call the region of an instance.
func (s *step) label(scope uint32, origin *record.Origin) string {
	if scope == record.ScopeRegion {
		return s.next.region
	}
	var home [16]byte
	if origin != nil {
		home = origin.Home
	}
	return s.next.regions.label(scope, home)
}
