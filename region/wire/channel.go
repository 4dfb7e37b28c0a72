package wire

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/noderpc"
)

const (
	maxInFlight = 256 // calls to one peer that wait for an answer
	maxServing  = 64  // calls of one peer that are being answered
	maxRetry    = time.Second
	// upWait is how long a call to a node that is alive waits for the connection to it.
	upWait = 500 * time.Millisecond
)

// Call calls a method of a member and waits for the answer. A call of this node itself uses no network.
func (w *Wire) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	if len(payload) > MaxPayload {
		return nil, fault.New(fault.TooLarge, "a node request of %d bytes exceeds the limit of %d", len(payload), MaxPayload)
	}
	if node == w.cfg.Node {
		return w.answer(ctx, node, method, append([]byte(nil), payload...))
	}
	l := w.link(node)
	if l == nil {
		return nil, fault.New(fault.NotFound, "%q is not a member of region %q", node, w.cfg.Region)
	}
	return l.call(ctx, method, payload)
}

// answer runs the handler of a method.
func (w *Wire) answer(ctx context.Context, from string, method uint8, payload []byte) ([]byte, error) {
	h := w.handlers[method]
	if h == nil {
		return nil, fault.New(fault.Unsupported, "node %q does not support method %d", w.cfg.Node, method)
	}
	answer, err := h(ctx, from, payload)
	if err == nil && len(answer) > MaxPayload {
		return nil, fault.New(fault.TooLarge, "a node response of %d bytes exceeds the limit of %d", len(answer), MaxPayload)
	}
	return answer, err
}

// LastHeard is the time since the last message of a member, on the connection of either direction; false when there was none, and for
// names that are no members. For this node it is 0.
func (w *Wire) LastHeard(node string) (time.Duration, bool) {
	if node == w.cfg.Node {
		return 0, true
	}
	l := w.link(node)
	if l == nil {
		return 0, false
	}
	at := l.heard.Load()
	if at == nil {
		return 0, false
	}
	return time.Since(*at), true
}

// Alive lists the members that sent something within DeadAfter, and this node, by name.
func (w *Wire) Alive() []string {
	names := w.names()
	alive := names[:0]
	for _, name := range names {
		if ago, ok := w.LastHeard(name); ok && ago < w.DeadAfter() {
			alive = append(alive, name)
		}
	}
	return alive
}

// Reachable lists the other members that are alive and to which there is a connection, by name.
func (w *Wire) Reachable() []string {
	var reachable []string
	for _, name := range w.Alive() {
		if l := w.link(name); l != nil && l.connected() {
			reachable = append(reachable, name)
		}
	}
	return reachable
}

// link keeps the node connection to one other member.
type link struct {
	w    *Wire
	peer string
	at   Peer
	// member ends, by leave, when the peer is no member any more.
	member context.Context
	leave  context.CancelFunc
	heard  atomic.Pointer[time.Time]
	// working is what the peer last said in a liveness message.
	working atomic.Bool
	pingNow chan struct{}
	trips   roundTrips
	// refusal is why the last attempt to connect failed; the same kind of error is logged once.
	refusal atomic.Pointer[fault.Error]

	mu      sync.Mutex
	sender  *sender       // nil while not connected
	up      chan struct{} // closed while connected
	nextID  uint64
	waiting map[uint64]chan response
}

func newLink(w *Wire, peer string, at Peer) *link {
	member, leave := context.WithCancel(context.Background())
	return &link{
		w: w, peer: peer, at: at, member: member, leave: leave, trips: roundTrips{epoch: time.Now()},
		up: make(chan struct{}), pingNow: make(chan struct{}, 1), waiting: map[uint64]chan response{},
	}
}

func (l *link) hear() {
	now := time.Now()
	l.heard.Store(&now)
}

// run keeps the link connected, from Join until ctx ends.
func (l *link) run(ctx context.Context) {
	select {
	case <-l.w.joined:
	case <-ctx.Done():
	}
	backoff := retry.Backoff{First: 20 * time.Millisecond, Max: maxRetry}
	for ctx.Err() == nil {
		conn, _, err := l.w.dialAt(ctx, l.member, l.peer, l.at, KindNode)
		if err == nil {
			l.refusal.Store(nil)
			l.hear()
			err = l.use(ctx, conn)
			backoff.Reset()
		}
		if ctx.Err() != nil {
			return
		}
		l.note(err)
		select {
		case <-ctx.Done():
		case <-time.After(backoff.Next()):
		}
	}
}

// note logs why a link is down, unless the last error was of the same kind.
func (l *link) note(err error) {
	reason := asFault(err)
	if before := l.refusal.Swap(reason); before == nil || before.Kind != reason.Kind {
		l.w.log.Warn("cannot connect to a node of the region", "node", l.peer, "error", err)
	}
}

// use serves a new connection until it breaks.
func (l *link) use(ctx context.Context, conn net.Conn) error {
	s := &sender{w: l.w, to: l.peer, kind: KindNode, timeout: l.w.extend(writeTimeout), conn: conn}
	l.mu.Lock()
	l.sender = s
	close(l.up)
	l.mu.Unlock()
	var pinging sync.WaitGroup
	stop := make(chan struct{})
	pinging.Go(func() { l.ping(ctx, s, stop) })
	err := l.receive(conn)
	close(stop)
	s.close()
	l.drop()
	pinging.Wait()
	return err
}

// ping calls MethodLiveness each pingEvery. receive notes the answers, and fails when there was none for 2 x DeadAfter.
func (l *link) ping(ctx context.Context, s *sender, stop <-chan struct{}) {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for {
		r := request{method: noderpc.Liveness, payload: l.trips.stamp(l.w.livenessPayload())} // id 0: nobody waits for it
		if s.send(r.encode()) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-stop:
			return
		case <-tick.C:
		case <-l.pingNow:
		}
	}
}

func (l *link) receive(conn net.Conn) error {
	frames, wait := deadlines(conn, maxMessage, 2*l.w.DeadAfter())
	for {
		wait()
		t, payload, err := frames.next()
		if err != nil {
			return fault.Wrap(fault.Unavailable, err, "lost the connection to node %q", l.peer)
		}
		if t != frameResponse {
			return fault.New(fault.Invalid, "expected a response, got a frame of type %d", t)
		}
		r, err := decodeResponse(payload)
		if err != nil {
			return err
		}
		l.hear()
		if r.id == 0 {
			l.readLiveness(r.payload)
			l.measure(r.payload)
			continue
		}
		r.payload = append([]byte(nil), r.payload...)
		l.mu.Lock()
		waiter := l.waiting[r.id]
		delete(l.waiting, r.id)
		l.mu.Unlock()
		if waiter != nil {
			waiter <- r
		}
	}
}

// drop fails every call that waits, with an unknown outcome.
func (l *link) drop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sender = nil
	l.up = make(chan struct{})
	for id, waiter := range l.waiting {
		waiter <- response{id: id, err: fault.New(fault.OutcomeUnknown, "lost the connection to node %q before it responded", l.peer)}
		delete(l.waiting, id)
	}
}

func (l *link) call(ctx context.Context, method uint8, payload []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.Wrap(fault.KindOf(err), err, "the request was not sent to node %q", l.peer)
	}
	l.awaitUp(ctx)
	waiter := make(chan response, 1)
	r := request{method: method, payload: payload}
	if deadline, ok := ctx.Deadline(); ok {
		r.timeout = time.Until(deadline)
	}
	l.mu.Lock()
	s := l.sender
	full := len(l.waiting) >= maxInFlight
	if s != nil && !full {
		l.nextID++
		r.id = l.nextID
		l.waiting[r.id] = waiter
	}
	l.mu.Unlock()
	switch {
	case s == nil:
		return nil, fault.New(fault.Unavailable, "no connection to node %q", l.peer)
	case full:
		return nil, fault.New(fault.Busy, "%d calls to node %q are already waiting for a response", maxInFlight, l.peer)
	}
	if err := s.send(r.encode()); err != nil {
		l.forget(r.id)
		return nil, err
	}
	select {
	case answer := <-waiter:
		if answer.err != nil {
			return nil, answer.err
		}
		return answer.payload, nil
	case <-ctx.Done():
		l.forget(r.id)
		return nil, fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "node %q did not respond in time", l.peer)
	}
}

func (l *link) connected() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sender != nil
}

// awaitUp waits up to upWait for the connection to a peer that is alive: it may have connected first.
func (l *link) awaitUp(ctx context.Context) {
	l.mu.Lock()
	up, connected := l.up, l.sender != nil
	l.mu.Unlock()
	if ago, heard := l.w.LastHeard(l.peer); connected || !heard || ago > l.w.DeadAfter() {
		return
	}
	timer := time.NewTimer(l.w.timeout().Extend(upWait, 0.5))
	defer timer.Stop()
	select {
	case <-up:
	case <-timer.C:
	case <-ctx.Done():
	}
}

func (l *link) forget(id uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.waiting, id)
}

// serveNode answers the calls that arrive on one connection.
func (w *Wire) serveNode(ctx context.Context, conn net.Conn, l *link) error {
	from := l.peer
	ctx, cancel := context.WithCancel(ctx)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	s := &sender{w: w, to: from, kind: KindNode, timeout: l.w.extend(writeTimeout), conn: conn}
	defer s.close()
	slots := make(chan struct{}, maxServing)
	frames, wait := deadlines(conn, maxMessage, 2*l.w.DeadAfter())
	for {
		wait()
		t, payload, err := frames.next()
		if err != nil {
			return err
		}
		if t != frameRequest {
			return fault.New(fault.Invalid, "expected a request, got a frame of type %d", t)
		}
		r, err := decodeRequest(payload)
		if err != nil {
			return err
		}
		l.hear()
		if r.method == noderpc.Liveness {
			answer := response{id: r.id}
			if r.id == 0 {
				l.readLiveness(r.payload)
				answer.payload = append(w.livenessPayload(), stampOf(r.payload)...)
			}
			if err := s.send(answer.encode()); err != nil {
				return err
			}
			continue
		}
		select {
		case slots <- struct{}{}:
		default:
			busy := response{id: r.id, err: fault.New(fault.Busy, "node %q is already handling %d calls from %q", w.cfg.Node, maxServing, from)}
			if err := s.send(busy.encode()); err != nil {
				return err
			}
			continue
		}
		r.payload = append([]byte(nil), r.payload...)
		calls.Go(func() {
			defer func() { <-slots }()
			w.respond(ctx, s, from, r)
		})
	}
}

// respond answers one call, within the caller's deadline.
func (w *Wire) respond(ctx context.Context, s *sender, from string, r request) {
	if r.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.timeout)
		defer cancel()
	}
	answer := response{id: r.id}
	payload, err := w.answer(ctx, from, r.method, r.payload)
	if err != nil {
		answer.err = asFault(err)
	} else {
		answer.payload = payload
	}
	_ = s.send(answer.encode()) // a broken connection is noticed by its reader
}
