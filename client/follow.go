package client

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
	"supercluster/internal/base/retry"
)

const (
	firstBackoff, maxBackoff = 100 * time.Millisecond, 5 * time.Second
	// stableAfter is how long a stream must stay open to reset the backoff.
	stableAfter = time.Second
	// maxAge is the age above which a server is stale.
	maxAge = 5 * time.Second
	// A stream is reopened for new targets after minReopen, or reopenPerTarget for each target.
	minReopen, reopenPerTarget = 10 * time.Millisecond, 100 * time.Microsecond
)

// retryRejected is how often rejected targets are tried again. It is a variable so that tests can
// shorten it.
var retryRejected = 10 * time.Second

// errReopen ends a stream in order to open another on the same server.
var errReopen = errors.New("the stream is reopened")

// rounds counts failed attempts on the servers of a region.
type rounds struct {
	servers, failures int
	// cause is the most useful error of the current round.
	cause error
}

// fail records an error. If every server has now failed once more, it returns the time to wait.
func (r *rounds) fail(err error) (pause time.Duration, complete bool) {
	if r.failures%r.servers == 0 || transient(r.cause) && (!failover.Refused(r.cause) || !transient(err)) {
		r.cause = err
	}
	if r.failures++; r.failures%r.servers != 0 {
		return 0, false
	}
	return rand.N(retry.Pause(firstBackoff, maxBackoff, r.failures/r.servers)), true
}

// sleep returns after d, or when ctx ends or wake receives a signal.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
	}
}

// session is one stream with a fixed list of targets.
type session struct {
	*receiver
	hub     *hub
	members []*target
	// visiting is set once the stream is established in another region than the client's own.
	visiting bool

	// The following fields are guarded by hub.mu.
	position position
	// established is set once the server has replayed what the targets had missed, and outdated by a
	// change to the targets of the hub.
	established, outdated bool
	reopen, retry         *time.Timer
}

// follow keeps a stream open until the client closes.
func (h *hub) follow() {
	c := h.client
	failed := rounds{servers: len(c.conns)}
	for at := c.first(true); h.ctx.Err() == nil; {
		s, request := h.begin(at)
		if s == nil {
			select {
			case <-h.wake:
			case <-h.ctx.Done():
			}
			at = c.first(true)
			continue
		}
		err := s.run(request)
		if h.end(s) {
			failed = rounds{servers: len(c.conns)}
		}
		if s.visiting && errors.Is(err, errReopen) {
			at = c.first(true)
		}
		if errors.Is(err, errReopen) || h.ctx.Err() != nil {
			continue
		}
		pause, complete := failed.fail(err)
		h.disconnect(failed.cause, complete)
		at = c.after(at, true)
		sleep(h.ctx, pause, h.wake)
	}
}

// begin returns a session for the current targets, or nil if there are none.
func (h *hub) begin(at int) (*session, []*pb.SubscribeTarget) {
	h.mu.Lock()
	defer h.mu.Unlock()
	select {
	case <-h.wake: // the session includes the target that sent the signal
	default:
	}
	if len(h.targets) == 0 {
		h.outage = nil
		return nil, nil
	}
	s := &session{receiver: h.client.newReceiver(h.ctx, at, maxSilence), hub: h, members: slices.Collect(maps.Values(h.targets))}
	request := make([]*pb.SubscribeTarget, len(s.members))
	for i, t := range s.members {
		request[i] = t.selector.request(t.stored)
	}
	h.session = s
	return s, request
}

// end releases a session and reports whether it was stable.
func (h *hub) end(s *session) bool {
	s.close()
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, timer := range []*time.Timer{s.reopen, s.retry} {
		if timer != nil {
			timer.Stop()
		}
	}
	for _, t := range s.members {
		t.detach()
	}
	h.session = nil
	return s.established && time.Since(s.opened) >= stableAfter
}

// disconnect updates the status of the handles after a failure. The error is only reported if all
// servers have failed.
func (h *hub) disconnect(err error, all bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.targets {
		if t.connected || all {
			t.setConnection(err)
		}
	}
	if all {
		h.setOutage(err)
	}
}

// scheduleReopen requires hub.mu. A stream stays open until it has caught up, so that a steady
// flow of new targets cannot hold up the updates of the others.
func (s *session) scheduleReopen() {
	if s.outdated && s.established && s.reopen == nil {
		interval := max(minReopen, time.Duration(len(s.hub.targets))*reopenPerTarget)
		s.reopen = time.AfterFunc(interval-time.Since(s.opened), func() { s.cancel(errReopen) })
	}
}

func (s *session) run(request []*pb.SubscribeTarget) error {
	if err := s.open(request, false); err != nil {
		return err
	}
	for first, established := true, false; ; first = false {
		m, err := s.next()
		if err != nil {
			return err
		}
		if first && s.precedesCache(m) {
			return s.behindCache()
		}
		s.advance(m, first)
		s.deliver(m.GetUpdates())
		if stale(m) && len(s.client.conns) > 1 {
			return s.noLeader()
		}
		if !established && !m.GetBehind() {
			established = true
			s.visiting = s.client.regions.of(s.at) != ""
			s.client.answered(s.at, true)
			s.client.announce(s.at)
			s.establish()
		}
		if s.visiting && s.client.regions.returned() {
			return errReopen
		}
	}
}

// precedesCache reports whether a message would undo changes that a target has from the cache file.
// Such a target has no position in the request, so the server cannot check this.
func (s *session) precedesCache(m *pb.SubscribeResponse) bool {
	return slices.ContainsFunc(m.GetUpdates(), func(u *pb.TargetUpdate) bool {
		t := s.members[u.GetTarget()]
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.contents.fromCache && t.saved.undoneBy(m, u)
	})
}

// advance records the positions and the errors of a complete message.
func (s *session) advance(m *pb.SubscribeResponse, first bool) {
	h := s.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if first {
		for _, t := range s.members {
			t.detach() // keeps the source age until the stream has caught up
			t.session, t.source = s, time.Time{}
		}
	}
	for _, u := range m.GetUpdates() {
		t := s.members[u.GetTarget()]
		if u.GetError() == nil {
			t.stored.epoch, t.stored.revision = m.GetEpoch(), u.GetRevision()
			t.noteSource(u)
			continue
		}
		if first {
			t.session = nil
		}
		t.detach()
		err := t.selector.rejection(u.GetError())
		if !sameError(err, t.err) {
			h.report(err)
		}
		t.setConnection(err)
		if s.retry == nil {
			s.retry = time.AfterFunc(retryRejected, func() { s.cancel(errReopen) })
		}
	}
	if m.GetRevision() > 0 {
		s.position.epoch, s.position.revision = m.GetEpoch(), m.GetRevision()
	}
	if !m.GetBehind() {
		s.position.confirmed = s.confirmed()
	}
}

// deliver applies the updates of a complete message, and publishes each target once.
func (s *session) deliver(updates []*pb.TargetUpdate) {
	slices.SortStableFunc(updates, func(a, b *pb.TargetUpdate) int { return cmp.Compare(a.GetTarget(), b.GetTarget()) })
	for len(updates) > 0 {
		index, applied := updates[0].GetTarget(), false
		t := s.members[index]
		t.mu.Lock()
		for ; len(updates) > 0 && updates[0].GetTarget() == index; updates = updates[1:] {
			if u := updates[0]; u.GetError() == nil && (u.GetReplace() || len(u.GetEntries()) > 0) {
				t.apply(u)
				applied = true
			}
		}
		if applied {
			t.publish()
			s.hub.cache.touch()
		}
		t.mu.Unlock()
	}
}

func (s *session) establish() {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.established, s.hub.outage = true, nil
	for _, t := range s.members {
		if t.session == s && !t.connected {
			t.setConnection(nil)
		}
	}
	s.scheduleReopen()
}
