package xds

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
)

// maxAskedNames bounds the host names that one sidecar loads on demand. Envoy never forgets a name that it has
// asked for, so beyond this number the sidecar gets everything, and asks no more.
const maxAskedNames = 2000

// workingSet is the part of its group's resources that one sidecar receives: the hosts of the services that it
// declares, the hosts that it has asked for, and their clusters. The lock of the cache guards it.
//
// A host or cluster stays as long as the group has it, so that an older version of a host, which a client may keep
// or be held back to, finds its clusters. A host whose domain is a wildcard would hide the more specific hosts that
// are not loaded. It is sent with the names that were asked for as its domains instead.
type workingSet struct {
	dir *directory
	// sets are what the sidecar's wildcard subscriptions cover. They are those of its group until it starts to load on demand.
	sets    [resources.Types]*wildcardSet
	owner   *subscriber // nil before the first request
	started bool
	// grown is when a connected sidecar started to load on demand; zero if it has from the beginning.
	grown time.Time
	// whole says why a sidecar that loaded on demand now gets everything; empty while it does not.
	whole string

	services map[string]struct{} // as SERVICE.NAMESPACE
	asked    []string            // host names, sorted
	narrowed map[*entry][]string // the domains of its wildcard hosts
	watches  []watch
}

// onDemand reports whether the sidecar has only a part of its group's hosts. w may be nil.
func (w *workingSet) onDemand() bool { return w != nil && w.started && w.whole == "" }

// start makes the sidecar load on demand, beginning with some hosts and clusters of its group.
func (w *workingSet) start(p *publication, hosts, clusters []*entry) {
	if w.started {
		return
	}
	w.started = true
	delete(w.dir.waiting, w)
	if w.owner != nil && w.owner.subscriptions[resources.VirtualHost].answered() {
		w.grown = time.Now()
	}
	own, names := w.sets, w.dir.names
	add := func(t resources.Type, kept []*entry, more ...string) {
		own[t] = newWildcardSet()
		own[t].working = w
		for _, e := range kept {
			more = append(more, e.name)
		}
		for _, name := range more {
			p.setMember(membership{t, own[t], name, true})
		}
	}
	add(resources.Cluster, clusters, names.Loader, names.SecondPass)
	add(resources.Listener, w.sets[resources.Listener].members, names.Loader, names.SecondPass)
	add(resources.VirtualHost, slices.DeleteFunc(slices.Clone(hosts), func(e *entry) bool { return w.dir.listed[e.name].isWildcard() }), names.CatchAll)
	for _, t := range []resources.Type{resources.Cluster, resources.Listener, resources.VirtualHost} {
		w.use(p, t, own[t])
	}
	w.refresh(p)
}

// use replaces one of the sets, and marks what the sidecar gains and loses.
func (w *workingSet) use(p *publication, t resources.Type, to *wildcardSet) {
	from := w.sets[t]
	w.sets[t] = to
	if w.owner == nil || !w.owner.subscriptions[t].wildcard {
		return
	}
	sub := &w.owner.subscriptions[t]
	delete(from.subscribers, sub)
	to.subscribers[sub] = struct{}{}
	for _, e := range to.members {
		if !from.has(e) || w.narrowed[e] != nil {
			p.mark(sub, e)
		}
	}
	for _, e := range from.members {
		if !w.owner.covers(t, e) {
			p.markRemoved(sub, e)
		}
	}
}

// loadAll gives the sidecar everything. It keeps the internal listeners, which may still carry requests.
func (w *workingSet) loadAll(p *publication, why string) {
	hosts, clusters := w.sets[resources.VirtualHost], w.sets[resources.Cluster]
	w.whole = why
	w.use(p, resources.Cluster, w.dir.clusters)
	w.use(p, resources.VirtualHost, w.dir.hosts)
	w.dissolve(hosts, clusters)
}

// dissolve ends the watches, and the memberships in those of some sets that are its own.
func (w *workingSet) dissolve(sets ...*wildcardSet) {
	for _, set := range sets {
		if set == nil || set.working != w {
			continue
		}
		for _, e := range set.members {
			if at := slices.Index(e.wildcards, set); at >= 0 {
				e.wildcards = slices.Delete(e.wildcards, at, at+1)
			}
		}
		set.members = nil
	}
	for _, k := range w.watches {
		if delete(w.dir.watchers[k], w); len(w.dir.watchers[k]) == 0 {
			delete(w.dir.watchers, k)
		}
	}
	delete(w.dir.waiting, w)
	w.watches, w.asked, w.narrowed = nil, nil, nil
}

func (w *workingSet) watch(kind watchKind, name string) {
	k := watch{kind, name}
	watchers := w.dir.watchers[k]
	if _, has := watchers[w]; has {
		return
	}
	if watchers == nil {
		watchers = map[*workingSet]struct{}{}
		w.dir.watchers[k] = watchers
	}
	w.watches, watchers[w] = append(w.watches, k), struct{}{}
}

// ask adds a host name, and reports whether it is new. The caller calls refresh.
func (w *workingSet) ask(name string) bool {
	at, known := slices.BinarySearch(w.asked, name)
	if known || !w.onDemand() || len(w.asked) > maxAskedNames {
		return false
	}
	w.asked = slices.Insert(w.asked, at, name)
	return true
}

// adopt adds the hosts or clusters of its group that have some names. If it added any, the caller calls refresh.
func (w *workingSet) adopt(p *publication, t resources.Type, names []string) (added bool) {
	group := w.dir.clusters
	if t == resources.VirtualHost {
		group = w.dir.hosts
	}
	for _, name := range names {
		e := p.tenant.tables[t].entries[name]
		if e != nil && w.onDemand() && group.has(e) && !w.sets[t].has(e) && (t == resources.Cluster || !w.dir.listed[name].isWildcard()) {
			p.setMember(membership{t, w.sets[t], name, true})
			added = true
		}
	}
	return added
}

// refresh adds what the names and services of the sidecar lead to now.
func (w *workingSet) refresh(p *publication) {
	if !w.onDemand() {
		return
	}
	if why := w.exceeded(); why != "" {
		w.loadAll(p, why)
		return
	}
	hosts := w.sets[resources.VirtualHost]
	load := func(e *entry) {
		if !hosts.has(e) {
			p.setMember(membership{resources.VirtualHost, hosts, e.name, true})
		}
	}
	w.watch(watchCommon, "")
	w.resolveAsked(p, load)
	for e := range w.dir.eager {
		load(e)
	}
	for _, e := range hosts.members { // a route may take over one name of a service that was called by another
		if service := w.dir.listed[e.name].service; service != "" {
			w.services[service] = struct{}{}
		}
	}
	for service := range w.services {
		w.watch(watchService, service)
		for _, e := range w.dir.services[service] {
			load(e)
		}
	}
	w.loadClusters(p, w.dir.collectors)
	for _, e := range hosts.members {
		if l := w.dir.listed[e.name]; l.scripted {
			w.loadAll(p, fmt.Sprintf("a Lua script of the host %s may call any service", l.domains[0]))
			return
		}
		for _, version := range []*encoded{e.res, e.good.Load()} {
			if version != nil && version.host != nil {
				w.loadClusters(p, version.host.clusters)
			}
		}
	}
}

// exceeded returns why a working set cannot serve the sidecar; empty if it can.
func (w *workingSet) exceeded() string {
	_, unusual := slices.BinarySearch(w.asked, ondemand.Unusual)
	switch {
	case len(w.asked) > maxAskedNames:
		return fmt.Sprintf("its application has called more than %d host names", maxAskedNames)
	case unusual && w.dir.wildcards > 0:
		return "its application has called a host that is not a valid name, which a wildcard route may match"
	case len(w.dir.eager) > w.dir.large: // each sidecar would have its own copy of a large set, and refresh it at each change
		return fmt.Sprintf("policies of more than %d hosts use ${peer_ip} or ${forwarded_for}", w.dir.large)
	}
	return ""
}

// resolveAsked loads the hosts of the names that were asked for, and sets the domains of the wildcard hosts.
func (w *workingSet) resolveAsked(p *publication, load func(e *entry)) {
	hosts, before := w.sets[resources.VirtualHost], w.narrowed
	w.narrowed = map[*entry][]string{}
	for _, name := range w.asked {
		w.watch(watchDomain, name)
		if e := w.dir.domains[name]; e != nil {
			load(e)
			continue
		}
		w.watch(watchWildcards, "")
		if w.dir.wildcards == 0 || w.namesPort(name) {
			continue
		}
		if e := w.dir.resolve(name); e != nil {
			w.narrowed[e] = append(w.narrowed[e], name)
		}
	}
	for e := range before {
		if w.narrowed[e] == nil && hosts.has(e) {
			p.setMember(membership{resources.VirtualHost, hosts, e.name, false})
		}
	}
	for e, domains := range w.narrowed {
		if load(e); !slices.Equal(domains, before[e]) {
			for sub := range hosts.subscribers {
				p.mark(sub, e)
			}
		}
	}
}

// namesPort reports whether a host is SERVICE.NAMESPACE.PORT for a service that the sidecar has
// declared or called. Wildcard hosts take some such names for public ones; see ir.PublicEndings.
func (w *workingSet) namesPort(host string) bool {
	_, known := w.services[host[:max(0, strings.LastIndexByte(host, '.'))]]
	return known
}

func (w *workingSet) loadClusters(p *publication, names []string) {
	for _, name := range names {
		switch e := p.tenant.tables[resources.Cluster].entries[name]; {
		case e != nil && w.sets[resources.Cluster].has(e):
		case e != nil && w.dir.clusters.has(e):
			p.setMember(membership{resources.Cluster, w.sets[resources.Cluster], name, true})
		default:
			w.watch(watchCluster, name)
		}
	}
}

// inherit takes over the state of the working set that a session had in another variant.
func (w *workingSet) inherit(p *publication, from *workingSet) {
	if !from.started {
		return
	}
	w.start(p, nil, nil)
	if !w.onDemand() {
		return
	}
	if from.whole != "" {
		w.loadAll(p, from.whole)
		return
	}
	w.asked, w.grown = slices.Clone(from.asked), from.grown
	maps.Copy(w.services, from.services)
	for _, t := range []resources.Type{resources.Cluster, resources.VirtualHost} {
		w.adopt(p, t, namesOf(from.sets[t].members))
	}
	w.refresh(p)
}

func namesOf(entries []*entry) []string {
	names := make([]string, len(entries))
	for n, e := range entries {
		names[n] = e.name
	}
	return names
}
