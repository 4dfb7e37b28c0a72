// Package connections divides the file descriptors of a server among its clients.
//
// The gRPC listener may use two fifths of the open-file limit, and the HTTP listeners together another two fifths. The rest is
// left to Raft, storage, federation and health checks. Proxies may use seven eighths of the gRPC connections, so that API clients
// can connect however many proxies there are.
package connections

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// maxConnections caps the open connections of a listener. Each one takes about 50 KiB.
const maxConnections = 65_536

// Default returns how many connections the gRPC listener may have, and how many the HTTP listeners together.
func Default() int {
	if files := openFiles(); files > 0 {
		return int(min(files/5*2, maxConnections))
	}
	return maxConnections
}

// ForProxies returns how many of the connections of a gRPC listener proxies may use.
func ForProxies(all int) int { return all - all/8 }

// limitListener limits concurrent connections. It closes excess connections immediately, so that their
// clients can try another node.
type limitListener struct {
	net.Listener
	most   int64
	open   *atomic.Int64
	table  *Table // nil for HTTP
	log    *slog.Logger
	warned time.Time
}

// Limit returns a listener that allows most connections. Listeners with the same counter share the limit.
func Limit(l net.Listener, most int, open *atomic.Int64, log *slog.Logger) net.Listener {
	return &limitListener{Listener: l, most: int64(most), open: open, log: log}
}

func (l *limitListener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.open.Add(1) <= l.most || l.table != nil && l.table.makeRoom() {
			c := &conn{Conn: raw, open: l.open, table: l.table}
			if l.table != nil {
				c.Conn = writeDirectly(raw)
				l.table.byAddress.Store(raw.RemoteAddr(), c)
			}
			return c, nil
		}
		l.open.Add(-1)
		_ = raw.Close()
		if now := time.Now(); now.Sub(l.warned) > time.Minute {
			l.warned = now
			l.log.Warn("rejecting connections: the connection limit is reached", "listener", l.Addr().String(), "limit", l.most)
		}
	}
}

// conn counts toward the limit until it is closed.
type conn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool

	table *Table
	// proxy is set once it counts toward the connections of proxies.
	proxy atomic.Bool
	// calls are the running calls of a proxy, and streams the discovery streams among them.
	calls, streams atomic.Int32
	// usedUntil is when it may count as idle, in Unix nanoseconds.
	usedUntil atomic.Int64
	// closing is set while a timer runs that may close it, and refusing if it accepts no calls in the meantime.
	closing, refusing atomic.Bool
}

func (c *conn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
		if c.table != nil {
			c.table.forget(c)
		}
	}
	return c.Conn.Close()
}

// Write closes a gRPC connection after a timeout. gRPC expects its next read to fail too, but a write that misses the deadline of
// the handshake leaves a connection that receives calls and never answers.
func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if c.table != nil && errors.Is(err, os.ErrDeadlineExceeded) {
		_ = c.Close()
	}
	return n, err
}

// CloseWrite lets net/http end an answer before it has read the whole request, so that the client gets the answer.
func (c *conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
