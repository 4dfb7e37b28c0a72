package xds

import (
	"bytes"
	"slices"
	"strings"

	"supercluster/registry"
	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
)

// directory indexes the virtual hosts of a group of sidecars, and knows which working sets a change concerns.
// The lock of the cache guards it.
type directory struct {
	names           ondemand.Names
	hosts, clusters *wildcardSet // those of the group
	// large is the number of hosts above which `auto` means on demand.
	large int

	listed    map[string]listing  // by the name of the host
	domains   map[string]*entry   // exact ones and wildcards
	services  map[string][]*entry // the hosts that have the names of a service, by SERVICE.NAMESPACE
	wildcards int                 // number of hosts whose domain is a wildcard
	// eager are the hosts that every working set has; see needsConnection.
	eager      map[*entry]struct{}
	collectors []string // the clusters that the listeners name

	watchers map[watch]map[*workingSet]struct{}
	// waiting are the working sets that have everything until the namespace is large.
	waiting map[*workingSet]struct{}
}

// listing is how a host is indexed.
type listing struct {
	*entry
	domains []string
	service string // empty if it has no name of a service
	// scripted is set if a script may need clusters and hosts that the routes do not name.
	scripted bool
}

// watch is something whose change concerns a working set.
type watch struct {
	kind watchKind
	name string
}

type watchKind uint8

const (
	watchDomain watchKind = iota
	watchService
	watchCluster
	watchWildcards // any host whose domain is a wildcard
	watchCommon    // what all working sets have
)

func newDirectory(g *group, large int) *directory {
	return &directory{
		names: ondemand.NamesOf(g.key.namespace), hosts: g.wildcards[resources.VirtualHost], clusters: g.wildcards[resources.Cluster], large: large,
		listed: map[string]listing{}, domains: map[string]*entry{}, services: map[string][]*entry{}, eager: map[*entry]struct{}{},
		watchers: map[watch]map[*workingSet]struct{}{}, waiting: map[*workingSet]struct{}{},
	}
}

// resolve returns the host that Envoy would choose for a name if it had all; nil if there is none.
func (d *directory) resolve(name string) *entry {
	for {
		if e := d.domains[name]; e != nil || name == "*" {
			return e
		}
		name = registry.WiderHost(name)
	}
}

func (l listing) isWildcard() bool { return len(l.domains) > 0 && strings.HasPrefix(l.domains[0], "*") }

// needsConnection reports whether a host reads the peer of a connection, which the second pass cannot preserve.
func needsConnection(e *entry) bool {
	return bytes.Contains(e.res.message, []byte("DOWNSTREAM_DIRECT_"))
}

// directoryChange is what a publication changes of a group.
type directoryChange struct {
	*directory
	// changed has the hosts by name, each with its service if it has a name of one.
	changed         map[string]string
	changedClusters []string
	nowCollectors   []string
	// built are the names of the changed hosts that exist.
	built []string
}

// outgrow makes the waiting working sets keep what they have, if a change makes the namespace large. It runs before
// the change is applied.
func (c *directoryChange) outgrow(p *publication) {
	if len(c.waiting) == 0 {
		return
	}
	size := len(c.hosts.members)
	for _, name := range c.built {
		if _, known := c.listed[name]; !known {
			size++
		}
	}
	if size <= c.large {
		return
	}
	for w := range c.waiting {
		w.start(p, c.hosts.members, c.clusters.members)
	}
}

// follow indexes a change that has been applied, and updates the working sets that it concerns.
func (c *directoryChange) follow(p *publication) {
	due := map[*workingSet]struct{}{}
	touch := func(kind watchKind, name string) {
		for w := range c.watchers[watch{kind, name}] {
			due[w] = struct{}{}
		}
	}
	for name := range c.changed { // all of them first, since a domain may move from one to another
		c.unlist(name, touch)
	}
	for name, service := range c.changed {
		e := p.tenant.tables[resources.VirtualHost].entries[name]
		if e == nil || !e.exists {
			continue
		}
		c.list(listing{e, e.res.host.host.Domains, service, e.res.host.host.ScriptReachesOthers()}, touch)
		for _, set := range e.wildcards {
			if set.working != nil {
				due[set.working] = struct{}{}
			}
		}
	}
	for _, name := range c.changedClusters {
		touch(watchCluster, name)
		if e := p.tenant.tables[resources.Cluster].entries[name]; e != nil && !c.clusters.has(e) {
			p.leaveWorkingSets(e)
		}
	}
	if !slices.Equal(c.collectors, c.nowCollectors) {
		c.collectors = c.nowCollectors
		touch(watchCommon, "")
	}
	for w := range due {
		w.refresh(p)
	}
}

// leaveWorkingSets removes a cluster that its group no longer has.
func (p *publication) leaveWorkingSets(e *entry) {
	for _, set := range slices.Clone(e.wildcards) {
		if set.working != nil {
			p.setMember(membership{resources.Cluster, set, e.name, false})
		}
	}
}

func (d *directory) list(l listing, touch func(watchKind, string)) {
	d.listed[l.name] = l
	for _, domain := range l.domains {
		d.domains[domain] = l.entry
		touch(watchDomain, domain)
	}
	if l.service != "" {
		d.services[l.service] = append(d.services[l.service], l.entry)
		touch(watchService, l.service)
	}
	if l.isWildcard() {
		d.wildcards++
		touch(watchWildcards, "")
	} else if needsConnection(l.entry) {
		d.eager[l.entry] = struct{}{}
		touch(watchCommon, "")
	}
}

func (d *directory) unlist(name string, touch func(watchKind, string)) {
	l, ok := d.listed[name]
	if !ok {
		return
	}
	delete(d.listed, name)
	delete(d.eager, l.entry)
	for _, domain := range l.domains {
		delete(d.domains, domain)
		touch(watchDomain, domain)
	}
	if d.services[l.service] = slices.DeleteFunc(d.services[l.service], func(e *entry) bool { return e == l.entry }); len(d.services[l.service]) == 0 {
		delete(d.services, l.service)
	}
	if l.isWildcard() {
		d.wildcards--
		touch(watchWildcards, "")
	}
}
