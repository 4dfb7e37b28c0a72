package xds

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"golang.org/x/time/rate"

	"supercluster/internal/fault"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/proxyless"
	"supercluster/xds/pushtrace"
	"supercluster/xds/resources"
)

// session is the state machine of one stream: requests in, responses out, no I/O. Its lock is taken before that of
// the cache.
type session struct {
	// The audience changes when a rollout moves the session, under placeMu, mu and the lock of the cache: readers hold one of them.
	audience
	placeMu sync.RWMutex
	movedAt atomic.Int64 // in Unix nanoseconds

	cache        *cache
	client       *client
	limits       *Limits
	stats        *stats
	control      []byte // encoded field control_plane of every response
	rejectionLog *rejectionLog
	latest       *atomic.Pointer[registry.View] // that of the publisher
	node         string                         // the name of this server
	logLimiter   *rate.Limiter                  // nil before the first rejection
	pendingLog   []slog.Attr                    // log line of the last rejection, not yet written
	pendingPush  *pushtrace.Push                // the traced push that it rejects, if any
	delta        bool
	inside       bool // the route configuration contains the virtual hosts
	started      time.Time
	signal       chan struct{}

	send func() // sends what is due without blocking; nil in tests, which call next

	readAt time.Time // when the client last read the files of all its secrets

	touched uint64 // last publication that marked something here; written by the publisher under the lock of the cache

	mu            sync.Mutex
	closed        bool
	substitutes   map[*entry]partialHost // partial virtual hosts that are due, instead of the full ones
	omitted       map[*entry][]string    // clusters left out of the virtual hosts that the client has
	needed        []partialHost          // partial virtual hosts that have to be built before hosts can be sent
	building      bool                   // some are being built
	enforced      enforcement
	slots         slotStream
	filters       filterStream
	resumption    resumption
	loading       loading
	subscriptions [resources.Types]subscription
	unknownTypes  []unknownTypeReply
	judgements    []judgement
	deliveries    []delivery
	names         int // names subscribed, over all types
	inFlight      int // unacknowledged bytes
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
		cache: p.cache, stats: p.stats, rejectionLog: p.rejectionLog, latest: &p.latest, node: p.node, audience: *a, client: c, delta: delta, limits: limits, control: control,
		started: now, readAt: now, signal: make(chan struct{}, 1),
		inside: a.hosts != nil && !(delta && c.separateHosts),
	}
	if c.role != ir.RoleGRPC {
		s.enforced = newEnforcement()
	}
	s.slots = slotStream{session: s, sets: map[string]*slotSet{}}
	for t := range s.subscriptions {
		s.subscriptions[t].session, s.subscriptions[t].typ = s, resources.Type(t)
	}
	return s
}

// wake tells the handler's goroutine that there may be something to send.
func (s *session) wake() {
	select {
	case s.signal <- struct{}{}:
	default:
	}
}

// push sends what is due without blocking on the client.
func (s *session) push() {
	if s.send != nil {
		s.send()
	}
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
		due = due || sub.requested && !sub.pending && (sub.upserts() || !sub.gone.empty() || sub.busy())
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
		s.leaveWildcard(sub)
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

func (s *session) joinWildcard(sub *subscription) {
	sub.wildcard, sub.sendAll, sub.mustAnswer = true, true, true
	sub.dirtySeq = s.cache.seq
	s.follow(sub)
}

func (s *session) leaveWildcard(sub *subscription) {
	sub.wildcard, sub.legacy, sub.sendAll = false, false, false
	s.unfollow(sub)
	var have bits
	sub.eachNamed(func(e *entry) {
		if sub.has(e) {
			have.set(e.id)
		}
	})
	sub.have = have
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
	s.confirmRoutes()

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
	add, err := s.demand(t, add, req.GetInitialResourceVersions())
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
		s.followHosts()
	}
	if first && sub.wildcard && s.meansWildcard(t) {
		s.resume(sub, req.GetInitialResourceVersions(), now)
	}
	s.resumeNamed(sub, first, add, req.GetInitialResourceVersions(), now)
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
		s.joinWildcard(sub)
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
		s.force(sub, e)
	}
	return nil
}

// removeDelta unsubscribes from a name. If the client also has a wildcard, it must be told whether it still has the
// resource.
func (s *session) removeDelta(sub *subscription, name string) {
	if name == "*" {
		s.leaveWildcard(sub)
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
		s.followHosts()
	}
	return s.setNames(sub, req.names, first)
}

// setNames changes a subscription to exactly these names. New ones are answered even if the client had them before.
func (s *session) setNames(sub *subscription, names []string, first bool) error {
	wildcard := slices.Contains(names, "*")
	legacy := len(names) == 0 && s.meansWildcard(sub.typ) && (first || sub.legacy)
	if sub.wildcard && !wildcard && !legacy {
		s.leaveWildcard(sub)
	}
	if !sub.wildcard && (wildcard || legacy) {
		s.joinWildcard(sub)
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
			s.force(sub, e)
		}
	}
	sub.eachNamed(func(e *entry) {
		if !want.has(e.id) {
			s.unsubscribe(sub, e)
		}
	})
	return nil
}
