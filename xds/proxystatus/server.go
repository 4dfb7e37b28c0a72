// Package proxystatus serves the status port of `proxy run`: the readiness of the proxy, the probes of its
// application, and the request to drain.
//
// Only a drain is authenticated, and intentions do not apply. A caller therefore cannot choose what a probe
// sends, and never sees what the application returned. A Server is safe for concurrent use.
package proxystatus

import (
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxConnections = 1024
	maxHeaderBytes = 16 << 10
	readTimeout    = 5 * time.Second
)

// Server holds the state of a proxy, and serves it over HTTP.
type Server struct {
	probes  Probes
	leaving chan struct{}
	secret  string
	hung    atomic.Bool
	running sharedRuns

	mu sync.Mutex
	// reason says why the proxy is not ready. It is empty if it is.
	reason string
	left   bool
	// conns are the open connections, oldest first, and open counts them by address.
	conns []connection
	open  map[netip.Addr]int
}

type connection struct {
	net.Conn
	from netip.Addr
	// cancel ends the handler, which does not notice the close if it has unread input.
	cancel context.CancelFunc
}

// New returns the server of a proxy that is starting.
func New(probes Probes) *Server {
	return &Server{probes: probes, leaving: make(chan struct{}), secret: rand.Text(), reason: "starting", open: map[netip.Addr]int{}}
}

// Ready makes /ready succeed, unless a drain was requested.
func (s *Server) Ready() { s.NotReady("") }

// NotReady makes /ready fail with a reason, which anyone can read.
func (s *Server) NotReady(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.left {
		s.reason = reason
	}
}

// SetHung makes /live and /ready fail, or undoes that.
func (s *Server) SetHung(hung bool) { s.hung.Store(hung) }

func (s *Server) liveProblem() string {
	if s.hung.Load() {
		return "the proxy does not respond"
	}
	return ""
}

// Leaving returns a channel that is closed when a drain is requested.
func (s *Server) Leaving() <-chan struct{} { return s.leaving }

// Run serves until ctx ends, and closes the listener.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /live", func(w http.ResponseWriter, _ *http.Request) { respond(w, s.liveProblem()) })
	mux.HandleFunc("GET /ready", s.serveReady)
	mux.HandleFunc("GET /probe/{name...}", func(w http.ResponseWriter, r *http.Request) { s.serveProbe(ctx, w, r) })
	mux.HandleFunc("POST /drain", s.serveDrain)
	// A connection has one small response, so writing cannot block.
	server := &http.Server{Handler: mux, ReadTimeout: readTimeout, MaxHeaderBytes: maxHeaderBytes, ConnContext: s.admit, ConnState: s.release}
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

// admit enforces the limit by closing the oldest connection of the address that has the most. Refusing new
// connections would lock out the kubelet, which would restart the application. It does not count by
// sourcelimit.Source, because the kubelet can share its IPv6 /64 with the pods of its node.
func (s *Server) admit(ctx context.Context, c net.Conn) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) == maxConnections {
		most := slices.Max(slices.Collect(maps.Values(s.open)))
		s.closeFirst(func(o connection) bool { return s.open[o.from] == most })
	}
	ctx, cancel := context.WithCancel(ctx)
	from := hostOf(c.RemoteAddr().String())
	s.conns = append(s.conns, connection{c, from, cancel})
	s.open[from]++
	return ctx
}

func (s *Server) release(c net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.closeFirst(func(o connection) bool { return o.Conn == c })
	}
}

// closeFirst closes and forgets the oldest connection that matches. The caller holds mu.
func (s *Server) closeFirst(match func(connection) bool) {
	at := slices.IndexFunc(s.conns, match)
	if at < 0 {
		return
	}
	c := s.conns[at]
	_ = c.Close() // it may be closed already
	c.cancel()
	s.conns = slices.Delete(s.conns, at, at+1)
	if s.open[c.from]--; s.open[c.from] == 0 {
		delete(s.open, c.from)
	}
}

func hostOf(address string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(address) // the address of a TCP socket is valid
	return parsed.Addr().Unmap()
}

func respond(w http.ResponseWriter, problem string) {
	if problem != "" {
		http.Error(w, problem, http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}

func (s *Server) serveReady(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	reason := s.reason
	s.mu.Unlock()
	respond(w, cmp.Or(reason, s.liveProblem()))
}

func (s *Server) serveProbe(serving context.Context, w http.ResponseWriter, r *http.Request) {
	p, ok := s.probes[r.PathValue("name")]
	if !ok {
		http.NotFound(w, r)
		return
	}
	local, agent := hostOf(r.Context().Value(http.LocalAddrContextKey).(net.Addr).String()), r.UserAgent()
	respond(w, s.running.do(r.Context(), r.PathValue("name")+" "+local.String(), func() string { return p.run(serving, local, agent) }))
}
