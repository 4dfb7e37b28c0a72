package http2

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	wire "golang.org/x/net/http2"
	"golang.org/x/time/rate"

	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/parking"
)

const (
	// maxWaiting bounds the requests that wait for those whose streams are closed, but whose work has not ended.
	maxWaiting = 2 * MaxStreams
	// maxSpare bounds the goroutines of a connection that wait for a request.
	maxSpare = 128
	// drainGrace is how long a draining connection accepts the requests that are on their way, if its PING is not answered.
	drainGrace = time.Second
)

// NewResetLimit returns the rate at which the client of one connection may cancel requests. Without one, it could start
// work at backends faster than MaxStreams allows.
func NewResetLimit() *rate.Limiter { return rate.NewLimiter(MaxStreams, 2*MaxStreams) }

// Client is the connection of a client.
type Client struct {
	conn
	info     *message.Conn
	settings *atomic.Pointer[http1.Settings]
	log      *slog.Logger
	done     func()

	// These belong to the reader. accepted is set if there are requests for dispatch.
	from     rawio.Replayed
	pace     parking.Pace
	accepted bool

	// first starts the list of the requests that wait for a goroutine.
	first, last *exchange
	// running counts the goroutines that have a request, starting those that are about to take one, and spare the others.
	waiting, running, starting, spare int
	work                              sync.Cond
	// retiring makes the goroutines without a request return.
	retiring bool

	resets *rate.Limiter
	// warned is when the client was told to open no more streams.
	warned time.Time
	// unread is set once the reader has stopped for good.
	unread bool
}

// NewClient returns the codec of a new connection. done is called once the socket is closed and the last request has ended.
func NewClient(socket net.Conn, info *message.Conn, settings *atomic.Pointer[http1.Settings], log *slog.Logger, done func()) *Client {
	c := &Client{info: info, settings: settings, log: log, done: done}
	c.init(socket, c, settings.Load().Idle)
	c.work.L = &c.mu
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeSettings(
		wire.Setting{ID: wire.SettingMaxConcurrentStreams, Val: MaxStreams},
		wire.Setting{ID: wire.SettingMaxHeaderListSize, Val: maxRequestList},
		wire.Setting{ID: wire.SettingEnableConnectProtocol, Val: 1},
	)
	c.refill()
	return c
}

// Serve responds to requests. It returns when the connection has ended or is first parked. consumed is what has already
// been read from the socket.
func (c *Client) Serve(consumed []byte) {
	var preface [len(wire.ClientPreface)]byte
	c.from = rawio.Replayed{Conn: c.socket, Pending: consumed}
	_ = c.socket.SetReadDeadline(time.Now().Add(message.HeadersTimeout))
	if _, err := io.ReadFull(&c.from, preface[:]); err != nil || string(preface[:]) != wire.ClientPreface {
		c.stop(ErrMalformed)
		return
	}
	c.read()
}

func (c *Client) read() {
	parked, err := false, ErrMalformed
	defer func() {
		if !parked {
			c.stop(err)
		}
	}()
	for !parked {
		c.acquireParser((*clientInput)(c))
		err = c.readFrames()
		c.releaseParser()
		if c.inBlock || c.inFrame || !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		silentSince := time.Now().Add(-c.pace.Quiet())
		parked = parking.Park(c.socket, time.Time{}, func() {
			c.pace.Resumed(time.Since(silentSince))
			c.read()
		})
	}
}

// clientInput reads the socket of a Client.
type clientInput Client

func (in *clientInput) Read(p []byte) (int, error) {
	c := (*Client)(in)
	if c.accepted { // only now, so that a short body has arrived when its request starts
		c.mu.Lock()
		c.dispatch()
		c.mu.Unlock()
		c.accepted = false
	}
	var deadline time.Time
	switch {
	case c.inBlock:
		if c.blockDeadline.IsZero() {
			c.blockDeadline = time.Now().Add(message.HeadersTimeout)
		}
		deadline = c.blockDeadline
	case !c.inFrame && parking.Possible(c.socket):
		deadline = time.Now().Add(c.pace.Quiet())
	}
	_ = c.socket.SetReadDeadline(deadline)
	return c.from.Read(p)
}

func (c *Client) stop(cause error) {
	c.closed(cause)
	c.mu.Lock()
	c.unread = true
	c.dispatch()
	c.retire()
	last := c.users == 0
	c.mu.Unlock()
	if last {
		c.done()
	}
}

// unknown implements side.
func (c *Client) unknown(id uint32, b *block) error {
	switch {
	case id%2 == 0:
		return errProtocol
	case id <= c.lastID && !c.expectsFrames(id):
		return wire.ConnectionError(wire.ErrCodeStreamClosed)
	case id <= c.lastID || c.final:
		return nil
	case len(c.streams) >= MaxStreams || c.waiting >= maxWaiting:
		c.lastID = id
		c.writeReset(id, wire.ErrCodeRefusedStream)
		return nil
	}
	c.useful()
	x := &exchange{client: c}
	x.init(&c.conn, x, initialWindow)
	x.begin(id)
	x.accept(b)
	if c.first == nil {
		c.first = x
	} else {
		c.last.next = x
	}
	c.last, c.waiting, c.accepted = x, c.waiting+1, true
	return nil
}

// dispatch finds a goroutine for each request that may start. A new one would have to grow its stack again.
func (c *Client) dispatch() {
	for c.retiring = c.unread; c.starting < min(c.waiting, MaxStreams-c.running); c.starting++ {
		if c.spare > 0 {
			c.spare--
			c.work.Signal()
		} else {
			go c.serveRequests()
		}
	}
}

func (c *Client) retire() {
	c.retiring, c.starting, c.spare = true, c.starting+c.spare, 0
	c.work.Broadcast()
}

func (c *Client) serveRequests() {
	var last bool
	c.mu.Lock()
	for {
		for c.starting--; c.first != nil && c.running < MaxStreams; {
			x := c.first
			c.first, x.next, c.waiting = x.next, nil, c.waiting-1
			if c.first == nil {
				c.last = nil
			}
			c.running++
			x.run()
			c.running--
			last = c.unread && c.users == 0
		}
		if c.retiring || c.spare == maxSpare {
			break
		}
		c.spare++
		c.work.Wait()
	}
	c.mu.Unlock()
	if last {
		c.done()
	}
}

// cancelled counts a request that the client has ended early. Its other requests are completed in any case.
func (c *Client) cancelled() {
	if c.resets == nil {
		c.resets = NewResetLimit()
	}
	if !c.resets.Allow() {
		c.refuseStreams()
	}
}

// Drain ends the connection after its requests. Any goroutine may call it.
func (c *Client) Drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drain()
}

// drain implements side. The answer to the PING follows the last request that the client has sent without knowing.
func (c *Client) drain() {
	if c.warned.IsZero() && !c.final {
		c.warned = time.Now()
		c.writeGoAway(maxStreamID, wire.ErrCodeNo)
		c.writeControl(wire.FramePing, 0, 0, 0, 0)
	}
}

// refuseStreams states no error, for which some clients would end their other streams.
func (c *Client) refuseStreams() {
	if !c.final {
		c.final = true
		c.writeGoAway(c.lastID, wire.ErrCodeNo)
		c.endIfDrained()
	}
}

// control implements side.
func (c *Client) control(f wire.Frame) {
	ping, ok := f.(*wire.PingFrame)
	if ok && ping.Data[7] != wakingPing && !c.warned.IsZero() {
		c.refuseStreams()
	}
}

// check implements side.
func (c *Client) check(now time.Time) {
	c.retire()
	if c.warned.IsZero() || c.final {
		return
	}
	c.active = true
	if now.Sub(c.warned) >= drainGrace {
		c.refuseStreams()
	}
}
