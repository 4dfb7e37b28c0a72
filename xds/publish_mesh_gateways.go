package xds

import (
	"maps"
	"slices"
	"sync/atomic"

	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// meshGateway is the state of one connected mesh gateway. Its tables are its own and have only the
// namespaces that it may discover. The lock of the publisher guards it.
type meshGateway struct {
	tenant     string
	tables     *tenantResources
	clusters   *wildcardSet
	namespaces map[string]bool
	// names are the published clusters of each service.
	names map[registry.ServiceKey][]string
	// clusterOf builds a cluster for the gateway's engine.
	clusterOf func(serverName string) (*resources.Resource, error)

	// outdated is set when namespaces or permissions have changed, until the stream has looked at them.
	outdated atomic.Bool
	session  atomic.Pointer[session]
}

// attachMeshGateway returns the audience of a mesh gateway.
func (p *publisher) attachMeshGateway(c *client) (*audience, error) {
	listenerOf, clusterOf := sidecar.MeshGatewayListener, sidecar.MeshGatewayCluster
	if c.dialect.Builtin {
		listenerOf, clusterOf = sidecar.BuiltinMeshGatewayListener, sidecar.BuiltinMeshGatewayCluster
	}
	listener, err := listenerOf(c.namespace.Namespace, c.listen)
	if err != nil {
		return nil, err
	}
	g := &meshGateway{tenant: c.namespace.Tenant, tables: newTenantResources(envoyClients), names: map[registry.ServiceKey][]string{}}
	g.clusterOf = clusterOf
	g.outdated.Store(true)
	a := &audience{tenant: g.tables, meshGateway: g, release: func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.meshGateways, g)
		p.cache.forgetHeldOf(g.tables)
	}}
	for t := range a.wildcards {
		a.wildcards[t] = newWildcardSet()
	}
	g.clusters = a.wildcards[resources.Cluster]
	if p.meshGateways == nil {
		p.meshGateways = map[*meshGateway]struct{}{}
	}
	p.meshGateways[g] = struct{}{}
	p.cache.publish(g.tables, batch{
		puts:    []put{{typ: resources.Listener, res: listener}},
		members: []membership{{resources.Listener, a.wildcards[resources.Listener], listener.Name, true}},
	})
	g.namespaces = c.discoverable
	p.forward(g, g.allServices(p.view))
	return a, nil
}

// stepMeshGateways publishes what a change means for mesh gateways.
func (p *publisher) stepMeshGateways(c registry.Changes) {
	for g := range p.meshGateways {
		if c.All || c.Drains {
			p.forward(g, g.allServices(p.view))
		} else {
			p.forward(g, slices.Collect(maps.Keys(c.Services)))
		}
		if c.All || c.Tenancy || c.Policy {
			g.outdated.Store(true)
			if s := g.session.Load(); s != nil {
				s.wake()
			}
		}
	}
}

// allServices returns the services that a gateway has or should have.
func (g *meshGateway) allServices(v *registry.View) []registry.ServiceKey {
	keys := slices.Collect(maps.Keys(g.names))
	for namespace := range g.namespaces {
		for sv := range v.Services(g.tenant, namespace) {
			keys = append(keys, sv.Key)
		}
	}
	slices.SortFunc(keys, registry.ServiceKey.Compare)
	return slices.Compact(keys)
}

// forward updates the clusters and endpoints of some services in a gateway.
func (p *publisher) forward(g *meshGateway, keys []registry.ServiceKey) {
	var b batch
	for _, k := range keys {
		var all []*ir.Endpoints
		if k.Tenant == g.tenant && g.namespaces[k.Namespace] {
			all = ir.MeshGatewayEndpoints(p.view, k)
		}
		var names []string
		for _, e := range all {
			names = append(names, e.Name)
			if !slices.Contains(g.names[k], e.Name) {
				p.put(&b, resources.Cluster)(g.clusterOf(e.Name))
				b.members = append(b.members, membership{resources.Cluster, g.clusters, e.Name, true})
			}
			p.put(&b, resources.Endpoint)(resources.EnvoyEndpoints(e))
		}
		for _, old := range g.names[k] {
			if !slices.Contains(names, old) {
				b.drops = append(b.drops, drop{resources.Cluster, old}, drop{resources.Endpoint, old})
			}
		}
		if g.names[k] = names; len(names) == 0 {
			delete(g.names, k)
		}
	}
	p.stats.changed.Add(uint64(p.cache.publish(g.tables, b)))
}

// discoverable returns the namespaces of its tenant that a client may discover now. It may authenticate
// again, so the caller holds no lock.
func (st *stream) discoverable(c *client) map[string]bool {
	ctx := st.grpc.Context()
	principal, allowed := st.server.cfg.Authorize(ctx), map[string]bool{}
	for ns := range st.server.publisher.latest.Load().Namespaces(c.namespace.Tenant) {
		if access.Decide(principal, c.discover(ns.GetName())).Allow {
			allowed[ns.GetName()] = true
		}
	}
	return allowed
}

// followNamespaces gives a mesh gateway the namespaces that it may discover, after they may have changed.
func (st *stream) followNamespaces(s *session) {
	if s.client.role != ir.RoleMeshGateway {
		return
	}
	g, p := s.meshGateway, st.server.publisher
	if g.session.Store(s); !g.outdated.Swap(false) {
		return
	}
	allowed := st.discoverable(s.client)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !maps.Equal(allowed, g.namespaces) {
		g.namespaces = allowed
		p.forward(g, g.allServices(p.view))
	}
}
