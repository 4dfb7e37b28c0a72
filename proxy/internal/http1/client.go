package http1

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/proxy/internal/message"
)

const (
	// drainGrace is how long a draining connection waits for another request, which may be on its way.
	drainGrace = time.Second
	// lingerTime is how long input is discarded after the last response. Closing a socket with unread input
	// resets the connection, and the client could lose that response.
	lingerTime = time.Second
	// maxEmptyLines may precede a request.
	maxEmptyLines = 4
)

// Settings apply to the next request of a connection.
type Settings struct {
	Handler message.Handler
	// Idle is how long a connection waits for a request. 0 is forever.
	Idle time.Duration
	// NoKeepAlive ends each connection after its next response.
	NoKeepAlive bool
}

// Client is the connection of a client.
type Client struct {
	reader   reader
	info     *message.Conn
	settings *atomic.Pointer[Settings]
	draining atomic.Bool

	mu   sync.Mutex
	idle bool
}

// NewClient returns the codec of a new connection.
func NewClient(conn net.Conn, info *message.Conn, settings *atomic.Pointer[Settings]) *Client {
	return &Client{reader: reader{conn: conn}, info: info, settings: settings}
}

// Drain ends the connection after its current or next request. Any goroutine may call it.
func (c *Client) Drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.draining.Swap(true) && c.idle {
		_ = c.reader.conn.SetReadDeadline(time.Now().Add(drainGrace))
	}
}

// Serve responds to requests until the caller must close the connection. If the client starts with the
// preface of HTTP/2 instead, Serve returns the bytes that it has read.
func (c *Client) Serve() (http2 []byte) {
	for first, emptyLines := true, 0; c.awaitRequest(); first = false {
		x := &exchange{client: c, request: message.Request{Conn: c.info}}
		switch err := x.readRequest(); {
		case err == nil:
			emptyLines = 0
		case errors.Is(err, errEmptyLine) && emptyLines < maxEmptyLines:
			emptyLines++
			continue
		case errors.Is(err, errHTTP2) && first:
			http2 = make([]byte, c.reader.available())
			_, _ = io.ReadFull(c.reader.buffer, http2)
			c.reader.release()
			return http2
		default:
			c.reject(x, err)
			return nil
		}
		if !x.serve(c.settings.Load().Handler) {
			c.abort(x.http11)
			return nil
		}
		if !x.persists {
			c.linger()
			return nil
		}
	}
	return nil
}

func (c *Client) awaitRequest() bool {
	var deadline time.Time
	c.mu.Lock()
	if c.draining.Load() {
		deadline = time.Now().Add(drainGrace)
	} else if idle := c.settings.Load().Idle; idle > 0 {
		deadline = time.Now().Add(idle)
	}
	c.idle = true
	_ = c.reader.conn.SetReadDeadline(deadline)
	c.mu.Unlock()
	err := c.reader.await()
	c.mu.Lock()
	c.idle = false
	c.mu.Unlock()
	return err == nil
}

// reject responds to something that is not a request.
func (c *Client) reject(x *exchange, err error) {
	status := http.StatusBadRequest
	switch {
	case errors.Is(err, errTooLarge):
		status = http.StatusRequestHeaderFieldsTooLarge
	case errors.Is(err, os.ErrDeadlineExceeded):
		status = http.StatusRequestTimeout
	case c.reader.failure != nil && !errors.Is(err, ErrMalformed):
		return
	}
	r, w := &x.request, writer{conn: c.reader.conn}
	r.Protocol, r.Start, r.Client, x.persists = "HTTP/1.1", time.Now(), c.info.Remote, false
	res := r.Fail("DPE", status, http.StatusText(status))
	x.Interrupt()
	_ = x.respond(&w, res)
	r.Sent = w.sent
	c.settings.Load().Handler.Finish(r, res)
	c.linger()
}

func (c *Client) linger() {
	conn := c.reader.conn
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = conn.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.Copy(io.Discard, conn)
	}
}

// abort closes the connection so that the client can tell that the response is incomplete. Without the
// framing of HTTP/1.1, only a reset shows that.
func (c *Client) abort(framed bool) {
	conn := c.reader.conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if socket, ok := conn.(interface{ SetLinger(seconds int) error }); ok && !framed {
		_ = socket.SetLinger(0)
	}
	_ = conn.Close()
}
