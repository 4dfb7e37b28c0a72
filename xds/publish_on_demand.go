package xds

import (
	"errors"
	"fmt"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
)

// joinDirectory gives a sidecar that can load on demand a working set. The first of a group creates the directory.
func (p *publisher) joinDirectory(m *ir.Mesh, ks *kindState, g *group, c *client, a *audience) error {
	var b batch
	if g.directory == nil {
		if err := p.openDirectory(&b, m, ks, g, c); err != nil {
			return fmt.Errorf("loading on demand: %w", err)
		}
	}
	w := &workingSet{dir: g.directory, sets: a.wildcards, services: make(map[string]struct{}, len(c.scope.uses))}
	for _, service := range c.scope.uses {
		w.services[service] = struct{}{}
	}
	b.after = append(b.after, func(pub *publication) {
		w.dir.waiting[w] = struct{}{}
		if c.scope.mode == resources.ServicesOnDemand || len(c.scope.uses) > 0 || len(w.dir.hosts.members) > w.dir.large {
			w.start(pub, nil, nil)
		}
	})
	p.cache.publish(ks.tenant, b)
	leave := a.release
	a.working, a.release = w, func() {
		p.cache.mu.Lock()
		w.dissolve(w.sets[:]...)
		p.cache.mu.Unlock()
		leave()
	}
	return nil
}

// openDirectory indexes the hosts of a group, and builds the resources with which its sidecars load them.
func (p *publisher) openDirectory(b *batch, m *ir.Mesh, ks *kindState, g *group, c *client) error {
	d := newDirectory(g, c.scope.large)
	second := &addressGroup{first: c, refs: 1, proxied: true, secondPass: true}
	var failed error
	add := func(t resources.Type) func(*resources.Resource, error) {
		return func(r *resources.Resource, err error) {
			b.puts, failed = append(b.puts, put{typ: t, res: r}), errors.Join(failed, err)
		}
	}
	if p.dialect.Builtin {
		add(resources.VirtualHost)(ondemand.BuiltinCatchAll(d.names, c.scope.timeout))
	} else {
		add(resources.Cluster)(ondemand.LoaderCluster(d.names))
		add(resources.Cluster)(ondemand.SecondPassCluster(d.names))
		add(resources.Listener)(ondemand.Loader(d.names))
		add(resources.Listener)(p.listenerOf(second))
		add(resources.Route)(ondemand.LoaderRoutes(d.names))
		add(resources.VirtualHost)(ondemand.CatchAll(d.names, c.scope.timeout))
	}
	if failed != nil {
		return failed
	}
	g.directory = d
	if !p.dialect.Builtin {
		ks.listeners[d.names.SecondPass] = second
	}
	names := make([]string, len(d.hosts.members))
	for n, e := range d.hosts.members {
		names[n] = e.name[len(g.hosts.Name("")):]
	}
	g.reindex(b, m, names, nil, nil)
	return nil
}

// closeDirectory drops what openDirectory built.
func (g *group) closeDirectory(b *batch, ks *kindState) {
	if g.directory == nil {
		return
	}
	n := g.directory.names
	delete(ks.listeners, n.SecondPass)
	b.drops = append(b.drops,
		drop{resources.Cluster, n.Loader}, drop{resources.Cluster, n.SecondPass}, drop{resources.Listener, n.Loader},
		drop{resources.Listener, n.SecondPass}, drop{resources.Route, n.Routes}, drop{resources.VirtualHost, n.CatchAll})
}

// listenerOf builds the listener of an address group.
func (p *publisher) listenerOf(l *addressGroup) (*resources.Resource, error) {
	r, err := ownListener(p.view, l.first, l.proxied)
	if err != nil || !l.secondPass {
		return r, err
	}
	return ondemand.SecondPass(ondemand.NamesOf(l.first.namespace.Namespace), r)
}

// reindex makes a batch update the group's directory, if it has one. sources are what the hosts were built from.
func (g *group) reindex(b *batch, m *ir.Mesh, hosts []string, sources []*hostSource, clusters []string) {
	if g.directory == nil {
		return
	}
	c := &directoryChange{directory: g.directory, changed: make(map[string]string, len(hosts))}
	for _, host := range hosts {
		c.changed[g.hosts.Name(host)] = m.ServiceNamed(g.key.namespace, host)
	}
	for _, s := range sources {
		if s != nil {
			c.built = append(c.built, g.hosts.Name(s.host.Name))
		}
	}
	for _, name := range clusters {
		c.changedClusters = append(c.changedClusters, envoyconf.EnvoyName(name))
	}
	for _, name := range m.CollectorsOf(g.key.namespace) {
		c.nowCollectors = append(c.nowCollectors, envoyconf.EnvoyName(name))
	}
	b.before, b.after = append(b.before, c.outgrow), append(b.after, c.follow)
}
