// Package httpserver serves the connections of the built-in proxy's clients with HTTP/1, HTTP/2 or HTTP/3, and
// passes their requests to one message.Handler. A Server is safe for concurrent use.
package httpserver

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/http1"
	"supercluster/proxy/internal/message"
)

// Server serves the connections of one socket.
type Server struct {
	settings atomic.Pointer[http1.Settings]
	draining context.Context
	drain    context.CancelFunc
}

// New returns a server, which must be configured before it serves.
func New() *Server {
	s := &Server{}
	s.draining, s.drain = context.WithCancel(context.Background())
	return s
}

// Configure sets the handler for the next request of every connection, and the time after which a connection
// without requests is closed. 0 is never.
func (s *Server) Configure(h message.Handler, idle time.Duration) {
	before := s.settings.Load()
	s.settings.Store(&http1.Settings{Handler: h, Idle: idle, NoKeepAlive: before != nil && before.NoKeepAlive})
}

// DisableKeepAlive asks HTTP/1 and HTTP/2 clients to leave with their next response. Unlike Drain, it lets every
// new connection send a request. It must not be called concurrently with Configure.
func (s *Server) DisableKeepAlive() {
	next := *s.settings.Load()
	next.NoKeepAlive = true
	s.settings.Store(&next)
}

// Drain makes all present and future connections end after their requests. It does not wait.
func (s *Server) Drain() { s.drain() }

// ServeConn serves a connection with HTTP/1 or HTTP/2, and closes it.
func (s *Server) ServeConn(c net.Conn, info *message.Conn) {
	defer c.Close()
	c = rawio.Direct(c)
	client := http1.NewClient(c, info, &s.settings)
	defer context.AfterFunc(s.draining, client.Drain)()
	if preface := client.Serve(); preface != nil {
		s.serveHTTP2(&rawio.Replayed{Conn: c, Pending: preface}, info)
	}
}
