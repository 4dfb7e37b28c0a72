package xds

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/proxyless"
	"supercluster/xds/resources"
)

// session is the state machine of one stream: requests in, responses out, no I/O. Its lock is taken before that of
// the cache.
type session struct {
	subscriber
	placeMu sync.RWMutex
	movedAt atomic.Int64 // in Unix nanoseconds

	control  []byte                         // encoded field control_plane of every response
	latest   *atomic.Pointer[registry.View] // that of the publisher
	node     string                         // the name of this server
	signal   chan struct{}
	reporter rejectionReporter
	// addsRevision is set if the version of each response ends with the data revision.
	addsRevision bool
	// keepsPolicies is set while a proxy receives no listeners and routes, because its own may be newer.
	keepsPolicies atomic.Bool
	provisional   atomic.Bool // replaces keepsPolicies for the client of a relay

	readAt time.Time // when the client last read the files of all its secrets

	mu           sync.Mutex
	closed       bool
	acceptance   acceptance
	hostForms    hostForms
	slots        slotStream
	filters      filterStream
	resumption   resumption
	hold         *hold // nil unless the client keeps its configuration
	loading      loading
	outboundGate outboundGate
	unknownTypes []unknownTypeReply
	names        int // names subscribed, over all types
	inFlight     int // unacknowledged bytes
}

// unknownTypeReply is the pending answer to a request for a type that this server does not have.
type unknownTypeReply struct {
	url   string
	names []string
}

// maxUnknownTypes bounds the pending answers for unknown types.
const maxUnknownTypes = 16

func newSession(p *publisher, a *audience, c *client, delta bool, limits *Limits, control []byte, now time.Time) *session {
	s := &session{
		subscriber: subscriber{
			audience: *a, cache: p.cache, client: c, limits: limits, stats: p.stats, started: now, delta: delta,
			inside: a.hosts != nil && (!delta || !c.separateHosts),
		},
		reporter: rejectionReporter{shared: p.rejectionLog}, latest: &p.latest, node: p.node, control: control, readAt: now, signal: make(chan struct{}, 1),
	}
	if c.role != ir.RoleGRPC {
		s.acceptance.enforced = newEnforcement()
	}
	s.slots = slotStream{owner: &s.subscriber, sets: map[string]*slotSet{}}
	s.bindSubscriptions()
	return s
}

// wake tells the handler's goroutine that there may be something to send.
func (s *session) wake() {
	lifecycle.Wake(s.signal)
}

// anyDue reports whether there may be something to send. After most acknowledgements there is nothing.
func (s *session) anyDue() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	due := len(s.unknownTypes) > 0 || s.loading.due()
	for t := range s.subscriptions {
		sub := &s.subscriptions[t]
		due = due || sub.requested && !sub.pending && (sub.upserts() || !sub.gone.empty() || s.busy(sub.typ))
	}
	return due
}

// close removes the session's subscriptions from the cache.
func (s *session) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	s.closed = true
	s.abandonDeliveries()
	for t := range s.subscriptions {
		sub := &s.subscriptions[t]
		sub.leaveWildcard()
		sub.eachNamed(func(e *entry) {
			sub.unsubscribe(e)
			s.tenant.forget(sub.typ, e)
		})
	}
}

// meansWildcard reports whether a first request without names subscribes to everything. It does for clusters, listeners
// and virtual hosts of an Envoy, but not for gRPC clients.
func (s *session) meansWildcard(t resources.Type) bool {
	return (t == resources.Cluster || t == resources.Listener || t == resources.VirtualHost) && s.client.role != ir.RoleGRPC
}

// checkNames refuses names that no resource can have.
func (s *session) checkNames(names []string) error {
	for _, name := range names {
		if name == "" || len(name) > s.limits.NameBytes {
			return fault.Field("resource_names", "a name has %d bytes; it must have 1 to %d", len(name), s.limits.NameBytes)
		}
	}
	return nil
}

// subscribe adds a name to a subscription and reports whether it is new.
func (s *session) subscribe(sub *subscription, name string) (*entry, bool, error) {
	if proxyless.IsServerName(name) {
		if err := s.subscribeServer(sub, name); err != nil {
			return nil, false, err
		}
	}
	e, err := s.tenant.entryFor(sub.typ, name)
	if err != nil {
		return nil, false, fault.Field("resource_names", "%q is not a valid %s name", name, sub.typ)
	}
	added := sub.subscribe(e)
	if added {
		s.names++
	}
	// Names that were unsubscribed before they were answered count too. The set may hold each of them twice.
	if s.names > s.limits.Names || len(sub.forced.list) > max(minCompact, 2*s.limits.Names) {
		return nil, false, fault.New(fault.TooLarge, "the stream subscribes to more than %d names", s.limits.Names)
	}
	return e, added, nil
}

func (s *session) unsubscribe(sub *subscription, e *entry) bool {
	if !sub.unsubscribe(e) {
		return false
	}
	s.names--
	if !sub.wants(e) {
		sub.forgetAcked(e)
	}
	s.tenant.forget(sub.typ, e)
	return true
}

// handleDelta processes a request of the delta protocol.
func (s *session) handleDelta(req *discoveryv3.DeltaDiscoveryRequest, now time.Time) error {
	if s.client.sidecarNames {
		return fault.Field(claimField(resources.MetadataNames), "requires the state-of-the-world protocol")
	}
	s.refreshPrincipal()
	defer s.judge()
	s.mu.Lock()
	defer s.mu.Unlock()
	t, ok := resources.TypeOf(req.GetTypeUrl())
	if !ok {
		return s.handleUnknownType(req)
	}
	sub := &s.subscriptions[t]
	first := !sub.requested
	sub.requested = true
	s.handleAnswer(sub, req.GetResponseNonce(), req.GetErrorDetail() != nil, req.GetErrorDetail().GetMessage(), now)
	s.resumption.confirmRoutes(&s.subscriber, &s.acceptance)

	add, remove := deltaNames(req)
	if !first && len(add)+len(remove) == 0 {
		return nil
	}
	if err := s.checkNames(add); err != nil {
		return err
	}
	if t == resources.Filter {
		return s.filters.subscribe(add, remove, s.limits.Names)
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	add, err := s.loading.demand(sub, add, req.GetInitialResourceVersions())
	if t == resources.Secret {
		add, err = s.slots.subscribe(add, req.GetInitialResourceVersions())
		remove = slices.DeleteFunc(remove, s.slots.unsubscribe)
	}
	if err := cmp.Or(err, s.addDelta(sub, add, first)); err != nil {
		return err
	}
	for _, name := range remove {
		s.removeDelta(sub, name)
	}
	if t == resources.Route {
		s.subscriptions[resources.VirtualHost].followInside()
	}
	if first && sub.wildcard && s.meansWildcard(t) {
		s.resumption.resume(sub, &s.acceptance, &s.filters, req.GetInitialResourceVersions(), now)
	}
	if first && s.resumption.loaderWarms(sub, req.GetInitialResourceVersions()) {
		s.loading.warming = true
	}
	s.resumption.resumeNamed(sub, &s.acceptance, first, add, req.GetInitialResourceVersions(), now)
	return nil
}

// deltaNames returns the names in a request, including those of resource locators. Their parameters are ignored,
// since no resource here has any.
func deltaNames(req *discoveryv3.DeltaDiscoveryRequest) (add, remove []string) {
	add, remove = req.GetResourceNamesSubscribe(), req.GetResourceNamesUnsubscribe()
	for _, l := range req.GetResourceLocatorsSubscribe() {
		add = append(add, l.GetName())
	}
	for _, l := range req.GetResourceLocatorsUnsubscribe() {
		remove = append(remove, l.GetName())
	}
	return add, remove
}

// addDelta subscribes to names. Each of them is answered, whether it exists or not and whether it is new or not. They
// add to a wildcard, also to an implicit one: an Envoy with on-demand clusters names those and still wants all
// others. Only unsubscribing from `*` ends a wildcard.
func (s *session) addDelta(sub *subscription, names []string, first bool) error {
	if slices.Contains(names, "*") || first && len(names) == 0 && s.meansWildcard(sub.typ) {
		sub.joinWildcard()
	}
	sub.forced.expect(min(len(names), s.limits.Names))
	for _, name := range names {
		if name == "*" {
			continue
		}
		e, _, err := s.subscribe(sub, name)
		if err != nil {
			return err
		}
		sub.force(e)
	}
	return nil
}

// removeDelta unsubscribes from a name. If the client also has a wildcard, it must be told whether it still has the
// resource.
func (s *session) removeDelta(sub *subscription, name string) {
	if name == "*" {
		sub.leaveWildcard()
		return
	}
	e := s.tenant.tables[sub.typ].entries[name]
	if e == nil {
		e = &entry{name: name}
	}
	if s.unsubscribe(sub, e) && sub.wildcard {
		sub.forced.add(e)
	}
}

// handleUnknownType answers a request for a type that this server does not have: no resource exists.
func (s *session) handleUnknownType(req *discoveryv3.DeltaDiscoveryRequest) error {
	names, _ := deltaNames(req)
	if req.GetResponseNonce() != "" && len(names) == 0 {
		return nil
	}
	if len(s.unknownTypes) >= maxUnknownTypes {
		return fault.New(fault.Busy, "too many requests for unsupported resource types")
	}
	s.unknownTypes = append(s.unknownTypes, unknownTypeReply{url: req.GetTypeUrl(), names: names})
	return nil
}

// handleSotW processes a request of the state-of-the-world protocol.
func (s *session) handleSotW(req *sotwRequest, now time.Time) error {
	s.refreshPrincipal()
	if s.client.sidecarNames && req.typeURL == resources.Listener.URL() && req.names != nil {
		if err := s.addTargets(req); err != nil {
			return err
		}
		defer s.releaseTargets()
	}
	defer s.judge()
	s.mu.Lock()
	defer s.mu.Unlock()
	t, ok := resources.TypeOf(req.typeURL)
	if !ok || t == resources.VirtualHost || t == resources.Filter {
		return nil // in this protocol a missing resource is not answered: the client waits for it
	}
	sub := &s.subscriptions[t]
	if req.nonce != "" && sub.nonce > 0 && !sub.current(req.nonce) {
		return nil // it answers an older response; a newer request follows
	}
	s.handleAnswer(sub, req.nonce, req.nack != nil, req.nack.GetMessage(), now)
	first := !sub.requested
	if !first && sub.digest == req.digest {
		return nil
	}
	sub.requested = true
	sub.resumed = first && req.resumes
	sub.digest = req.digest
	if err := s.checkNames(req.names); err != nil {
		return err
	}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	if t == resources.Route {
		s.subscriptions[resources.VirtualHost].followInside()
	}
	return s.setNames(sub, req.names, first)
}

// setNames changes a subscription to exactly these names. New ones are answered even if the client had them before.
func (s *session) setNames(sub *subscription, names []string, first bool) error {
	wildcard := slices.Contains(names, "*")
	legacy := len(names) == 0 && s.meansWildcard(sub.typ) && (first || sub.legacy)
	if sub.wildcard && !wildcard && !legacy {
		sub.leaveWildcard()
	}
	if !sub.wildcard && (wildcard || legacy) {
		sub.joinWildcard()
	}
	sub.legacy = legacy

	sub.forced.expect(min(len(names), s.limits.Names) - sub.named.len())
	var want idSet
	for _, name := range names {
		if name == "*" {
			continue
		}
		e, added, err := s.subscribe(sub, name)
		if err != nil {
			return err
		}
		want.add(e.id)
		if sub.resumed {
			s.tenant.retain(sub.typ, e)
		}
		if added {
			sub.force(e)
		}
	}
	sub.eachNamed(func(e *entry) {
		if !want.has(e.id) {
			s.unsubscribe(sub, e)
		}
	})
	return nil
}

// handleAnswer processes the acknowledgement or rejection in a request. One with an old nonce is ignored.
func (s *session) handleAnswer(sub *subscription, nonce string, rejected bool, text string, now time.Time) {
	if !sub.pending || !sub.current(nonce) {
		return
	}
	s.inFlight -= sub.pendingBytes
	if sub.typ == resources.Secret {
		text = withoutKey(text)
	}
	s.cache.mu.RLock() // the publisher changes have and rejected too
	defer s.cache.mu.RUnlock()
	switch {
	case sub.typ == resources.Secret && s.slots.pending != nil:
		s.slots.answer(sub, &s.acceptance, &s.reporter, rejected, text, now)
	case sub.typ == resources.Filter:
		s.filters.answer(sub, &s.acceptance, &s.reporter, rejected, text, now)
	case rejected:
		if bad := s.acceptance.reject(sub, text, now); len(bad) > 0 {
			s.reporter.prepare(sub, bad)
		}
	default:
		s.stats.acknowledged(now.Sub(sub.sentAt))
		s.acceptMeshSecrets(sub)
		s.acceptance.resendCompleted(&s.subscriber, s.acceptance.accept(sub, now))
	}
	s.traceAnswer(sub, rejected, text)
	if sub.typ == resources.Secret || sub.typ == resources.Listener && len(sub.rejected) > 0 {
		s.wake() // the handler has the timer of reread and rebind
	}
}
