package link

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
)

// Conn is one QUIC connection to a server of another region.
type Conn struct {
	end        *Endpoint
	raw        *quic.Conn
	peer       Peer
	negotiated protocol.Negotiated
	dialed     bool
	extra      bool
	endExtra   context.CancelFunc // only of an extra connection: ends the context of LinkConfig.Extra
	// joining is true for a connection of DialJoin: the peer's certificate is not verified.
	joining   bool
	datagrams bool // the peer accepts datagrams

	streams chan *Stream // opened by the peer, with a known class, and not accepted yet
	group   sync.WaitGroup

	mu         sync.Mutex
	reason     error // why this end closed the connection
	finished   bool  // spawn starts no more goroutines
	registered map[quic.StreamID]*Stream

	payloadIn, payloadOut atomic.Uint64
}

// Stats are the counters of one connection, or the totals of all connections of a link.
type Stats struct {
	RTT                   time.Duration // smoothed round-trip time; of several connections the lowest
	WireIn, WireOut       uint64        // bytes of QUIC packets, with their headers
	PayloadIn, PayloadOut uint64        // bytes of messages before compression
	PacketsOut, Lost      uint64        // packets sent, and how many of them were declared lost
	Connections           int
}

// Peer returns the server at the other end.
func (c *Conn) Peer() Peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peer
}

// Dialed reports whether this end opened the connection.
func (c *Conn) Dialed() bool { return c.dialed }

// Extra reports whether this is an additional connection of a link, which carries only streams of bulk classes.
func (c *Conn) Extra() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.extra
}

// Done returns a channel that is closed when the connection has ended.
func (c *Conn) Done() <-chan struct{} { return c.raw.Context().Done() }

// Err returns why the connection has ended, or nil while it is open.
func (c *Conn) Err() error {
	if c.raw.Context().Err() == nil {
		return nil
	}
	return c.explain(context.Cause(c.raw.Context()))
}

// Stats returns the counters of the connection.
func (c *Conn) Stats() Stats {
	s := c.raw.ConnectionStats()
	return Stats{
		RTT: s.SmoothedRTT, WireIn: s.BytesReceived, WireOut: s.BytesSent,
		PayloadIn: c.payloadIn.Load(), PayloadOut: c.payloadOut.Load(),
		PacketsOut: s.PacketsSent, Lost: s.PacketsLost, Connections: 1,
	}
}

// Open opens a stream of a class and sends the class to the peer immediately.
func (c *Conn) Open(ctx context.Context, class Class) (*Stream, error) {
	if !class.valid() {
		return nil, fault.New(fault.Invalid, "%s is not a valid stream class", class)
	}
	raw, err := c.raw.OpenStreamSync(ctx)
	if err != nil {
		return nil, c.explain(err)
	}
	s := newStream(c, raw, class)
	if _, err := raw.Write([]byte{byte(class)}); err != nil { // never blocks: QUIC buffers one byte
		s.Reset()
		return nil, c.explain(err)
	}
	return s, nil
}

// Accept waits for a stream that the peer opened. A stream that is not accepted still counts towards Limits.MaxStreams.
func (c *Conn) Accept(ctx context.Context) (*Stream, error) {
	select {
	case s := <-c.streams:
		return s, nil
	case <-c.Done():
		return nil, c.Err()
	case <-ctx.Done():
		return nil, fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "the peer did not open a stream")
	}
}

// Close closes the connection and sends the reason to the peer. The reason may be nil.
func (c *Conn) Close(reason error) {
	c.mu.Lock()
	if c.reason == nil && c.raw.Context().Err() == nil {
		c.reason = reason
	}
	c.mu.Unlock()
	code, text := closeCode(reason)
	_ = c.raw.CloseWithError(code, text)
}

// explain converts an error of the connection, or of one of its streams, to a fault. If the connection has ended, the fault
// says why.
func (c *Conn) explain(err error) error {
	c.mu.Lock()
	reason := c.reason
	c.mu.Unlock()
	var application *quic.ApplicationError
	if reason != nil && errors.As(err, &application) && !application.Remote {
		return asFault(reason)
	}
	if cause := context.Cause(c.raw.Context()); cause != nil && errors.Is(err, context.Canceled) {
		return asFault(cause)
	}
	return asFault(err)
}

// spawn runs f in a goroutine that wait waits for. f must return when the connection ends. If wait has begun already, spawn
// calls f directly: f then returns at its first use of the connection.
func (c *Conn) spawn(f func()) {
	c.mu.Lock()
	if !c.finished {
		c.group.Go(f)
		f = func() {}
	}
	c.mu.Unlock()
	f()
}

// wait returns when the connection and all its goroutines have ended.
func (c *Conn) wait() {
	<-c.Done()
	c.mu.Lock()
	c.finished = true
	c.mu.Unlock()
	c.group.Wait()
}

// acceptStreams accepts the peer's streams until the connection ends.
func (c *Conn) acceptStreams() {
	for {
		raw, err := c.raw.AcceptStream(c.raw.Context())
		if err != nil {
			return
		}
		c.spawn(func() { c.readClass(raw) })
	}
}

// readClass reads the class of a new stream, its first byte, and hands the stream to Accept. It runs in a goroutine for
// each stream, so that a lost first packet delays no other stream. Limits.MaxStreams bounds the goroutines.
func (c *Conn) readClass(raw *quic.Stream) {
	_ = raw.SetReadDeadline(time.Now().Add(c.end.cfg.Limits.Idle))
	var first [1]byte
	if _, err := io.ReadFull(raw, first[:]); err != nil {
		raw.CancelRead(codeReset)
		raw.CancelWrite(codeReset)
		return
	}
	_ = raw.SetReadDeadline(time.Time{})
	class := Class(first[0])
	if !class.valid() { // perhaps a class that only a newer peer knows: refuse the stream and keep the connection
		raw.CancelRead(codeReset)
		raw.CancelWrite(codeReset)
		return
	}
	select {
	case c.streams <- newStream(c, raw, class):
	case <-c.Done():
	}
}

// register lets receiveDuplicate find a stream by its id.
func (c *Conn) register(s *Stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.registered == nil {
		c.registered = map[quic.StreamID]*Stream{}
	}
	c.registered[s.raw.StreamID()] = s
}

func (c *Conn) unregister(s *Stream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.registered, s.raw.StreamID())
}

// stream returns a registered stream, or nil if this end has closed it or never had it.
func (c *Conn) stream(id uint64) *Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.registered[quic.StreamID(id)]
}

func (c *Conn) sent(class Class, payload, frames int) {
	c.payloadOut.Add(uint64(payload))
	c.end.metrics.count(class, outward, payload, frames)
}

func (c *Conn) received(class Class, payload, frames int) {
	c.payloadIn.Add(uint64(payload))
	c.end.metrics.count(class, inward, payload, frames)
}
