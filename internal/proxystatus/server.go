// Package proxystatus serves the status port of `proxy run`: the readiness of the proxy, the probes of its
// application, and the request to drain.
//
// The port has no authentication, and intentions do not protect it. A caller therefore cannot choose what a probe
// sends, and never sees what the application returned. A Server is safe for concurrent use.
package proxystatus

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/net/netutil"
)

const (
	maxConnections = 1024
	// maxPerAddress keeps one client from locking out the kubelet, which would restart the application.
	maxPerAddress  = 64
	maxHeaderBytes = 16 << 10
	readTimeout    = 5 * time.Second
)

// Server holds the state of a proxy, and serves it over HTTP.
type Server struct {
	probes  Probes
	leaving chan struct{}

	mu sync.Mutex
	// reason says why the proxy is not ready. It is empty if it is.
	reason string
	left   bool
	open   map[netip.Addr]int
}

// New returns the server of a proxy that is starting.
func New(probes Probes) *Server {
	return &Server{probes: probes, leaving: make(chan struct{}), reason: "starting", open: map[netip.Addr]int{}}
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

// Leaving returns a channel that is closed when a drain is requested.
func (s *Server) Leaving() <-chan struct{} { return s.leaving }

// Run serves until ctx ends, and closes the listener.
func (s *Server) Run(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /live", func(w http.ResponseWriter, _ *http.Request) { respond(w, "") })
	mux.HandleFunc("GET /ready", s.serveReady)
	mux.HandleFunc("GET /probe/{name...}", s.serveProbe)
	mux.HandleFunc("POST /drain", s.serveDrain)
	// A connection has one small response, so writing cannot block.
	server := &http.Server{Handler: mux, ReadTimeout: readTimeout, MaxHeaderBytes: maxHeaderBytes, ConnState: s.count}
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(netutil.LimitListener(l, maxConnections)); ctx.Err() == nil {
		return err
	}
	return nil
}

// count closes the connections that exceed the limit of their address.
func (s *Server) count(c net.Conn, state http.ConnState) {
	from := hostOf(c.RemoteAddr().String())
	s.mu.Lock()
	defer s.mu.Unlock()
	switch state {
	case http.StateNew:
		if s.open[from]++; s.open[from] > maxPerAddress {
			_ = c.Close()
		}
	case http.StateClosed:
		if s.open[from]--; s.open[from] == 0 {
			delete(s.open, from)
		}
	default:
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
	respond(w, reason)
}

func (s *Server) serveProbe(w http.ResponseWriter, r *http.Request) {
	p, ok := s.probes[r.PathValue("name")]
	if !ok {
		http.NotFound(w, r)
		return
	}
	local := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	respond(w, p.run(r.Context(), hostOf(local.String()), r.UserAgent()))
}

func (s *Server) serveDrain(w http.ResponseWriter, r *http.Request) {
	// A proxy or a browser on this machine acts for someone else.
	indirect := r.Header.Get("X-Forwarded-For")+r.Header.Get("X-Forwarded-Proto")+r.Header.Get("Origin") != ""
	if indirect || !hostOf(r.RemoteAddr).IsLoopback() {
		http.Error(w, "a drain can only be requested from a loopback address", http.StatusForbidden)
		return
	}
	s.mu.Lock()
	if !s.left {
		s.left, s.reason = true, "draining"
		close(s.leaving)
	}
	s.mu.Unlock()
	w.WriteHeader(http.StatusAccepted)
}
