package relay

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"iter"
	"slices"
	"time"

	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

const (
	// maxWaiting is how many handshakes with the same last two hops can wait for their requests. Some never
	// get one, because another relay was faster, so a further handshake replaces the oldest.
	maxWaiting = 128
	// maxHello bounds the first message of a session, and thereby the memory of one that waits.
	maxHello = 16 << 10
)

// session is the home's side of a call. Between two packets, it is in Relay.waiting.
type session struct {
	peer, sender, origin, id [16]byte
	began                    time.Time
	pipe                     pipe
	conn                     *tls.Conn
	// resume continues to read the request. It returns a message for the origin as long as it needs more input.
	resume  func() ([]byte, bool)
	stop    func()
	expiry  *time.Timer
	request []byte
	err     error
}

func (r *Relay) open(peer [16]byte, p *packet) *session {
	s := &session{peer: peer, sender: p.sender, origin: p.origin, id: p.session, began: time.Now()}
	s.conn = tls.Server(&s.pipe, secure(r.cfg.Link.Server))
	s.resume, s.stop = iter.Pull(func(yield func([]byte) bool) {
		left := 2 // TLS needs the second if it asks for another key share
		s.pipe.trade = func(out []byte) ([]byte, error) {
			if left--; left < 0 || !yield(out) {
				return nil, errTruncated
			}
			return s.pipe.in, nil
		}
		if s.err = s.conn.HandshakeContext(context.Background()); s.err == nil {
			s.request, s.err = io.ReadAll(s.conn)
		}
	})
	return s
}

// serve takes the next step of a session.
func (r *Relay) serve(ctx context.Context, peer [16]byte, p *packet) ([]byte, error) {
	s := r.take(func(s *session) bool { return s.id == p.session && s.origin == p.origin })
	if s == nil {
		if len(p.records) > maxHello {
			return nil, fault.New(fault.Unavailable, "the handshake of a relayed call has expired")
		}
		s = r.open(peer, p)
	}
	s.pipe.in = p.records
	if out, more := s.resume(); more {
		r.hold(s)
		return out, nil
	}
	if s.err != nil {
		return nil, fault.Wrap(fault.Unauthenticated, s.err, "cannot authenticate a relayed call")
	}
	body, err := r.execute(ctx, s)
	err = writeAll(s.conn, rpc.AppendAnswer(nil, body, err))
	return s.pipe.out, err
}

func (r *Relay) execute(ctx context.Context, s *session) ([]byte, error) {
	if id, err := r.cfg.Link.Identify(s.conn.ConnectionState()); err != nil || id.Region != s.origin {
		return nil, fault.New(fault.Denied, "a relayed call has the certificate of another region")
	}
	timeout, n := binary.Varint(s.request)
	if n <= 0 {
		return nil, fault.New(fault.Invalid, "a relayed call is malformed")
	}
	ctx, cancel := context.WithDeadline(ctx, s.began.Add(time.Duration(timeout)))
	defer cancel()
	if ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "the call reached its home through a relay after its deadline; nothing was changed")
	}
	return r.cfg.Execute(ctx, s.origin, s.request[n:])
}

// hold keeps a session until its next packet arrives or its time is up.
func (r *Relay) hold(s *session) {
	s.pipe.in = nil
	similar := func(o *session) bool { return o.peer == s.peer && o.sender == s.sender }
	r.mu.Lock()
	s.expiry = time.AfterFunc(rpc.Timeout-time.Since(s.began), func() { r.drop(func(o *session) bool { return o == s }) })
	r.waiting = append(r.waiting, s)
	n := 0
	for _, o := range r.waiting {
		if similar(o) {
			n++
		}
	}
	r.mu.Unlock()
	if n > maxWaiting {
		r.drop(similar)
	}
}

// take removes the oldest waiting session that matches, and returns it or nil.
func (r *Relay) take(match func(*session) bool) *session {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := slices.IndexFunc(r.waiting, match)
	if at < 0 {
		return nil
	}
	s := r.waiting[at]
	s.expiry.Stop()
	r.waiting = slices.Delete(r.waiting, at, at+1)
	return s
}

func (r *Relay) drop(match func(*session) bool) bool {
	s := r.take(match)
	if s != nil {
		s.stop()
	}
	return s != nil
}

// Close ends the sessions that wait for a request. No call of Answer may be running.
func (r *Relay) Close() {
	for more := true; more; {
		more = r.drop(func(*session) bool { return true })
	}
}
