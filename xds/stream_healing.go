package xds

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// A client that returns to a recovering region may have newer configuration than the region. Listeners, routes and
// clusters depend on each other, so the client keeps all of them. Its stream carries only workload certificates and
// endpoints that are known to be current, and ends with the recovery.

// hold is the state of a session whose client keeps its configuration. The lock of the session guards it.
type hold struct {
	// startRevision separates the old data from later writes.
	startRevision uint64
	// current are the endpoints for which the region is at least as new as the client.
	current map[string]bool
}

// Recovering reports whether the region may have older data than its proxies, which should then use another region.
func (s *Server) Recovering() bool {
	phase, _ := s.gate().Phase()
	return phase.Recovering()
}

func (s *Server) gate() outdated.Gate { return outdated.GateOf(s.cfg.Store) }

// enroll introduces a client to the gate, before its session opens.
func (st *stream) enroll(c *client) error {
	ctx, gate := st.grpc.Context(), st.server.gate()
	st.unknown = gate.Enroll(ctx, "xds "+c.namespace.Tenant+" "+c.id)
	if !c.returning {
		return nil
	}
	return st.admitReturning()
}

// admitReturning rejects a client with earlier resources if the region has nothing for it.
func (st *stream) admitReturning() error {
	ctx, gate := st.grpc.Context(), st.server.gate()
	if st.unknown {
		gate.Suspect(ctx)
	}
	st.phase = outdated.Checked(ctx, gate)
	if st.phase == outdated.Empty {
		return outdated.Refusal()
	}
	return ctx.Err()
}

// noteReturning is called before a request that shows resources of an earlier stream. That need not be the first one,
// since a proxy may have no clusters.
func (st *stream) noteReturning(s *session) error {
	if st.returned.Swap(true) {
		return nil
	}
	ctx, gate := st.grpc.Context(), st.server.gate()
	if !s.client.returning {
		before, _ := gate.Phase()
		if before == outdated.Checking {
			st.endTurn()
		}
		if err := st.admitReturning(); err != nil {
			return err
		}
		if before != st.phase {
			st.server.catchUp(ctx)
		}
	}
	switch {
	case s.client.onlyRenews:
	case st.phase.Recovering():
		st.beginHold(s)
	case s.client.relayed && s.client.failsOver:
		return st.keepNewerEndpoints(s)
	case !st.delta:
	case s.client.guest == nil && gate.Unverified():
		if st.hasOtherPolicies(s) {
			return st.contradict(s)
		}
	case s.client.failsOver: // it may have the resources of another region
		if err := st.keepNewerEndpoints(s); err != nil {
			return err
		}
		s.keepsPolicies.Store(st.mayBeAhead(s.client) && st.hasOtherPolicies(s))
	}
	return nil
}

// contradict handles a client that has something which an unconfirmed region lacks.
func (st *stream) contradict(s *session) error {
	st.server.gate().Suspect(st.grpc.Context())
	if s.client.failsOver { // another region can send it changes
		st.dismiss(errNotCurrent)
		return errNotCurrent
	}
	st.beginHold(s)
	return nil
}

func (st *stream) beginHold(s *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hold == nil {
		s.hold = &hold{startRevision: st.server.gate().StartedAt().Data, current: map[string]bool{}}
		st.server.running.Go(func() { st.awaitRecovery(st.grpc.Context()) })
	}
}

// awaitRecovery ends a held stream when the region has recovered. The next stream delivers what was withheld.
func (st *stream) awaitRecovery(ctx context.Context) {
	outdated.Await(ctx, st.server.gate(), outdated.Phase.Doubtful)
	if ctx.Err() == nil {
		st.end(fault.New(fault.Unavailable, "the region has recovered").WithHint("open the stream again"))
	}
}

// noteVersions is called with the versions that a delta client lists, before its request is handled.
func (st *stream) noteVersions(s *session, typeURL string, versions map[string]string) error {
	t, known := resources.TypeOf(typeURL)
	if !known || len(versions) == 0 {
		return nil
	}
	if err := st.noteReturning(s); err != nil {
		return err
	}
	if t == resources.Endpoint {
		s.compareEndpoints(versions)
	}
	return nil
}

// compareEndpoints notes the endpoints on which a held client and the region agree.
func (s *session) compareEndpoints(versions map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hold == nil || s.subscriptions[resources.Endpoint].requested {
		return
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for name, text := range versions {
		if s.servesEndpoints(name, text) {
			s.hold.current[name] = true
		}
	}
}

// nextHeld is next for a session with a hold.
func (s *session) nextHeld(now time.Time) (*response, time.Time) {
	for t := range s.subscriptions {
		switch sub := &s.subscriptions[t]; {
		case sub.pending || !sub.requested:
		case sub.typ == resources.Cluster && s.delta && sub.nonce == 0:
			sub.mustAnswer = true // the clusters remain due; the empty response only shows that the server is alive
			return s.sent(sub, content{}, now), time.Time{}
		case (sub.typ == resources.Endpoint || sub.typ == resources.Secret) && sub.upserts():
			entries := slices.DeleteFunc(s.changedEntries(sub), func(e *entry) bool { return !s.passesHold(sub.typ, e) })
			entries = sub.withoutKeptCertificate(entries)
			sub.dirty.clear()
			sub.forced.clear()
			sub.sendAll, sub.mustAnswer = false, false
			if len(entries) > 0 {
				return s.sent(sub, content{entries: entries}, now), time.Time{}
			}
		}
	}
	return nil, time.Time{}
}

// passesHold reports whether a held client may receive a secret or endpoints.
func (s *session) passesHold(t resources.Type, e *entry) bool {
	if s.client.onlyRenews {
		return t == resources.Secret && e.name == resources.WorkloadSecret
	}
	if t == resources.Secret {
		return resources.IsMeshSecret(e.name) // the certificate would expire
	}
	if !s.hold.current[e.name] && s.registeredAgain(e.name) {
		s.hold.current[e.name] = true
	}
	return s.hold.current[e.name]
}

// registeredAgain reports whether the service of a cluster has a passing instance that has changed since the start, and
// no other local instance that might be gone without a check noticing.
func (s *session) registeredAgain(cluster string) (fresh bool) {
	service, ok := s.serviceOf(cluster)
	if !ok {
		return false
	}
	for _, in := range service.Local() {
		if in.SourceRevision > s.hold.startRevision {
			fresh = fresh || in.Health == pb.Health_HEALTH_PASSING
		} else if len(in.Checks) == 0 {
			return false
		}
	}
	return fresh
}

func (s *session) serviceOf(cluster string) (*registry.ServiceView, bool) {
	cluster, _, _ = strings.Cut(cluster, "@")
	tenant, rest := naming.CutTenant(cluster)
	name, namespace, _, _ := naming.ParseName(rest)
	return s.latest.Load().Service(registry.ServiceOf(cmp.Or(tenant, s.client.namespace.Tenant), namespace, name))
}

// healingWarnings reports that a proxy keeps its configuration.
func healingWarnings(s *session) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keepsPolicies.Load() {
		return []string{"the proxy keeps its routes, because it may have changes that have not reached this region: " +
			"`supercluster region adopt` replaces them with those of this region"}
	}
	if s.hold == nil {
		return nil
	}
	return []string{"the proxy keeps its configuration while the region recovers: see `supercluster federation status`"}
}
