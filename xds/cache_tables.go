package xds

import (
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"supercluster/xds/pushtrace"
	"supercluster/xds/resources"
)

// cache is the resource cache: what is published, and which streams subscribe to it. mu guards everything below it.
// The publisher and subscriptions write under Lock. Streams compose responses under RLock, so that they read a
// consistent state, and change only their own subscriptions.
type cache struct {
	mu sync.RWMutex
	// seq counts publications. A subscription records it with its marks, so that it is known which changes an
	// acknowledgement covers.
	seq     uint64
	partial *partialHosts
	held    map[*entry]*heldBack // what is held back
	// lacking is set once a resource has needed something that even the newest Envoy lacks, such as a file that is not allowed.
	lacking atomic.Bool
}

func newCache() *cache { return &cache{partial: newPartialHosts(), held: map[*entry]*heldBack{}} }

// tenantResources are the resources of one tenant for one kind of client.
type tenantResources struct {
	tables [resources.Types]table
	// secretUsers are the listeners and clusters that name a secret.
	secretUsers map[string][]secretUser
	// retains keeps the resources that a client names after their service is gone. Some gRPC clients never recover a
	// target whose listener was removed, and the last instance of a service may be gone for only a second. Without
	// endpoints a call fails just as fast.
	retains bool
	kind    clientKind
}

func newTenantResources(kind clientKind) *tenantResources {
	tr := &tenantResources{retains: kind.grpc(), kind: kind, secretUsers: map[string][]secretUser{}}
	for t := range tr.tables {
		tr.tables[t] = table{entries: map[string]*entry{}}
	}
	return tr
}

// table is the resources of one type.
type table struct {
	entries map[string]*entry
	byID    numbered[entry]
	// subscribers are the subscriptions that name at least one entry.
	subscribers numbered[subscription]
	// hash is a hash of all resources. It is equal on all servers with the same resources.
	hash uint64
}

// entryFor returns the entry of a name and creates it if needed. An unknown endpoint assignment is explicitly empty.
func (tr *tenantResources) entryFor(t resources.Type, name string) (*entry, error) {
	table := &tr.tables[t]
	if e := table.entries[name]; e != nil {
		return e, nil
	}
	e := &entry{name: name}
	if t == resources.Endpoint {
		none, err := tr.kind.noEndpoints(name)
		if err != nil {
			return nil, err
		}
		e.res = encodedOf(none)
	}
	table.insert(e)
	return e, nil
}

func (t *table) insert(e *entry) {
	e.id, e.table = t.byID.add(e), t
	t.entries[e.name] = e
}

func (t *table) remove(e *entry) {
	delete(t.entries, e.name)
	t.byID.remove(e.id)
	e.id, e.table = 0, nil
}

// forget removes an entry that has neither a resource nor a subscriber.
func (tr *tenantResources) forget(t resources.Type, e *entry) {
	if !e.exists && e.subs.len() == 0 && e.id != 0 {
		tr.tables[t].remove(e)
	}
}

// wildcardSet is the resources of one type that a wildcard subscription covers, for one audience.
type wildcardSet struct {
	members     []*entry // sorted by name
	subscribers map[*subscription]struct{}
	working     *workingSet // the one that it is part of, if any
	// inside is the route configuration that contains the members, which are virtual hosts; nil if none was needed since
	// they last changed. Several streams may build it at the same time.
	inside atomic.Pointer[encoded]
	// closed caches the result of invalid in the same way.
	closed atomic.Pointer[[]*entry]
	// consumers caches the result of consumerNamespaces.
	consumers atomic.Pointer[namespaceSet]
}

// changed drops what was derived from the members.
func (s *wildcardSet) changed() {
	s.inside.Store(nil)
	s.closed.Store(nil)
	s.consumers.Store(nil)
}

func newWildcardSet() *wildcardSet { return &wildcardSet{subscribers: map[*subscription]struct{}{}} }

func (s *wildcardSet) find(name string) (int, bool) {
	return slices.BinarySearchFunc(s.members, name, func(e *entry, name string) int {
		return strings.Compare(e.name, name)
	})
}

// fewSets is the number of an entry's sets that are cheaper to compare than the names of a search.
const fewSets = 64

func (s *wildcardSet) has(e *entry) bool {
	if found := slices.Contains(e.wildcards[:min(len(e.wildcards), fewSets)], s); found || len(e.wildcards) <= fewSets {
		return found
	}
	at, ok := s.find(e.name)
	return ok && s.members[at] == e
}

// publication applies a batch and collects the streams that it affects.
type publication struct {
	cache   *cache
	tenant  *tenantResources
	touched []*subscriber
	push    *pushtrace.Push // nil if the changes are not traced
}

// publish applies a batch, marks the changes in the subscriptions that want them, and sends them. It returns the
// number of changed resources.
func (c *cache) publish(tr *tenantResources, b batch) int {
	if b.empty() {
		return 0
	}
	p := publication{cache: c, tenant: tr, push: b.push}
	c.mu.Lock()
	c.seq++
	changed := 0
	for _, do := range b.before {
		do(&p)
	}
	for _, s := range b.shared {
		if p.share(s) {
			changed++
		}
	}
	for _, put := range b.puts {
		if p.put(put) {
			changed++
		}
	}
	for _, d := range b.drops {
		if p.drop(d) {
			changed++
		}
	}
	for _, m := range b.members {
		p.setMember(m)
	}
	for _, do := range b.after {
		do(&p)
	}
	c.mu.Unlock()
	sendDue(p.touched)
	return changed
}

// minParallelSends is the number of streams from which sending uses several goroutines.
const minParallelSends = 64

// sendDue makes every stream send what is due. The publisher does this itself, on all cores, since waking a
// goroutine per stream would cost as much as composing the response. It never blocks on a client.
func sendDue(streams []*subscriber) {
	parallel(len(streams), minParallelSends, func(n int) { streams[n].push() })
}

// parallel calls do for 0 to n-1, on all cores if n is at least threshold.
func parallel(n, threshold int, do func(n int)) {
	if n < threshold {
		for i := range n {
			do(i)
		}
		return
	}
	var next atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				do(int(i))
			}
		})
	}
	workers.Wait()
}

func (p *publication) put(put put) bool {
	table := &p.tenant.tables[put.typ]
	e := table.entries[put.res.Name]
	if e == nil {
		e = &entry{name: put.res.Name}
		table.insert(e)
	}
	if len(put.res.Secrets)+len(e.secrets) > 0 {
		p.nameSecrets(put.typ, e, put.res.Secrets)
	}
	switch {
	case e.exists && e.res.version == put.res.Version:
		// A policy that the dialect leaves out changes these two, but not the bytes.
		e.res.host, e.res.missing = put.host, put.res.Missing
		return false
	case e.exists:
		table.hash -= entryHash(e)
	}
	p.forgetHeld(e)
	if e.res = put.as; e.res == nil {
		e.res = encodedOf(put.res)
	}
	if e.earlier = nil; put.typ == resources.VirtualHost && e.res.marks.Security != 0 {
		e.earlier = e.good.Load()
	}
	e.exists, e.retained, e.res.host = true, false, put.host
	table.hash += entryHash(e)
	p.markAll(e)
	return true
}

// markAll marks a changed entry for all who subscribe to it.
func (p *publication) markAll(e *entry) {
	e.eachSubscriber(func(sub *subscription) { p.mark(sub, e) })
	for _, s := range e.wildcards {
		s.changed()
		for sub := range s.subscribers {
			p.mark(sub, e)
		}
	}
}

func (p *publication) setMember(m membership) {
	e := p.tenant.tables[m.typ].entries[m.name]
	at, was := m.set.find(m.name)
	if was && (!m.in || m.set.members[at] != e) {
		old := m.set.members[at]
		m.set.members = slices.Delete(m.set.members, at, at+1)
		p.removeMember(m.typ, m.set, old)
		was = false
	}
	if m.in && !was && e != nil && e.exists {
		m.set.members = slices.Insert(m.set.members, at, e)
		p.addMember(m.set, e)
	}
}

func (p *publication) addMember(s *wildcardSet, e *entry) {
	e.wildcards = append(e.wildcards, s)
	s.changed()
	for sub := range s.subscribers {
		p.mark(sub, e)
	}
}

// removeMember removes an entry from a set. Endpoints are not removed from clients, which drop them with their
// cluster.
func (p *publication) removeMember(t resources.Type, s *wildcardSet, e *entry) {
	if at := slices.Index(e.wildcards, s); at >= 0 {
		e.wildcards = slices.Delete(e.wildcards, at, at+1)
	}
	s.changed()
	if t == resources.Endpoint {
		return
	}
	if t == resources.Cluster {
		p.lostCluster(e.name)
	}
	for sub := range s.subscribers {
		if sub.owner.own[t] == nil || !sub.owner.covers(t, e) { // a sidecar may have it in its other set
			p.markRemoved(sub, e)
		}
	}
}

func (p *publication) drop(d drop) bool {
	table := &p.tenant.tables[d.typ]
	e := table.entries[d.name]
	if e == nil || !e.exists {
		return false
	}
	table.hash -= entryHash(e)
	e.exists = false
	p.forgetHeld(e)
	e.good.Store(nil) // it is not to come back
	p.nameSecrets(d.typ, e, nil)
	e.retained = p.tenant.retains && d.typ != resources.Endpoint
	switch {
	case d.typ == resources.Endpoint:
		p.empty(e)
	case !e.retained:
		e.eachSubscriber(func(sub *subscription) { p.markRemoved(sub, e) })
	}
	for _, s := range slices.Clone(e.wildcards) {
		if at, ok := s.find(e.name); ok && s.members[at] == e {
			s.members = slices.Delete(s.members, at, at+1)
		}
		p.removeMember(d.typ, s, e)
	}
	p.tenant.forget(d.typ, e)
	return true
}

// empty replaces deleted endpoints by an explicit empty assignment.
func (p *publication) empty(e *entry) {
	none, err := p.tenant.kind.noEndpoints(e.name)
	if err != nil {
		return
	}
	e.res = encodedOf(none)
	p.markAll(e)
}

func (p *publication) mark(sub *subscription, e *entry) {
	sub.dirty.add(e)
	sub.dirtySeq = p.cache.seq
	p.trace(sub)
	p.touch(sub.owner)
}

func (p *publication) markRemoved(sub *subscription, e *entry) {
	sub.gone.add(e)
	sub.goneSeq = p.cache.seq
	sub.forgetAcked(e)
	if tracesRemoval(sub.typ) {
		p.trace(sub)
	}
	p.touch(sub.owner)
}

func (p *publication) touch(s *subscriber) {
	if s.touched != p.cache.seq {
		s.touched = p.cache.seq
		p.touched = append(p.touched, s)
	}
}

// entryHash returns an entry's part of the hash of its table.
func entryHash(e *entry) uint64 {
	h := uint64(14695981039346656037) // FNV-1a over the name, then mixed with the version
	for i := range len(e.name) {
		h = (h ^ uint64(e.name[i])) * 1099511628211
	}
	h ^= e.res.version
	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	return h
}
