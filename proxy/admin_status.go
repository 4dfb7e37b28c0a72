package proxy

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"supercluster/xds/routing"
)

// localStatus restricts the page to this machine, because it reveals more than the metrics, for which the port may be open.
// Another name in the Host header means that a foreign site has pointed its DNS record here, to read the page in a browser.
func localStatus(page http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		peer, _ := netip.ParseAddrPort(r.RemoteAddr)
		host := routing.HostName(r.Host)
		_, notAddress := netip.ParseAddr(strings.Trim(host, "[]"))
		forwarded := slices.ContainsFunc([]string{"X-Forwarded-For", "X-Forwarded-Proto", "X-Real-Ip", "Forwarded", "Via"},
			func(name string) bool { return r.Header[name] != nil })
		switch {
		case !peer.Addr().IsLoopback() || forwarded:
			http.Error(w, "the status is only available from a loopback address; use an SSH tunnel, "+
				"or with --file a route to the admin address that has an access policy", http.StatusForbidden)
		case notAddress != nil && host != "localhost" && host != "":
			http.Error(w, "the status is only available with localhost or an IP address in the URL", http.StatusForbidden)
		default:
			page.ServeHTTP(w, r)
		}
	}
}

// routedStatus serves the page, the metrics and the state of services to the routes that lead to the admin address. Their connections
// never reach that port, where they would pass for local ones. It is a net.Listener for its own server.
type routedStatus struct {
	server *http.Server
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func (e *engine) newRoutedStatus(like *http.Server) *routedStatus {
	mux := http.NewServeMux()
	page := e.scopedStatus()
	mux.Handle("GET /status", page)
	mux.Handle("GET /status/{$}", page) // what a rewrite of the prefix / yields
	mux.Handle("GET /metrics", promhttp.HandlerFor(e.metrics, promhttp.HandlerOpts{MaxRequestsInFlight: adminScrapes}))
	mux.HandleFunc("/ready/services", e.serveServicesReady) // load balancers also ask with OPTIONS
	s := &routedStatus{conns: make(chan net.Conn), closed: make(chan struct{}), server: &http.Server{
		Handler: mux, ErrorLog: like.ErrorLog, ReadTimeout: like.ReadTimeout, WriteTimeout: like.WriteTimeout,
	}}
	s.server.SetKeepAlivesEnabled(false)
	s.close = sync.OnceFunc(func() { close(s.closed) })
	return s
}

// dial implements upstream.Set.DialAdmin.
func (s *routedStatus) dial() (net.Conn, error) {
	near, far, err := socketPair()
	if err != nil {
		return nil, err
	}
	select {
	case s.conns <- far:
		return near, nil
	case <-s.closed:
		return nil, cmp.Or(near.Close(), far.Close(), net.ErrClosed)
	}
}

func socketPair() (near, far net.Conn, err error) {
	syscall.ForkLock.RLock() // no child may inherit these descriptors
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	a, b := os.NewFile(uintptr(fds[0]), "status"), os.NewFile(uintptr(fds[1]), "status")
	defer a.Close()
	defer b.Close()
	if near, err = net.FileConn(a); err != nil {
		return nil, nil, err
	}
	if far, err = net.FileConn(b); err != nil {
		_ = near.Close()
	}
	return near, far, err
}

// Accept implements net.Listener.
func (s *routedStatus) Accept() (net.Conn, error) {
	select {
	case conn := <-s.conns:
		return conn, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (s *routedStatus) Close() error {
	s.close()
	return nil
}

// Addr implements net.Listener.
func (s *routedStatus) Addr() net.Addr { return &net.UnixAddr{Net: "unix"} }

// run serves until ctx ends.
func (s *routedStatus) run(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { _ = s.server.Close() })()
	_ = s.server.Serve(s) // it ends only when it is closed
	return nil
}
