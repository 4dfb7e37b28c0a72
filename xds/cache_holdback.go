package xds

import (
	"maps"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// A new version of a resource that clients reject and none acknowledged is held back: whoever connects or asks later gets the last version
// that a client acknowledged. Each entry has that one beside the newest. The next version is tried anew, and one that any client takes
// after all goes to everybody. It is tried again after Limits.TryAgain too, since the fault may have been that of a client's machine.

// refusedVersion is that a client rejected a version.
type refusedVersion struct {
	*rejection
	version *encoded
	client  string
}

// heldBack describes a resource whose newest version is held back.
type heldBack struct {
	*refusedVersion
	tenant *tenantResources
	typ    resources.Type
	entry  *entry
	// from is the record that the version probably comes from: of all that shape it the one that was written last.
	from registry.Ref
}

// judgement is an entry whose newest version may have to be held back, or to be given out.
type judgement struct {
	sub   *subscription
	entry *entry
	from  registry.Ref
	// security is set if the client accepted a host without its protected routes.
	security bool
}

// isRefused reports whether a client rejected the newest version.
func (e *entry) isRefused() bool {
	r := e.refused.Load()
	return r != nil && r.version == e.res
}

// took notes that a client acknowledged a version. The caller holds the read lock of the cache.
func (a *acceptance) took(sub *subscription, e sentEntry) {
	if f := a.enforced.fallbackOf(sub.typ, e.entry); f != nil {
		if sub.typ == resources.VirtualHost && f.step == resources.CloseChanged {
			a.judgements = append(a.judgements, judgement{sub: sub, entry: e.entry, security: true})
		}
		return
	}
	if _, partial := a.omitted[e.entry]; partial {
		return
	}
	for before := e.good.Load(); before != e.version && before != e.res && e.exists; before = e.good.Load() {
		if e.good.CompareAndSwap(before, e.version) {
			a.consider(sub, e.entry)
			return
		}
	}
}

// refuse notes that the client rejected a version.
func (a *acceptance) refuse(sub *subscription, e sentEntry, why *rejection) {
	if e.version != e.res || a.enforced.fallbackOf(sub.typ, e.entry) != nil {
		return
	}
	if sub.typ == resources.Secret && resources.IsMeshSecret(e.name) {
		return // each client has its own content
	}
	e.refused.Store(&refusedVersion{why, e.version, sub.owner.client.id})
	e.goPlain()
	if b := e.blame.Load(); b == nil || b.version != e.res.version {
		a.judgements = append(a.judgements, judgement{sub: sub, entry: e.entry})
	} else {
		a.consider(sub, e.entry)
	}
}

// goPlain lets a listener without logs and traces stand for the last good version, unless that one differs in these alone: a log that
// cannot be written keeps no proxy from its port, nor from other changes.
func (e sentEntry) goPlain() {
	plain, good := e.version.plain, e.good.Load()
	if plain == nil || good == e.version || good != nil && (good.version == plain.version || good.plain != nil && good.plain.version == plain.version) {
		return
	}
	e.good.CompareAndSwap(good, plain)
}

func (a *acceptance) consider(sub *subscription, e *entry) {
	if sub.owner.holds(sub.typ, e) != (e.held != nil) {
		a.judgements = append(a.judgements, judgement{sub: sub, entry: e})
	}
}

// holds reports whether the newest version of an entry has to be held back. An earlier version must have the same protection. That of a
// virtual host must not have a domain that is another's by now, nor lead to a cluster that is gone.
func (a *audience) holds(t resources.Type, e *entry) bool {
	good := e.good.Load()
	if good == nil || good == e.res || !e.exists || !e.isRefused() {
		return false
	}
	if security := e.res.marks.Security; security != 0 && security != good.marks.Security {
		return false
	}
	if t != resources.VirtualHost {
		return true
	}
	if good.host.host.InheritsFrom() != e.res.host.host.InheritsFrom() { // the marks do not cover the routes that it refers to
		return false
	}
	return slices.Equal(good.host.host.Domains, e.res.host.host.Domains) && !slices.ContainsFunc(good.host.clusters, func(name string) bool {
		c := a.tenant.tables[resources.Cluster].entries[name]
		return c == nil || !c.exists || !a.wildcards[resources.Cluster].has(c)
	})
}

// judge holds back what has to be since the last answer of the client, or gives it out. It is called without locks.
func (s *session) judge() {
	s.placeMu.RLock()
	defer s.placeMu.RUnlock()
	s.mu.Lock()
	all := s.acceptance.judgements
	s.acceptance.judgements = nil
	s.mu.Unlock()
	if len(all) == 0 {
		return
	}
	for n := range all {
		all[n].from = s.origin(all[n])
	}
	var held []string
	s.mu.Lock()
	s.cache.mu.Lock()
	s.cache.seq++
	p := publication{cache: s.cache, tenant: s.tenant}
	for _, j := range all {
		switch holds := s.holds(j.sub.typ, j.entry); {
		case holds && j.entry.held == nil:
			h := &heldBack{j.entry.refused.Load(), s.tenant, j.sub.typ, j.entry, j.from}
			p.hold(h)
			held = append(held, printable(h.entry.name, s.limits.NameBytes)+" from "+recordText(h.from))
			if j.sub.lacked(j.entry) || s.acceptance.enforced.marks(resourceKey{j.sub.typ, j.entry.name}).Security != j.entry.held.marks.Security || j.entry.held == j.entry.res.plain {
				j.sub.force(j.entry)
			}
		case !holds && j.entry.held != nil:
			p.giveOut(j.entry, j.sub)
		}
	}
	s.reporter.noteHeld(held)
	s.cache.mu.Unlock()
	s.mu.Unlock()
	sendDue(p.touched)
}

// lacked reports whether the client that rejects a version had none before. Where that is not known, it has one if it ever took any resource
// of the type.
func (sub *subscription) lacked(e *entry) bool {
	if sub.tracked() {
		return !sub.has(e)
	}
	return sub.ackedAt.IsZero()
}

func (p *publication) hold(h *heldBack) {
	h.entry.held = h.entry.good.Load()
	p.cache.held[h.entry] = h
	for _, w := range h.entry.wildcards {
		w.inside.Store(nil)
	}
}

// forgetHeld ends that an entry is held back, without sending anything.
func (p *publication) forgetHeld(e *entry) {
	if e.held != nil {
		e.held = nil
		delete(p.cache.held, e)
	}
}

// forgetHeldOf forgets what is held back in tables that no client uses any more.
func (c *cache) forgetHeldOf(tr *tenantResources) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.held, func(_ *entry, h *heldBack) bool { return h.tenant == tr })
}

// giveOut sends the newest version to all who do not reject it. by has it already.
func (p *publication) giveOut(e *entry, by *subscription) {
	p.forgetHeld(e)
	mark := func(sub *subscription) {
		if sub != by && !sub.rejects(e) {
			p.mark(sub, e)
		}
	}
	e.eachSubscriber(mark)
	for _, w := range e.wildcards {
		w.inside.Store(nil)
		for sub := range w.subscribers {
			mark(sub)
		}
	}
}

// tryHeld sends again what has been held back for long.
func (c *cache) tryHeld(now time.Time, after time.Duration) {
	c.mu.Lock()
	c.seq++
	var touched []*subscriber
	for e, h := range c.held {
		if now.Sub(h.at) >= after {
			p := publication{cache: c, tenant: h.tenant}
			e.refused.Store(nil)
			p.giveOut(e, nil)
			touched = append(touched, p.touched...)
		}
	}
	c.mu.Unlock()
	sendDue(touched)
}

// lostCluster gives out the virtual hosts whose earlier version leads to a cluster that clients lose.
func (p *publication) lostCluster(name string) {
	for e, h := range p.cache.held {
		if h.tenant == p.tenant && h.typ == resources.VirtualHost && slices.Contains(e.held.host.clusters, name) {
			p.giveOut(e, nil)
		}
	}
}

// recordText names a record for people; empty if it is not known.
func recordText(r registry.Ref) string {
	if r.Name == "" {
		return ""
	}
	return r.Kind.Name() + " " + r.Name
}

// rejectionOn describes it as the API of a node does.
func (h *heldBack) rejectionOn(node string) *pb.TrafficRejection {
	return &pb.TrafficRejection{
		Proxy: h.client, Node: node, Type: h.typ.String(), Resource: h.entry.name, Reason: h.text, Time: timestamppb.New(h.at),
		HeldBack: true, Record: recordText(h.from),
	}
}

// eachHeld visits what is held back of the resources that the client wants.
func (sub *subscription) eachHeld(visit func(h *heldBack)) {
	for e, h := range sub.owner.cache.held {
		if h.tenant == sub.owner.tenant && h.typ == sub.typ && sub.wants(e) {
			visit(h)
		}
	}
}

// maxObserved bounds what the metric names.
const maxObserved = 100

// observeHeld reports what is held back, each with the value 1.
func (c *cache) observeHeld(o metric.Int64Observer) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	left := maxObserved
	for _, h := range c.held {
		if left--; left < 0 {
			return
		}
		o.Observe(1, metric.WithAttributes(
			attribute.String("type", h.typ.String()), attribute.String("resource", h.entry.name), attribute.String("record", recordText(h.from)),
			attribute.String("tenant", h.from.Tenant), attribute.String("namespace", h.from.Namespace)))
	}
}
