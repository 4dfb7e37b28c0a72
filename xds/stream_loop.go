package xds

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/stack"
	"supercluster/registry/access"
	"supercluster/xds/resources"
)

// stream transfers messages between a session and its client. The goroutine that makes a response due also sends it
// (the publisher after a change, the receiving goroutine after a request), provided that this cannot block. Otherwise
// the handler's goroutine sends it. That one waits for nothing else, so that the stream can be ended even if the
// client does not read.
type stream struct {
	server    *Server
	grpc      grpc.ServerStream
	delta     bool
	connected time.Time
	address   string

	session atomic.Pointer[session]
	// sendMu is held while sending. closed is set under it when the handler returns; after that nothing may be sent.
	sendMu    sync.Mutex
	closed    bool
	sending   atomic.Int64 // start of a send that may block, in Unix nanoseconds; 0 if there is none
	done      chan error   // reason for the end of the stream; the first one counts
	opened    chan struct{}
	principal access.Principal

	// asked is set once the first request is authorized, and quiet if the end of the stream is not to be logged.
	asked, quiet atomic.Bool
	// dismissed is set if no further response may be sent.
	dismissed atomic.Bool
	reader    deltaReader
	// relayedEndpoints are the versions that the relay of a gRPC client has stated.
	relayedEndpoints map[string]string
	// The receiving goroutine owns these: the end of its turn if it has one, and the types that have had theirs.
	turn  func()
	paced [resources.Types]bool
	// It also owns these: whether a new region had not seen the client, and the phase in which the client has returned.
	unknown bool
	phase   outdated.Phase
	// returned is set once a request has shown resources of an earlier stream.
	returned atomic.Bool
}

// inlineBytes bounds the unacknowledged bytes with which a response is sent directly. Below gRPC's write quota of a
// stream, sending never blocks.
const inlineBytes = 48 << 10

func (s *Server) serve(g grpc.ServerStream, delta bool) error {
	if !s.synced() || !s.publisher.ready() {
		return toStatus(errNotReady())
	}
	st := &stream{
		server: s, grpc: g, delta: delta, connected: time.Now(),
		done: make(chan error, 1), opened: make(chan struct{}), principal: s.cfg.Authorize(g.Context()),
	}
	if p, ok := peer.FromContext(g.Context()); ok {
		st.address = p.Addr.String()
	}
	if err := s.add(st); err != nil {
		return toStatus(st.turnAway(err))
	}
	defer s.remove(st)
	defer st.close()
	s.running.Go(st.receive)
	err := st.run()
	st.ended(err)
	return toStatus(err)
}

func (st *stream) name() string {
	if s := st.session.Load(); s != nil {
		return s.client.id
	}
	return ""
}

// end ends the stream. Only the first reason counts.
func (st *stream) end(err error) {
	select {
	case st.done <- err:
	default:
	}
}

// run waits for the first request, then sends responses until the stream ends.
func (st *stream) run() error {
	first := time.NewTimer(st.server.limits.FirstRequest)
	defer first.Stop()
	for {
		select {
		case err := <-st.done:
			return err
		case <-first.C:
			if !st.asked.Load() {
				return fault.New(fault.Deadline, "no request was received within %s", st.server.limits.FirstRequest)
			}
		case <-st.opened:
			return st.pump(st.session.Load())
		}
	}
}

// pump sends what is due whenever something changed.
func (st *stream) pump(s *session) error {
	var timer *time.Timer
	var expired <-chan time.Time
	for {
		st.followNamespaces(s)
		reread := lifecycle.Earliest(lifecycle.Earliest(s.reread(time.Now()), s.rebind(time.Now())), st.renewIdentity(s, time.Now()))
		again, err := st.flush(s)
		if err != nil {
			return err
		}
		if again.IsZero() || !reread.IsZero() && reread.Before(again) {
			again = reread
		}
		if expired = nil; !again.IsZero() {
			if timer == nil {
				timer = time.NewTimer(time.Until(again))
				defer timer.Stop()
			} else {
				timer.Reset(time.Until(again))
			}
			expired = timer.C
		}
		select {
		case err := <-st.done:
			return err
		case <-s.signal:
		case <-expired:
		}
	}
}

// flush sends everything that is due, blocking on the client if necessary.
func (st *stream) flush(s *session) (time.Time, error) {
	st.sendMu.Lock()
	defer st.sendMu.Unlock()
	for {
		r, again := s.next(time.Now())
		if r == nil || st.dismissed.Load() {
			st.buildHosts(s)
			return again, nil
		}
		if err := st.send(s, r); err != nil {
			return time.Time{}, err
		}
	}
}

// tryFlush sends what is due and leaves to the handler's goroutine what could block or has to wait.
func (st *stream) tryFlush() {
	s := st.session.Load()
	if !st.sendMu.TryLock() {
		s.wake() // another goroutine is sending; the handler checks again afterwards
		return
	}
	defer st.sendMu.Unlock()
	for !st.closed {
		if s.outstanding() >= inlineBytes {
			s.wake()
			return
		}
		r, again := s.next(time.Now())
		if r == nil || st.dismissed.Load() {
			if !again.IsZero() {
				s.wake() // the handler has the timer
			}
			st.buildHosts(s)
			return
		}
		st.server.stats.sent(r.bytes)
		if err := st.grpc.SendMsg(r); err != nil {
			st.end(err)
			return
		}
	}
}

// buildHosts starts building partial virtual hosts if the client needs some. Neither the publisher nor the client's other
// resources wait for them. The caller holds sendMu.
func (st *stream) buildHosts(s *session) {
	if s.startBuild() {
		st.server.running.Go(func() {
			s.cache.partial.build(st.grpc.Context(), s.hostsNeeded)
			s.buildDone()
		})
	}
}

// close ensures that nothing is sent after the handler has returned.
func (st *stream) close() {
	st.sendMu.Lock()
	defer st.sendMu.Unlock()
	st.closed = true
}

// send sends a response. If that may block, it runs in a goroutine that ends with the stream at the latest.
func (st *stream) send(s *session, r *response) error {
	st.server.stats.sent(r.bytes)
	if s.outstanding()-r.bytes < inlineBytes {
		return st.grpc.SendMsg(r)
	}
	st.sending.Store(time.Now().UnixNano())
	sent := make(chan error, 1)
	st.server.running.Go(func() { sent <- st.grpc.SendMsg(r) })
	select {
	case err := <-sent:
		st.sending.Store(0)
		return err
	case err := <-st.done:
		return err
	}
}

// check ends the stream if its client exceeds the time limits.
func (st *stream) check(now time.Time) {
	limits := &st.server.limits
	if since := st.sending.Load(); since != 0 && now.Sub(time.Unix(0, since)) > limits.Send {
		st.server.stats.stalled.Add(1)
		st.end(fault.New(fault.SlowConsumer, "the client did not read a response within %s", limits.Send))
	}
	if at := st.session.Load().oldest(); !at.IsZero() && now.Sub(at) > limits.Acknowledge {
		st.server.stats.stalled.Add(1)
		st.end(fault.New(fault.SlowConsumer, "the client did not acknowledge a response within %s", limits.Acknowledge))
	}
}

// receive processes requests until the stream ends.
func (st *stream) receive() {
	stack.Reserve()
	for {
		err := st.receiveOne()
		if err != nil {
			if errors.Is(err, io.EOF) {
				err = nil
			}
			st.end(err)
			break
		}
	}
	// The session is closed here, since no more requests arrive and, after run has ended, no response is composed.
	<-st.grpc.Context().Done()
	if s := st.session.Load(); s != nil {
		s.close()
		s.release()
	}
}

func (st *stream) receiveOne() error {
	defer st.endTurn()
	if st.delta {
		return st.receiveDelta()
	}
	return st.receiveSotW()
}

func (st *stream) receiveDelta() error {
	req, err := st.nextDelta()
	if err != nil {
		return err
	}
	if req.tooLarge {
		return st.tooLarge()
	}
	st.reader.current = req
	s, err := st.openSession(req.GetNode(), len(req.GetInitialResourceVersions()) > 0)
	if err == nil {
		err = st.noteVersions(s, req.GetTypeUrl(), req.GetInitialResourceVersions())
	}
	st.reader.current = nil
	if err != nil {
		return err
	}
	if err := st.paceFirst(req.GetTypeUrl()); err != nil {
		return err
	}
	if err := st.provideCertificate(s, &req.DeltaDiscoveryRequest); err != nil {
		return err
	}
	st.server.stats.request(req.GetErrorDetail() != nil)
	if err := s.handleDelta(&req.DeltaDiscoveryRequest, time.Now()); err != nil {
		return err
	}
	if req.GetErrorDetail() != nil {
		s.reporter.flush()
	}
	if s.anyDue() {
		st.tryFlush()
	}
	return nil
}

func (st *stream) receiveSotW() error {
	req := &sotwRequest{limit: st.server.limits.RequestBytes, seed: st.server.stats.seed, known: st.known}
	if err := st.grpc.RecvMsg(req); err != nil {
		return err
	}
	if req.tooLarge {
		return st.tooLarge()
	}
	s, err := st.openSession(req.node, false)
	if err != nil {
		return err
	}
	if _, requested := st.known(req.typeURL); req.resumes && !requested {
		if err := st.noteRevision(s, req.revision); err != nil {
			return err
		}
	}
	if err := st.paceFirst(req.typeURL); err != nil {
		return err
	}
	st.server.stats.request(req.nack != nil)
	if err := s.handleSotW(req, time.Now()); err != nil {
		return err
	}
	if req.nack != nil {
		s.reporter.flush()
	}
	if s.anyDue() {
		st.tryFlush()
	}
	return nil
}

// known returns the hash of the names that a state-of-the-world client last sent. Only the receiving goroutine
// changes it.
func (st *stream) known(typeURL string) (uint64, bool) {
	s := st.session.Load()
	t, ok := resources.TypeOf(typeURL)
	if s == nil || !ok {
		return 0, false
	}
	sub := &s.subscriptions[t]
	return sub.digest, sub.requested
}

func (st *stream) tooLarge() error {
	return fault.New(fault.TooLarge, "the request exceeds %d bytes", st.server.limits.RequestBytes)
}
