package xds

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/global/outdated"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

// A client that returns to a recovering region may have newer configuration than the region. Listeners, routes and
// clusters depend on each other, so the client keeps all of them. Its stream carries only workload certificates and
// endpoints that are known to be current, and ends with the recovery.

// compareWithin is how long a client of an unconfirmed region gets to list its resources.
const compareWithin = time.Second

// hold is the state of a session whose client keeps its configuration. The lock of the session guards it.
type hold struct {
	// compareUntil is set while the session sends nothing, and looks for resources that the region does not have.
	compareUntil time.Time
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
	h := &hold{startRevision: gate.StartRevision(), current: map[string]bool{}}
	if st.phase == outdated.Unconfirmed && st.delta && s.client.guest == nil { // a guest has the resources of another region
		h.compareUntil = time.Now().Add(compareWithin)
	} else if !st.phase.Recovering() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hold = h
	st.server.running.Go(func() { st.awaitRecovery(ctx, s) })
	return nil
}

// awaitRecovery ends a held stream when the region has recovered. The next stream delivers what was withheld.
func (st *stream) awaitRecovery(ctx context.Context, s *session) {
	outdated.Await(ctx, st.server.gate(), outdated.Phase.Doubtful)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hold != nil && ctx.Err() == nil {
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
	if s.compareVersions(t, versions) {
		st.server.gate().Suspect(st.grpc.Context())
		if s.client.failsOver { // another region can send it changes
			st.dismiss(errNotCurrent)
			return errNotCurrent
		}
	}
	return nil
}

// compareVersions notes the endpoints on which a held client and the region agree. It reports whether the versions are
// the first sign that an unconfirmed region has other routes or policies than the client.
func (s *session) compareVersions(t resources.Type, versions map[string]string) (contradicts bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.hold
	if h == nil || s.subscriptions[t].requested {
		return false
	}
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	if t == resources.Endpoint {
		for name, text := range versions {
			version, _ := resources.ParseMarks(text)
			if e := s.tenant.tables[t].entries[name]; e != nil && e.exists && e.served().in(s.client.zone).version == version {
				h.current[name] = true
			}
		}
	}
	if h.compareUntil.IsZero() || t != resources.Listener && t != resources.VirtualHost || !s.lacksVersion(t, versions) {
		return false
	}
	h.compareUntil = time.Time{}
	return true
}

// lacksVersion reports whether a client has protection that the region lacks or, for an edge, any other virtual host.
// The remaining resources also change with instances.
func (s *session) lacksVersion(t resources.Type, versions map[string]string) bool {
	served := map[string]*encoded{}
	for _, e := range s.covered(t) {
		served[e.name] = e.served()
	}
	exact := t == resources.VirtualHost && s.client.role == ir.RoleEdge
	for name, text := range versions {
		version, marks := resources.ParseMarks(text)
		switch own := served[name]; {
		case own == nil && s.working != nil: // it has not asked for the host again yet
		case own == nil && (exact || marks.Security != 0):
			return true
		case own != nil && (exact && own.version != version || marks.Security != 0 && own.marks.Security != marks.Security):
			return true
		}
	}
	return false
}

// nextHeld is next for a session with a hold.
func (s *session) nextHeld(now time.Time) (*response, time.Time) {
	if !s.hold.compareUntil.IsZero() {
		return nil, s.hold.compareUntil
	}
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

// held reports whether the session has a hold, and ends a comparison that has found nothing. It requires s.mu.
func (s *session) held(now time.Time) bool {
	if h := s.hold; h != nil && !h.compareUntil.IsZero() && !now.Before(h.compareUntil) {
		s.hold = nil
	}
	return s.hold != nil
}

// passesHold reports whether a held client may receive a secret or endpoints.
func (s *session) passesHold(t resources.Type, e *entry) bool {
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
	tenant, rest := naming.CutTenant(cluster)
	name, namespace, _, _ := naming.ParseName(rest)
	service, ok := s.latest.Load().Service(registry.ServiceOf(cmp.Or(tenant, s.client.namespace.Tenant), namespace, name))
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

// healingWarnings reports that a proxy keeps its configuration.
func healingWarnings(s *session) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hold == nil || !s.hold.compareUntil.IsZero() {
		return nil
	}
	return []string{"the proxy keeps its configuration while the region recovers: see `supercluster federation status`"}
}
