package connections

import (
	"net"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
)

// handshakes bounds the TLS handshakes that compute at the same time. Thousands of runnable goroutines would delay Raft and
// every other call by seconds. A handshake has a turn only between a read and its next read or write, so a slow client never
// holds one.
//
// Handshakes that have begun go first. Of the others the newest goes first, since under overload the clients of the oldest
// have given up.
type handshakes struct {
	mu           sync.Mutex
	free         int
	begun, fresh []*pacedConn // waiting, oldest first
}

// take waits for a turn. It returns false if the connection was dropped instead.
func (h *handshakes) take(c *pacedConn) bool {
	h.mu.Lock()
	switch {
	case h.free > 0:
		h.free--
		h.mu.Unlock()
		return true
	case c.answered:
		h.begun = append(h.begun, c)
	default:
		h.fresh = append(h.fresh, c)
	}
	h.mu.Unlock()
	return <-c.turn
}

func (h *handshakes) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch last := len(h.fresh) - 1; {
	case len(h.begun) > 0:
		h.begun[0].turn <- true
		h.begun[0], h.begun = nil, h.begun[1:]
	case last >= 0:
		h.fresh[last].turn <- true
		h.fresh[last], h.fresh = nil, h.fresh[:last]
	default:
		h.free++
	}
}

// dropOldest closes the connection that has waited longest to begin, and reports whether there was one.
func (h *handshakes) dropOldest() bool {
	h.mu.Lock()
	if len(h.fresh) == 0 {
		h.mu.Unlock()
		return false
	}
	c := h.fresh[0]
	h.fresh[0], h.fresh = nil, h.fresh[1:]
	h.mu.Unlock()
	_ = c.Close()
	c.turn <- false
	return true
}

// pacedConn is the connection below TLS. Only the goroutine of the handshake uses it until done is set.
type pacedConn struct {
	net.Conn
	handshakes              *handshakes
	turn                    chan bool
	hasTurn, answered, done bool
	// deadline is that of the handshake. Time spent waiting for a turn does not count, once the server has begun.
	deadline time.Time
}

func (c *pacedConn) Read(p []byte) (int, error) {
	if c.done {
		return c.Conn.Read(p)
	}
	c.yield()
	n, err := c.Conn.Read(p)
	if err != nil {
		return n, err
	}
	began := time.Now()
	if c.hasTurn = c.handshakes.take(c); !c.hasTurn {
		return 0, net.ErrClosed
	}
	if !c.answered && time.Now().After(c.deadline) {
		return 0, os.ErrDeadlineExceeded // its client has probably given up
	}
	c.deadline = c.deadline.Add(time.Since(began))
	return n, c.SetDeadline(c.deadline)
}

func (c *pacedConn) Write(p []byte) (int, error) {
	if !c.done {
		c.yield()
		c.answered = true
	}
	return c.Conn.Write(p)
}

func (c *pacedConn) yield() {
	if c.hasTurn {
		c.hasTurn = false
		c.handshakes.release()
	}
}

// PaceHandshakes returns credentials whose handshakes use at most half of the cores. timeout is the server's
// connection timeout, whose deadline gRPC clears after the handshake.
func (t *Table) PaceHandshakes(inner credentials.TransportCredentials, timeout time.Duration) credentials.TransportCredentials {
	return &pacedCredentials{inner, &t.handshakes, timeout}
}

type pacedCredentials struct {
	credentials.TransportCredentials
	handshakes *handshakes
	timeout    time.Duration
}

func (p *pacedCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &pacedConn{Conn: raw, handshakes: p.handshakes, turn: make(chan bool, 1), deadline: time.Now().Add(p.timeout)}
	defer func() {
		c.yield()
		c.done = true
	}()
	secure, info, err := p.TransportCredentials.ServerHandshake(c)
	return poolReads(secure, raw), info, err
}

func (p *pacedCredentials) Clone() credentials.TransportCredentials {
	return &pacedCredentials{p.TransportCredentials.Clone(), p.handshakes, p.timeout}
}
