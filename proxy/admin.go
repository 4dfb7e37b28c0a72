package proxy

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/net/netutil"

	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/overview"
)

const (
	adminConnections  = 128
	adminScrapes      = 4
	adminReadTimeout  = 5 * time.Second
	adminTimeout      = 30 * time.Second
	adminDrain        = time.Second
	maxProfileSeconds = 300
)

// admin is the admin interface. Its methods are valid on nil.
type admin struct {
	socket           net.Listener
	server           *http.Server
	accepting, conns sync.WaitGroup
}

func (e *engine) startAdmin() (a *admin, err error) {
	if e.Admin == "" {
		return a, nil
	}
	socket, err := e.listeners.Sockets().Listen(e.Admin)
	if err != nil {
		return nil, err
	}
	if at, ok := socket.Addr().(*net.TCPAddr); ok {
		e.clusters.Admin = at.AddrPort()
	}
	a = &admin{socket: netutil.LimitListener(socket, adminConnections)}
	a.server = &http.Server{
		Handler: e.adminHandler(), ConnState: a.count, ErrorLog: slog.NewLogLogger(e.Log.Handler(), slog.LevelWarn),
		ReadTimeout: adminReadTimeout, WriteTimeout: adminTimeout, IdleTimeout: adminTimeout, MaxHeaderBytes: 16 << 10,
	}
	if e.Files != nil { // with servers, the owner of any namespace could register this address
		routed := e.newRoutedStatus(a.server)
		e.clusters.DialAdmin, e.parts = routed.dial, append(e.parts, lifecycle.Part{Name: "status", Run: routed.run})
	}
	a.accepting.Go(func() { _ = a.server.Serve(a.socket) })
	return a, nil
}

func (a *admin) count(_ net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		a.conns.Add(1)
	case http.StateClosed:
		a.conns.Done()
	default:
	}
}

func (a *admin) address() string {
	if a == nil {
		return ""
	}
	return a.socket.Addr().String()
}

// stop may be called repeatedly. It avoids Server.Shutdown, which drops the first request of a connection
// that has just been accepted.
func (a *admin) stop() {
	if a == nil {
		return
	}
	_ = a.socket.Close()
	a.accepting.Wait()
	a.server.SetKeepAlivesEnabled(false)
	defer time.AfterFunc(adminDrain, func() { _ = a.server.Close() }).Stop()
	a.conns.Wait()
}

func (e *engine) adminHandler() http.Handler {
	e.metrics.MustRegister(e.stats, e.certs, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	e.metrics.MustRegister(overview.Metrics(e.health))
	metrics := promhttp.HandlerFor(e.metrics, promhttp.HandlerOpts{MaxRequestsInFlight: adminScrapes})
	mux := http.NewServeMux()
	mux.HandleFunc("GET /ready", e.serveReady)
	mux.HandleFunc("GET /readyz", e.serveReady)
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })
	mux.Handle("GET /status", localStatus(overview.Handler(e.status)))
	mux.Handle("GET /metrics", metrics)
	mux.Handle("GET /stats/prometheus", metrics)
	// The command line is left out, since it can contain a token.
	mux.Handle("GET /debug/pprof/", localProfile(pprof.Index))
	mux.Handle("GET /debug/pprof/profile", localProfile(pprof.Profile))
	mux.Handle("GET /debug/pprof/trace", localProfile(pprof.Trace))
	return mux
}

func (e *engine) isReady() bool {
	return !e.listeners.Empty() && e.ready.Load() && !e.identityExpired()
}

func (e *engine) serveReady(w http.ResponseWriter, _ *http.Request) {
	if !e.isReady() {
		http.Error(w, "not ready: the proxy is starting or draining, or has no listener", http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "LIVE\n") // as Envoy responds
}

// localProfile restricts a profile to this machine. A request that a proxy has forwarded is not local.
func localProfile(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr)
		seconds, _ := strconv.ParseFloat(r.FormValue("seconds"), 64)
		switch {
		case !peer.Addr().IsLoopback() || r.Header.Get("X-Forwarded-For")+r.Header.Get("X-Forwarded-Proto") != "":
			http.Error(w, "profiles are only available from a loopback address", http.StatusForbidden)
		case seconds > maxProfileSeconds:
			http.Error(w, "seconds must be at most "+strconv.Itoa(maxProfileSeconds), http.StatusBadRequest)
		default:
			serve(w, r)
		}
	}
}
