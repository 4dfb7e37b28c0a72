package connections

import (
	"bytes"
	"net"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"supercluster/internal/base/stack"
	"supercluster/xds/resources"
)

// handshakes bounds the TLS handshakes that compute at the same time. Thousands of runnable goroutines would delay Raft and
// every other call by seconds. A handshake has a turn only between a read and its next read or write, so a slow client never
// holds one.
//
// Proxies and other clients wait in separate lines, which alternate, so writes and heartbeats do not wait for a whole fleet.
// In each line, handshakes that have begun go first. Of the others the newest goes first, since under overload the clients of the
// oldest have given up.
type handshakes struct {
	mu   sync.Mutex
	free int
	// lines has those of API clients, and then those of proxies. next is the one that gets the next turn, unless it is empty.
	lines [2]line
	next  int
}

// line has the connections that wait, oldest first.
type line struct{ begun, fresh []*pacedConn }

// pop removes and returns the next connection, or nil.
func (l *line) pop() (c *pacedConn) {
	switch last := len(l.fresh) - 1; {
	case len(l.begun) > 0:
		c, l.begun[0], l.begun = l.begun[0], nil, l.begun[1:]
	case last >= 0:
		c, l.fresh[last], l.fresh = l.fresh[last], nil, l.fresh[:last]
	}
	return c
}

// take waits for a turn. It returns false if the connection was dropped instead.
func (h *handshakes) take(c *pacedConn) bool {
	h.mu.Lock()
	l := &h.lines[0]
	if c.proxy {
		l = &h.lines[1]
	}
	switch {
	case h.free > 0:
		h.free--
		h.mu.Unlock()
		return true
	case c.answered:
		l.begun = append(l.begun, c)
	default:
		l.fresh = append(l.fresh, c)
	}
	h.mu.Unlock()
	return <-c.turn
}

func (h *handshakes) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for range h.lines {
		c := h.lines[h.next].pop()
		h.next = 1 - h.next
		if c != nil {
			c.turn <- true
			return
		}
	}
	h.free++
}

// dropOldest closes the connection that has waited longest to begin in the longer line, and reports whether there was one.
func (h *handshakes) dropOldest() bool {
	h.mu.Lock()
	l := &h.lines[1]
	if len(h.lines[0].fresh) > len(l.fresh) {
		l = &h.lines[0]
	}
	if len(l.fresh) == 0 {
		h.mu.Unlock()
		return false
	}
	c := l.fresh[0]
	l.fresh[0], l.fresh = nil, l.fresh[1:]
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
	// proxy is set if its ClientHello has the ALPN protocol of proxies. A client that lies only chooses its line.
	proxy bool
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
	c.proxy = c.proxy || !c.answered && bytes.Contains(p[:n], []byte(resources.ProxyALPN))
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
	stack.Reserve()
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
