package httpserver

//lint:file-ignore SA1019 net/http's own HTTP/2 cannot serve a single connection.

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"supercluster/test/testutil/wait"
)

// peerOf starts a request that stays open, and returns the address from which the backend has received it.
func (p *proxy) peerOf(padding int) string {
	r := p.get("/open")
	r.Header.Set("Padding", strings.Repeat("x", padding))
	return p.send(r).Header.Get("Peer")
}

func revealPeer(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Peer", r.RemoteAddr)
	if r.URL.Path == "/open" {
		flush(w, "")
		<-r.Context().Done()
	}
}

func TestClientsShareHTTP2ConnectionsOnlyAtTheLimits(t *testing.T) {
	p := start(t, h2, h2)
	p.cluster("web", `circuit_breakers { thresholds { max_connections { value: 200 } } }`, p.newBackend(revealPeer))
	idle := p.expect(p.get("/"), 200, "").Header.Get("Peer")
	p.awaitFinished(0)
	p.client = p.newClient()
	equal(t, "an idle connection serves another client", p.peerOf(0), idle)
	equal(t, "a client uses its connection again", p.peerOf(0), idle)
	peers := map[string]bool{idle: true}
	for range 99 {
		p.client = p.newClient()
		peers[p.peerOf(0)] = true
	}
	equal(t, "connections for 100 clients", len(peers), 100)
	large := p.peerOf(11_000)
	equal(t, "a request with large headers is with others", peers[large], false)
	for range 20 {
		p.client = p.newClient()
		equal(t, "a further client shares", peers[p.peerOf(0)], true)
	}
}

func TestClientsShareHTTP2ConnectionWithinTheBounds(t *testing.T) {
	p := start(t, h2, h2)
	p.cluster("web", `circuit_breakers { thresholds { max_connections { value: 1 } } }`, p.newBackend(revealPeer))
	first := p.peerOf(0)
	p.client = p.newClient()
	equal(t, "connection of another client", p.peerOf(0), first)
	equal(t, "connection for large headers", p.peerOf(11_000), first)
}

func TestWebSocketFallsBackToHTTP1(t *testing.T) {
	p := start(t, h1, h2)
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}}
	p.cluster("web", `transport_socket { name: "envoy.transport_sockets.tls" typed_config {
		[type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext] { common_tls_context {
		alpn_protocols: "h2" tls_params { tls_minimum_protocol_version: TLSv1_2 tls_maximum_protocol_version: TLSv1_3 } } } } }`,
		listen(t, func(c net.Conn) {
			secure := tls.Server(c, config)
			if secure.HandshakeContext(p.ctx) != nil || secure.ConnectionState().NegotiatedProtocol == "h2" {
				acceptStream(secure)
				return
			}
			s := newSocket(t, secure)
			if _, err := http.ReadRequest(s.in); err == nil {
				s.send(switched + "hello")
				_, _ = io.Copy(s, s.in)
			}
		}))
	in, _ := p.webSocket()
	expectNext(t, in, "helloearly")
}

// muted is a connection that loses all input once a flag is set.
type muted struct {
	net.Conn
	flag *atomic.Bool
}

func (m muted) Read(p []byte) (int, error) {
	for {
		if n, err := m.Conn.Read(p); err != nil || !m.flag.Load() {
			return n, err
		}
	}
}

func TestSilentHTTP2ConnectionsCostOneRequest(t *testing.T) {
	for _, pooled := range []int{0, 12} {
		p := start(t, h2, h2)
		var connections atomic.Int64
		var silenced atomic.Bool
		p.cluster("web", "", listen(t, func(c net.Conn) {
			if connections.Add(1) <= int64(max(pooled, 1)) {
				c = muted{c, &silenced}
			}
			new(http2.Server).ServeConn(c, &http2.ServeConnOpts{Handler: http.HandlerFunc(echo), BaseConfig: &http.Server{ErrorLog: silent}})
		}))
		done := make(chan error, pooled)
		var uploads []io.WriteCloser
		for n := range pooled {
			body, upload := p.pipe()
			client, r := p.newClient(), p.request("POST", "/", body)
			go func() {
				res, err := client.RoundTrip(r)
				if err == nil {
					err = res.Body.Close()
				}
				done <- err
			}()
			wait.For(t, patience, "a connection", func() bool { return connections.Load() > int64(n) })
			uploads = append(uploads, upload)
		}
		for n, upload := range uploads {
			check(t, upload.Close())
			check(t, receive(t, done))
			p.awaitFinished(n)
		}
		silenced.Store(true)
		ctx, cancel := context.WithTimeout(p.ctx, 300*time.Millisecond)
		p.expectAborted(p.fetch(p.get("/").WithContext(ctx)))
		cancel()
		p.awaitFinished(pooled)
		p.expectHealthy()
	}
}

func TestDrainingConnectionDoesNotUseUpTheBound(t *testing.T) {
	p, draining := start(t, h1, h2), make(chan bool, 1)
	var connections atomic.Int64
	p.cluster("web", `circuit_breakers { thresholds { max_connections { value: 1 } } }`, listen(t, func(c net.Conn) {
		if connections.Add(1) > 1 {
			new(http2.Server).ServeConn(c, &http2.ServeConnOpts{Handler: http.HandlerFunc(echo), BaseConfig: &http.Server{ErrorLog: silent}})
			return
		}
		f := acceptStream(c)
		_ = f.WriteGoAway(1, http2.ErrCodeNo, nil)
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x88}, EndHeaders: true})
		draining <- true
		_, _ = io.Copy(io.Discard, c)
	}))
	p.send(p.get("/endless"))
	receive(t, draining)
	p.expectHealthy()
}

func TestRefusedLargeHeadersEjectNoBackend(t *testing.T) {
	p := start(t, h1, h2)
	var connections atomic.Int64
	p.cluster("web", ejectsAtOnce, listen(t, func(c net.Conn) {
		if connections.Add(1) == 1 {
			acceptStream(c)
			return
		}
		new(http2.Server).ServeConn(c, &http2.ServeConnOpts{Handler: http.HandlerFunc(echo), BaseConfig: &http.Server{ErrorLog: silent}})
	}))
	r := p.get("/")
	r.Header.Set("Cookie", strings.Repeat("x", 11_000))
	equal(t, "status", p.send(r).StatusCode, 503)
	p.expectHealthy()
}

func TestUploadSurvivesClientThatHasTheWholeLength(t *testing.T) {
	const size = 150_000
	p, left, received := start(t, h1, h2), make(chan bool), make(chan int64, 1)
	p.cluster("web", "", listen(t, func(c net.Conn) {
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Length", "2")
			flush(w, "ok")
			<-left
			n, _ := io.Copy(io.Discard, r.Body)
			received <- n
		})
		server := &http2.Server{MaxUploadBufferPerStream: 64 << 10}
		server.ServeConn(c, &http2.ServeConnOpts{Handler: handler, BaseConfig: &http.Server{ErrorLog: silent}})
	}))
	c := p.dial()
	c.send(post + "Content-Length: 150000\r\n\r\n" + strings.Repeat("x", size))
	c.expect(200)
	check(t, c.Close())
	time.Sleep(200 * time.Millisecond) // for the proxy to notice, which must have no effect
	close(left)
	equal(t, "bytes", receive(t, received), size)
}
