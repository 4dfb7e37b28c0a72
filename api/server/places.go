package server

import (
	"log/slog"
	"net"
	"sync/atomic"
	"time"
)

// mostConnections bounds what a listener has open at once by the memory that connections take, some 50 KiB each.
const mostConnections = 65_536

// defaultConnections leaves a fifth of the files that this process may open to the region and its data, however many clients there are.
func defaultConnections() int {
	if files := openFiles(); files > 0 {
		return int(min(files*2/5, mostConnections))
	}
	return mostConnections
}

// places is a listener with so many connections at once. Who comes over that is refused at once, and has other nodes to go to.
type places struct {
	net.Listener
	most   int64
	open   atomic.Int64
	log    *slog.Logger
	warned time.Time
}

func withPlaces(l net.Listener, most int, log *slog.Logger) net.Listener {
	return &places{Listener: l, most: int64(most), log: log}
}

func (p *places) Accept() (net.Conn, error) {
	for {
		conn, err := p.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if p.open.Add(1) <= p.most {
			return &placedConn{Conn: conn, open: &p.open}, nil
		}
		p.open.Add(-1)
		_ = conn.Close()
		if now := time.Now(); now.Sub(p.warned) > time.Minute {
			p.warned = now
			p.log.Warn("rejecting connections: the connection limit is reached", "listener", p.Addr().String(), "limit", p.most)
		}
	}
}

// placedConn has its place until it is closed.
type placedConn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
}

func (c *placedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

// CloseWrite lets net/http end an answer before it has read the whole request, so that the client gets the answer.
func (c *placedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}
