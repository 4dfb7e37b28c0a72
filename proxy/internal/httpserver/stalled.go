package httpserver

import (
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"

	"supercluster/proxy/internal/message"
)

// stallGrace lets the graceful idle timeout of the server come first.
const stallGrace = 2 * time.Second

// closeWhenStalled closes the connection once it has had no request for one to two idle timeouts. The servers
// never consider it idle while it has a stream whose headers do not end, or whose last bytes the client does not accept.
func (s *streams) closeWhenStalled() (stop func()) {
	idle := s.server.settings.Load().Idle
	if idle == 0 {
		return func() {}
	}
	var mu sync.Mutex
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(idle+stallGrace, func() {
		mu.Lock()
		defer mu.Unlock()
		if s.stalled() {
			s.disconnect()
		} else if timer != nil {
			timer.Reset(idle + stallGrace)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		timer.Stop()
		timer = nil
	}
}

// stalled reports whether no request has been in progress since the last call.
func (s *streams) stalled() bool {
	if !s.running.TryLock() {
		return false
	}
	defer s.running.Unlock()
	return !s.served.Swap(false)
}

// timedHeaders applies message.HeadersTimeout to an HTTP/2 connection, for which the server has no setting. It only
// follows the boundaries of frames.
type timedHeaders struct {
	net.Conn
	// header has the first filled bytes of the current frame, and left is the unread part of its payload.
	header       [9]byte
	filled, left int
	// open is set within a block of headers, and timed once that block has a deadline.
	open, timed bool
}

func newTimedHeaders(c net.Conn) *timedHeaders {
	t := &timedHeaders{Conn: c, left: len(http2.ClientPreface)}
	t.filled = len(t.header)
	return t
}

func (c *timedHeaders) Read(p []byte) (int, error) {
	if c.open && !c.timed {
		c.timed = true
		_ = c.SetReadDeadline(time.Now().Add(message.HeadersTimeout))
	}
	n, err := c.Conn.Read(p)
	for rest := p[:n]; len(rest) > 0; {
		rest = c.skipFrame(rest)
	}
	return n, err
}

// skipFrame returns the bytes that follow the current frame.
func (c *timedHeaders) skipFrame(p []byte) []byte {
	if h := &c.header; c.filled < len(h) {
		n := copy(h[c.filled:], p)
		if c.filled += n; c.filled < len(h) {
			return nil
		}
		p, c.left = p[n:], int(h[0])<<16|int(h[1])<<8|int(h[2])
		c.open = c.open || http2.FrameType(h[3]) == http2.FrameHeaders
	}
	n := min(c.left, len(p))
	if c.left -= n; c.left > 0 {
		return nil
	}
	if c.filled = 0; http2.Flags(c.header[4]).Has(http2.FlagHeadersEndHeaders) {
		if c.timed {
			_ = c.SetReadDeadline(time.Time{})
		}
		c.open, c.timed = false, false
	}
	return p[n:]
}
