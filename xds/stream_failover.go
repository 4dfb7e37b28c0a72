package xds

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// A proxy that lists several regions uses the first one that accepts it. So a server whose state may be outdated rejects
// it, and a server of another region ends its stream once its own region has recovered.

const (
	failoverCheck = 500 * time.Millisecond
	// returnAfter is how long a region must have shown no failure before its proxies are sent back.
	returnAfter = 30 * time.Second
	// returnsPerCheck paces their return.
	returnsPerCheck = 50
	// startGrace is the time in which a starting proxy loads its configuration from a server that is its last resort.
	startGrace = 10 * time.Second
	// A running proxy that keeps coming back for strandedAfter, with pauses below strandedPause, is accepted nowhere else.
	// A healing region then sends it endpoints for strandedGrace.
	strandedAfter = 15 * time.Second
	strandedPause = 20 * time.Second
	strandedGrace = 30 * time.Second
	// A guest whose workload certificate is due tries its own region every renewalRetry, and stays there for renewalGrace.
	renewalRetry = 30 * time.Second
	renewalGrace = 5 * time.Second
	// renewalPause is short, because it delays the rejection of a proxy that subscribes to no secrets.
	renewalPause = 200 * time.Millisecond
)

var (
	errNotCurrent = fault.New(fault.Unavailable, "this server cannot commit writes, or its region is recovering or was removed").
			WithHint("connect to another server or region")
	errRenew  = fault.New(fault.Unavailable, "the workload certificate is due for renewal").WithHint("connect to the proxy's own region")
	errReturn = fault.New(fault.Unavailable, "the proxy's own region may be available again").WithHint("connect to that region")
)

// failoverStreams are the streams of the clients that list several regions.
type failoverStreams struct {
	// turnedAway are the starting proxies that were rejected once.
	turnedAway movedClients
	// served are the guests whose endpoints are from this server, and refused those whose endpoints may be newer than its own.
	served, refused movedClients
	// firstTry and lastTry have the times at which running proxies came to their healing region.
	firstTry, lastTry movedClients

	mu  sync.Mutex
	all map[*stream]*failoverStream
	// guestCount spares each change a pass over the proxies of this region.
	guestCount atomic.Int64
}

type failoverStream struct {
	*stream
	// guest is nil for a proxy of this region.
	guest *guest
	// grace is how long after its start the stream may stay on a server that is not current.
	grace      time.Duration
	onlyRenews bool
	// steadySince is when the own region of a guest was last seen unavailable. Only steerFailover uses it.
	steadySince time.Time
}

// add keeps a stream until it ends.
func (f *failoverStreams) add(st *failoverStream) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.all == nil {
		f.all = map[*stream]*failoverStream{}
	}
	f.all[st.stream] = st
	if st.guest != nil {
		f.guestCount.Add(1)
	}
	context.AfterFunc(st.grpc.Context(), func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.all, st.stream)
		if st.guest != nil {
			f.guestCount.Add(-1)
		}
	})
}

func (f *failoverStreams) list() []*failoverStream {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.all))
}

func (f *failoverStreams) guests() []*failoverStream {
	if f.guestCount.Load() == 0 {
		return nil
	}
	return slices.DeleteFunc(f.list(), func(st *failoverStream) bool { return st.guest == nil })
}

// isCurrent reports whether this server has the newest state of its region, and keeps receiving changes.
func (s *Server) isCurrent() bool {
	return !s.Recovering() && s.canCommit() && !s.wasRemoved() && (s.cfg.Copies == nil || !s.cfg.Copies.Stuck())
}

func (s *Server) wasRemoved() bool { return s.cfg.Copies != nil && s.cfg.Copies.Removed() }

func (s *Server) canCommit() bool { return s.cfg.CanCommit == nil || s.cfg.CanCommit() }

// admitFailover decides whether to serve a client that lists several regions.
func (st *stream) admitFailover(n *corev3.Node, c *client) error {
	running := c.relayed && metadata(n, resources.MetadataRelay) == resources.RelayRunning // it needs no last resort
	if metadata(n, resources.MetadataFailover) != "true" {
		if (st.delta || c.relayed) && st.server.leftBehind.Load() && (running || !st.isLastResort(c)) {
			return errNotCurrent
		}
		return nil
	}
	s, region := st.server, strings.ToLower(n.GetLocality().GetRegion())
	own, current := s.cfg.Views.View().IsLocalRegion(region), s.isCurrent()
	var grace time.Duration
	switch {
	case own && c.role == ir.RoleGRPC && !c.relayed: // once it runs, it would not try another server
		if s.wasRemoved() {
			return errNotCurrent
		}
		return nil
	case !current && running:
		return errNotCurrent
	case !current && own && st.needsCertificate(c):
		c.onlyRenews, grace = true, renewalGrace
	case !current && own && st.isLastResort(c):
		grace = startGrace
	case !current && own && st.isStranded(c, time.Now()):
		grace = strandedGrace
	case !current:
		return errNotCurrent
	case !own:
		if err := st.admitGuest(c, truncate(region, s.limits.NodeIDBytes)); err != nil {
			return err
		}
	}
	c.failsOver = true
	s.failover.add(&failoverStream{stream: st, guest: c.guest, grace: grace, onlyRenews: c.onlyRenews, steadySince: st.connected})
	return nil
}

// needsCertificate reports whether a returning proxy has a workload certificate that is due. Only its own region can renew
// that, and needs no majority to do so.
func (st *stream) needsCertificate(c *client) bool {
	if !c.returning || st.server.trust() == nil || c.claim.service == "" && !c.isGateway() {
		return false
	}
	return isDue(st.versionsWithin(resources.Secret, renewalPause)[resources.WorkloadSecret], time.Now())
}

// checkRenewal rejects a proxy that would not get a better certificate here, and so would never try another region.
func (st *stream) checkRenewal(c *client) error {
	if c.identity != nil {
		if r := st.server.issue(st.grpc.Context(), c.identity.name); r.err == nil && time.Until(r.leaf.RenewAt) > 2*renewalGrace {
			return nil
		}
	}
	return errNotCurrent
}

// isLastResort reports whether a proxy has no configuration, and is back because no other server has accepted it.
func (st *stream) isLastResort(c *client) bool {
	turnedAway := &st.server.failover.turnedAway
	if c.returning {
		return false
	}
	if !turnedAway.returns(c) {
		turnedAway.add(c, time.Now())
		return false
	}
	return len(st.heldVersions(resources.Listener)) == 0
}

// isStranded reports whether a running proxy needs this region although it is healing. Its session has a hold, so it
// receives only what is known to be current.
func (st *stream) isStranded(c *client, now time.Time) bool {
	f := &st.server.failover
	if !c.returning || st.phase != outdated.Healing {
		return false
	}
	if now.Sub(f.lastTry.added(c)) >= strandedPause {
		f.firstTry.add(c, now)
	}
	f.lastTry.add(c, now)
	return now.Sub(f.firstTry.added(c)) >= strandedAfter && f.lastTry.returns(c) // afterwards, it tries the others again
}

// dismiss ends a stream, and sends it nothing that is published afterwards.
func (st *stream) dismiss(reason error) {
	st.dismissed.Store(true)
	st.end(reason)
}

func (s *Server) runFailover(ctx context.Context) {
	for lifecycle.Sleep(ctx, failoverCheck) {
		s.steerFailover(time.Now())
	}
}

// steerFailover ends the streams that another region should serve.
func (s *Server) steerFailover(now time.Time) {
	s.failover.turnedAway.expire(now)
	s.failover.served.forgetBefore(now.Add(-returnAfter))
	s.failover.refused.forgetBefore(now.Add(-2 * refuseFor))
	s.failover.lastTry.forgetBefore(now.Add(-strandedPause))
	s.failover.firstTry.forgetBefore(now.Add(-strandedAfter - 2*strandedPause))
	streams := s.failover.list()
	if len(streams) == 0 {
		return
	}
	current, v, budget := s.isCurrent(), s.cfg.Views.View(), returnsPerCheck
	agreed := map[sharedNamespace]bool{}
	for _, st := range streams {
		st.releasePolicies()
		if session := st.session.Load(); st.guest != nil && session != nil && now.Sub(st.connected) >= servedAfter {
			s.failover.served.add(session.client, now)
		}
		switch {
		case (!current || st.onlyRenews) && now.Sub(st.connected) >= st.grace:
			st.dismiss(errNotCurrent)
		case st.guest == nil:
		case budget > 0 && now.Sub(st.connected) >= renewalRetry && isDue(st.guest.certificate, now):
			budget--
			st.end(errRenew)
		case !s.hasRecovered(v, st.guest, agreed):
			st.steadySince = now
		case now.Sub(st.steadySince) >= returnAfter && budget > 0:
			budget--
			st.end(errReturn)
		}
	}
}

// hasRecovered reports whether the region of a guest may be working, and has followed any takeover. agreed caches
// the latter. The region is found by its name, because a new one may have replaced it.
func (s *Server) hasRecovered(v *registry.View, g *guest, agreed map[sharedNamespace]bool) bool {
	r, ok := v.RegionNamed(g.region)
	if !ok || s.cfg.Reaches != nil && hasFailed(s.cfg.Reaches.Reach().Of(r.ID)) {
		return false
	}
	_, differs := g.firstFailing(v, r.ID, s.cfg.Copies.SameHomes, agreed)
	return !differs
}

// hasFailed is false for a region that is merely frozen. Only its link may be cut, and then its guests would miss all changes
// of its instances. If it is in fact unable to serve them, it rejects them.
func hasFailed(r plan.RegionReach) bool { return r.Lost || r.State == plan.StateAway }
