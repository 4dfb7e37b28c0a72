package xds

import (
	"cmp"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// copyHashed gives the gateway the hashed copy of a cluster. The gateway makes it itself, since its
// own policy may be the only one with a hash. Without whole, only the endpoints changed.
func (s *gatewayStep) copyHashed(name string, whole bool) {
	tenant, cluster := ir.CutTenant(name)
	cluster, _ = ir.CutHashed(cluster)
	if tenant != "" && !s.g.serves(tenant) {
		return
	}
	m := s.p.tenantOf(cmp.Or(tenant, s.g.key.Tenant)).mesh
	c, ok := m.Cluster(cluster)
	if !ok {
		s.b.drops = append(s.b.drops, drop{resources.Cluster, name}, drop{resources.Endpoint, name})
		return
	}
	if tenant != "" {
		c = borrowed(name, c)
	}
	e := *m.Endpoints(cluster)
	c.Name, c.Policies, e.Name = name, c.Policies.Hashed(), name
	if whole {
		s.p.put(&s.b, resources.Cluster)(resources.EnvoyCluster(c))
	}
	s.p.put(&s.b, resources.Endpoint)(resources.ByZone(resources.EnvoyEndpoints, &e))
}

// hashedForwards returns the hashed copies that the listeners of a gateway forward to.
func hashedForwards(v *registry.View, g *pb.Gateway) (all []string) {
	for _, l := range g.GetListeners() {
		policies := ir.ForwardingOf(v, g, l.GetName())
		for _, f := range l.GetForward() {
			if p := policies[f.GetService()]; p.Hashed {
				all = append(all, p.Cluster(f, g.GetNamespace()))
			}
		}
	}
	return all
}
