package xds

import (
	"slices"

	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// upstream is the state of a cluster to which sidecars have opened local ports.
type upstream struct {
	ir.Upstream
	policies ir.Forwarding
	// intentions are nil until mayReach needs them.
	intentions *intention.Policy
	// pods is set once the service has had Kubernetes pods with sidecars.
	pods bool
	// ports are by the name of their listener.
	ports map[string]*localPort
}

// localPort is a listener that the sidecars of a namespace with the same --upstream share.
type localPort struct {
	resources.Upstream
	namespace string
	clients   map[*ownSets]*client
}

func (p *publisher) joinUpstreams(b *batch, ks *kindState, c *client, own *ownSets) {
	for _, flag := range c.claim.upstreams {
		u := ks.sidecars.upstreams[flag.Cluster]
		if u == nil {
			u = &upstream{Upstream: ir.UpstreamOf(c.namespace.Tenant, flag.Cluster), ports: map[string]*localPort{}}
			u.policies = u.Forwarding(p.view)
			u.notePods(p.view)
			ks.sidecars.upstreams[flag.Cluster] = u
		}
		name := sidecar.UpstreamName(c.namespace.Namespace, flag)
		if u.ports[name] == nil {
			u.ports[name] = &localPort{Upstream: flag, namespace: c.namespace.Namespace, clients: map[*ownSets]*client{}}
			p.buildPort(b, u, name)
		}
		u.ports[name].clients[own] = c
		p.admit(b, u, name, own)
	}
}

// buildPort builds the listener of a local port, or closes the port if that fails.
func (p *publisher) buildPort(b *batch, u *upstream, name string) {
	if !p.put(b, resources.Listener)(p.upstreamListener(name, u)) {
		b.drops = append(b.drops, drop{resources.Listener, name})
	}
}

func (p *publisher) upstreamListener(name string, u *upstream) (*resources.Resource, error) {
	port := u.ports[name]
	if p.dialect.Builtin {
		return resources.BuiltinUpstreamListener(name, port.Upstream, u.policies)
	}
	return sidecar.UpstreamListener(port.namespace, port.Upstream, u.policies)
}

// admit gives a sidecar the listener and the cluster of an upstream, or takes them away.
func (p *publisher) admit(b *batch, u *upstream, name string, own *ownSets) {
	port := u.ports[name]
	c := port.clients[own]
	in := p.mayReach(c, u)
	if c.filter != nil {
		c.filter.refused.Store(port.Cluster, !in)
	}
	b.members = append(b.members,
		membership{resources.Listener, own[resources.Listener], name, in},
		membership{resources.Cluster, own[resources.Cluster], envoyconf.EnvoyName(port.Cluster), in})
}

// mayReach reports whether a sidecar may learn the endpoints of an upstream. For another namespace, either
// its credential must cover that namespace, or the service must allow it: by an intention, or for pods also by default.
func (p *publisher) mayReach(c *client, u *upstream) bool {
	if c.filter == nil || u.Service.Namespace == c.namespace.Namespace {
		return true
	}
	if who := c.filter.current.Load(); who != nil && who.Allows(c.discover(u.Service.Namespace)) {
		return true
	}
	if u.intentions == nil {
		u.intentions = new(intention.For(p.view, p.trust, u.Service))
	}
	name := workload.Name{Tenant: c.namespace.Tenant, Namespace: c.namespace.Namespace, Name: c.claim.service}
	return slices.ContainsFunc(p.trust.All(), func(d workload.Domain) bool {
		return c.belongsTo(d) && (u.intentions.Invites(name.ID(d.Name)) || u.pods && u.intentions.MayAllow(name.ID(d.Name)))
	})
}

// notePods updates u.pods, and reports whether it changed.
func (u *upstream) notePods(v *registry.View) bool {
	s, ok := v.Service(u.Service)
	first := !u.pods && ok && s.Mesh.Pods > 0
	u.pods = u.pods || first
	return first
}

// crossesNamespaces reports whether sidecars of another namespace use the upstream. Only their credentials matter to mayReach.
func (u *upstream) crossesNamespaces() bool {
	for _, port := range u.ports {
		if port.namespace != u.Service.Namespace {
			return true
		}
	}
	return false
}

// isRefused reports whether the publisher has closed an upstream of a sidecar; see mayReach.
func (c *client) isRefused(cluster string) bool {
	if c.filter == nil {
		return false
	}
	refused, _ := c.filter.refused.Load(cluster)
	return refused == true
}

func (p *publisher) leaveUpstreams(b *batch, ks *kindState, c *client, own *ownSets) {
	for _, flag := range c.claim.upstreams {
		u, name := ks.sidecars.upstreams[flag.Cluster], sidecar.UpstreamName(c.namespace.Namespace, flag)
		if u == nil || u.ports[name] == nil {
			continue // the client named it twice
		}
		if delete(u.ports[name].clients, own); len(u.ports[name].clients) == 0 {
			b.drops = append(b.drops, drop{resources.Listener, name})
			delete(u.ports, name)
		}
		if len(u.ports) == 0 {
			delete(ks.sidecars.upstreams, flag.Cluster)
		}
	}
}

// stepUpstreams follows the policies of upstreams, and the clusters that appear. A change of instances
// alone concerns only endpoints.
func (p *publisher) stepUpstreams(b *batch, ks *kindState, c registry.Changes, d ir.Diff) {
	clusters := slices.Clone(d.Clusters)
	if c.All || c.Tenancy || c.Policy || c.Regions || len(c.Targets) > 0 {
		for cluster, u := range ks.sidecars.upstreams {
			if c.Regions || targeted(c, u.Service) || c.Policy && u.crossesNamespaces() {
				clusters = append(clusters, cluster)
			}
		}
		slices.Sort(clusters)
	}
	for _, cluster := range d.Endpoints {
		if u := ks.sidecars.upstreams[cluster]; u != nil && u.notePods(p.view) {
			clusters = append(clusters, cluster)
		}
	}
	for _, cluster := range slices.Compact(clusters) {
		u := ks.sidecars.upstreams[cluster]
		if u == nil {
			continue
		}
		before := u.policies
		u.policies, u.intentions = u.Forwarding(p.view), nil
		for name, port := range u.ports {
			if !before.Same(u.policies) {
				p.buildPort(b, u, name)
			}
			for own := range port.clients {
				p.admit(b, u, name, own)
			}
		}
	}
}
