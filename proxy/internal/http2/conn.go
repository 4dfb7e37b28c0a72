// Package http2 speaks HTTP/2 with the clients and backends of the built-in proxy.
//
// golang.org/x/net parses frames and compresses fields. This package owns the connections: the states of streams, the
// validation of messages, flow control, and the limits that bound what a peer can cost. One goroutine reads a
// connection, and never waits for a stream. Writers append frames to a buffer, which another goroutine sends.
//
// One lock guards a connection and its streams. Unexported methods require it, unless they take it or belong to the reader.
package http2

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"time"

	wire "golang.org/x/net/http2"
)

const (
	// MaxStreams is the number of requests that a client may have open on one connection.
	MaxStreams = 1_000
	// maxFrameBytes is the default of the protocol. Larger frames would only delay other streams.
	maxFrameBytes = 16 << 10
	maxStreamID   = math.MaxInt32
	// maxNoise bounds the frames of one second that carry no part of a message, such as pings and empty data. Each frame
	// that does, in either direction, excuses noisePerFrame of them.
	maxNoise      = 10_000
	noisePerFrame = 4
	// tickInterval is the time between the checks of a connection that is in use.
	tickInterval = time.Second
	// sendTimeout ends a connection whose peer has stopped reading. Flow control does not count as that.
	sendTimeout = 5 * time.Minute
	// lingerTime is how long after its last stream a drained connection waits for the peer to close it. The kernel may
	// still be sending that stream, and would answer any input to a closed socket with a reset.
	lingerTime = time.Minute
)

var (
	// ErrMalformed means that one side has violated the protocol.
	ErrMalformed = errors.New("malformed HTTP/2 message")
	// ErrReset means that the peer has reset the stream.
	ErrReset = errors.New("the stream was reset")
	// ErrUnprocessed means that the backend has not processed the request, which can therefore be sent again.
	ErrUnprocessed = errors.New("the request was not processed")
	// ErrNoMemory means that the budget does not cover what a stream has received.
	ErrNoMemory = errors.New("no memory is left for the stream")

	errClosed = errors.New("the stream is closed")
	// errDrained ends a connection that has no stream left.
	errDrained = errors.New("the connection was closed after its last stream")
)

// side is what differs between the connections of clients and those to backends.
type side interface {
	// unknown handles a block of fields for a stream that is not open.
	unknown(id uint32, b *block) error
	// control is told of each SETTINGS and GOAWAY frame, and of the answer to a PING.
	control(f wire.Frame)
	// check is called once a second while the connection is in use.
	check(now time.Time)
	// drain makes the connection end after its streams.
	drain()
}

// conn is what both sides have in common.
type conn struct {
	socket net.Conn
	side   side
	input

	mu      sync.Mutex
	streams map[uint32]*stream
	// lastID is the highest stream that has been opened, and lastReset the highest that this side has reset.
	lastID, lastReset uint32
	// users counts the streams that their owners have not released, whether they are open or not.
	users     int
	idleSince time.Time
	// idle is the time without users after which the connection is drained. 0 is never.
	idle time.Duration
	// final is set once no further stream is accepted.
	final bool
	// standsIn is set by Backend.StandIn. With it, asked is the time of the first request since the last frame of the peer.
	standsIn bool
	asked    time.Time
	// heldUntil is the time before which a drained connection stays open.
	heldUntil time.Time
	// err is set once the connection has ended, though it may still send what it has queued.
	err     error
	endedAt time.Time
	output
	inflow

	timer *time.Timer
	// ticking is set while the timer runs for at most tickInterval, and active if there was a frame since it last fired.
	ticking, active bool
	noise           int
}

func (c *conn) init(socket net.Conn, s side, idle time.Duration) {
	c.socket, c.side, c.idle = socket, s, idle
	c.idleSince = time.Now()
	c.greeted = c.idleSince
	c.sendWindow, c.peerWindow, c.window = initialWindow, initialWindow, initialWindow
	c.peerTable, c.peerHeaderList = tableBytes, math.MaxUint32
	c.queued.L = &c.mu
}

// touch notes a frame in either direction.
func (c *conn) touch() {
	c.active = true
	if !c.ticking {
		c.ticking = true
		c.schedule(tickInterval)
	}
}

func (c *conn) schedule(d time.Duration) {
	if c.idle > 0 {
		d = min(d, c.idle)
	}
	if c.timer == nil {
		c.timer = time.AfterFunc(d, c.tick)
	} else {
		c.timer.Reset(d)
	}
}

func (c *conn) tick() {
	c.mu.Lock()
	expired := c.check(time.Now())
	c.mu.Unlock()
	if expired {
		_ = c.socket.Close()
	}
}

// check applies the timeouts, and frees what a quiet connection does not need. It reports whether to close the socket.
func (c *conn) check(now time.Time) (expired bool) {
	quiet := !c.active && !c.writing
	c.active, c.noise = false, 0
	if !c.writing || c.stalledSince.IsZero() {
		c.stalledSince = now
	}
	if c.broken || now.Sub(c.stalledSince) >= sendTimeout {
		c.end(io.ErrClosedPipe)
		return true
	}
	if c.err != nil {
		c.schedule(tickInterval)
		return !c.lingers(now, quiet)
	}
	c.reclaim()
	if quiet {
		c.rest()
	}
	c.side.check(now)
	left := c.idle - now.Sub(c.idleSince)
	if c.users > 0 || c.idle == 0 {
		left = math.MaxInt64
	} else if left <= 0 {
		c.side.drain()
		left = tickInterval
	}
	c.ticking = !quiet || c.active
	if c.ticking {
		c.schedule(min(left, tickInterval))
	} else if left < math.MaxInt64 {
		c.schedule(left)
	}
	return false
}

// lingers reports whether the peer of an ended connection may still be receiving a response.
func (c *conn) lingers(now time.Time, quiet bool) bool {
	if c.writing {
		c.idleSince, c.endedAt = now, now
	}
	return errors.Is(c.err, errDrained) && now.Sub(c.endedAt) < sendTimeout && (!quiet || now.Sub(c.idleSince) < lingerTime)
}

// leave is called when the owner of a stream has released it.
func (c *conn) leave() {
	c.users--
	if c.users == 0 {
		c.idleSince = time.Now()
		c.touch()
		c.endIfDrained()
	}
}

func (c *conn) endIfDrained() {
	if c.final && c.users == 0 && !time.Now().Before(c.heldUntil) {
		c.end(errDrained)
	}
}

// fail ends the connection because of its peer, and tells it why.
func (c *conn) fail(code wire.ErrCode) {
	c.writeGoAway(c.lastAccepted(), code)
	c.end(fmt.Errorf("%w: %v", ErrMalformed, code))
}

// lastAccepted returns the last stream that the peer has opened.
func (c *conn) lastAccepted() uint32 {
	if c.shared {
		return 0
	}
	return c.lastID
}

// end closes all streams. The socket is closed when the peer closes it, or by check.
func (c *conn) end(cause error) {
	if c.err != nil {
		return
	}
	c.flush()
	c.err, c.endedAt, c.final = cause, time.Now(), true
	c.ticking = false // the peer has a whole interval to read the last frames
	c.touch()
	for _, s := range c.streams {
		s.close(cause, false)
	}
	for _, s := range c.blocked { // including those that are not open yet
		s.writable.Broadcast()
	}
}

// closed is called by the reader when it has stopped.
func (c *conn) closed(cause error) {
	if errors.Is(cause, io.EOF) { // which would look like the end of a body
		cause = io.ErrUnexpectedEOF
	}
	c.mu.Lock()
	c.end(cause)
	c.ticking, c.broken = true, true // nothing starts the timer again
	c.timer.Stop()
	c.mu.Unlock()
	_ = c.socket.Close()
}
