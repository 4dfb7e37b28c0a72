package programs

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
)

// gate is a proxy that holds back watches until it is opened, so that a test can let them expire.
type gate struct {
	url string
	// held is closed when the first watch arrives.
	held, opened chan struct{}
	// lists counts the other requests.
	lists atomic.Int32
}

// startGate speaks HTTP/1.1 to an https target, and otherwise HTTP/2, which gRPC requires.
func startGate(s *session, target string, isWatch func(*http.Request) bool) *gate {
	to, err := url.Parse(target)
	s.Must(err)
	var protocols http.Protocols
	protocols.SetHTTP1(to.Scheme == "https")
	protocols.SetUnencryptedHTTP2(true)
	transport := &http.Transport{Protocols: &protocols, TLSClientConfig: &tls.Config{RootCAs: s.region.ca.Pool()}}
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }, Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
	g := &gate{held: make(chan struct{}), opened: make(chan struct{})}
	hold := sync.OnceFunc(func() { close(g.held) })
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isWatch(r) {
			hold()
			select {
			case <-g.opened:
			case <-r.Context().Done():
			}
		} else {
			g.lists.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	server.Config.Protocols = new(protocols)
	server.Config.Protocols.SetHTTP1(true)
	server.Start()
	s.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	g.url = server.URL
	return g
}

// awaitWatch returns when a watch is being held back.
func (g *gate) awaitWatch(s *session) {
	select {
	case <-g.held:
	case <-s.ctx().Done():
		s.Fatal("the provider has not started a watch")
	}
}
