//go:build full

package proxies

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/wait"
)

const (
	// hangsAfter ends an exchange. Whatever is observed later has the value "hung".
	hangsAfter = 30 * time.Second
	oneWay     = 100 * time.Millisecond
)

// script is what the client and the backend do. The backend has a handler, or else raw serves each connection.
type script struct {
	about   string
	client  func(*stage)
	handler func(*stage, http.ResponseWriter, *http.Request)
	raw     func(*stage, *wire)
	limits  http.HTTP2Config // of the backend
}

// stage is an exchange with one proxy. Its listeners and connections close when ctx ends.
type stage struct {
	exchange
	t             *testing.T
	ctx           context.Context
	end           context.CancelFunc
	host, address string
	roots         *x509.CertPool
	// requests have arrived at the backend, which is still handling active of them. The client has read received bytes of a body.
	requests, active, received atomic.Int64

	mu   sync.Mutex
	seen observation
}

func newStage(t *testing.T, e exchange, host string, roots *x509.CertPool) *stage {
	s := &stage{exchange: e, t: t, host: host, roots: roots, seen: observation{}}
	s.ctx, s.end = context.WithCancel(t.Context())
	return s
}

func (s *stage) play() observation {
	defer s.end()
	defer time.AfterFunc(hangsAfter, s.end).Stop()
	s.client(s)
	wait.Until(patience, 5*time.Millisecond, func() bool { return s.active.Load() == 0 })
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.seen)
}

func (s *stage) note(key, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		value = "hung"
	}
	s.seen[key] = value
}

func (s *stage) until(holds func() bool) {
	wait.Until(patience, 5*time.Millisecond, func() bool { return holds() || s.ctx.Err() != nil })
}

func (s *stage) pause(d time.Duration) { lifecycle.Sleep(s.ctx, d) }

// untilStalled waits until a count of bytes has begun to grow and then stopped.
func (s *stage) untilStalled(count *atomic.Int64) {
	for before := int64(0); s.ctx.Err() == nil && (before == 0 || before != count.Load()); s.pause(500 * time.Millisecond) {
		before = count.Load()
	}
}

func (s *stage) listen() (l net.Listener, port string) {
	l, err := new(net.ListenConfig).Listen(s.ctx, "tcp", "127.0.0.1:0")
	must(s.t, err)
	context.AfterFunc(s.ctx, func() { _ = l.Close() })
	return l, strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

// wire is a TCP connection whose failures show in what its peer observes.
type wire struct {
	*net.TCPConn
	in *bufio.Reader
}

func (s *stage) adopt(conn net.Conn) *wire {
	context.AfterFunc(s.ctx, func() { _ = conn.Close() })
	return &wire{conn.(*net.TCPConn), bufio.NewReader(conn)}
}

func (w *wire) send(text string) { _, _ = io.WriteString(w, text) }

// WriteByte keeps Request.Write from buffering.
func (w *wire) WriteByte(b byte) error {
	_, err := w.Write([]byte{b})
	return err
}

// die closes the connection, with a reset if abrupt is set.
func (w *wire) die(abrupt bool) {
	if abrupt {
		_ = w.SetLinger(0)
	}
	_ = w.Close()
}

func (s *stage) dial(address string) (*wire, error) {
	conn, err := new(net.Dialer).DialContext(s.ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return s.adopt(conn), nil
}

func (s *stage) accept(l net.Listener, serve func(*wire)) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		go func() {
			w := s.adopt(conn)
			defer w.die(false)
			serve(w)
		}()
	}
}

type wireKey struct{}

// startBackend returns the port for the proxy.
func (s *stage) startBackend() string {
	l, port := s.listen()
	if s.farBackend {
		port = s.distant(port)
	}
	if s.handler == nil {
		go s.accept(l, func(w *wire) { s.raw(s, w) })
		return port
	}
	server := &http.Server{
		Protocols: new(http.Protocols), HTTP2: &s.limits,
		ReadHeaderTimeout: patience, ErrorLog: log.New(io.Discard, "", 0),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, wireKey{}, s.adopt(conn))
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.active.Add(1)
			defer s.active.Add(-1)
			s.requests.Add(1)
			w.Header().Set(fromBackend, "1")
			if s.back == overGRPC {
				w.Header().Set("Content-Type", "application/grpc")
				w.Header().Set("Trailer", "Grpc-Status")
				defer w.Header().Set("Grpc-Status", "0")
			}
			s.handler(s, w, r)
		}),
	}
	server.Protocols.SetHTTP1(s.back == overHTTP1)
	server.Protocols.SetUnencryptedHTTP2(s.back != overHTTP1)
	go func() { _ = server.Serve(l) }()
	return port
}

// fromBackend is a header that tells the responses of a backend from those of a proxy.
const fromBackend = "X-Backend"

func (s *stage) connectTo(port string) {
	if s.farClient {
		port = s.distant(port)
	}
	s.address = "127.0.0.1:" + port
}

// distant returns a port that relays to another with a delay. The delay applies to the windows of HTTP/2, but not to that of TCP.
func (s *stage) distant(port string) string {
	l, near := s.listen()
	go s.accept(l, func(from *wire) {
		to, err := s.dial("127.0.0.1:" + port)
		if err != nil {
			return
		}
		defer to.die(false)
		var both sync.WaitGroup
		both.Go(func() { s.delay(to, from) })
		s.delay(from, to)
		both.Wait()
	})
	return near
}

// delay copies data, and then the end or the reset of a connection.
func (s *stage) delay(to, from *wire) {
	type segment struct {
		due  time.Time
		data []byte
		err  error
	}
	line := make(chan segment, 1024)
	go func() {
		defer close(line)
		for buffer, err := make([]byte, 64<<10), error(nil); err == nil; {
			var n int
			n, err = from.Read(buffer)
			select {
			case line <- segment{time.Now().Add(oneWay), append([]byte(nil), buffer[:n]...), err}:
			case <-s.ctx.Done():
				return
			}
		}
	}()
	for next := range line {
		s.pause(time.Until(next.due))
		_, err := to.Write(next.data)
		switch {
		case err != nil:
			return
		case errors.Is(next.err, io.EOF):
			_ = to.CloseWrite()
		case next.err != nil:
			to.die(true)
		}
	}
}

// caller is one connection to the proxy. It never retries, and with HTTP/1 it keeps sending whatever the response is.
type caller struct {
	*stage
	*wire
	http2 *http.ClientConn
	err   error // of connecting
	// sequential makes an HTTP/1 client read only after it has sent everything, as Python's does.
	sequential bool
}

func (s *stage) connect() *caller {
	c := &caller{stage: s}
	if c.wire, c.err = s.dial(s.address); c.err != nil || s.front == overHTTP1 || s.front == overTCP {
		return c
	}
	transport := &http.Transport{
		Protocols: new(http.Protocols), DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12},
		DialContext: func(context.Context, string, string) (net.Conn, error) { return c.TCPConn, nil },
	}
	transport.Protocols.SetHTTP2(true)
	c.http2, c.err = transport.NewClientConn(s.ctx, "https", s.address)
	return c
}

// request has the target as it is, and no other headers than those of gRPC.
func (s *stage) request(ctx context.Context, method, target string, body io.Reader) *http.Request {
	r, _ := http.NewRequestWithContext(ctx, method, "/", body) // the method and the URL are valid
	r.URL, r.Host = &url.URL{Scheme: "https", Host: s.host, Opaque: target}, s.host
	r.Header.Set("User-Agent", "")
	if s.front == overGRPC {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/grpc")
		r.Header.Set("Te", "trailers")
	}
	return r
}

// do returns the final response, and calls interim for those before it.
func (c *caller) do(r *http.Request, interim func(status int)) (*http.Response, error) {
	if c.err != nil {
		return nil, c.err
	}
	if c.http2 != nil {
		trace := &httptrace.ClientTrace{Got1xxResponse: func(status int, _ textproto.MIMEHeader) error { interim(status); return nil }}
		return c.http2.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(), trace)))
	}
	written := make(chan error, 1)
	go func() { written <- r.Write(c.wire) }()
	if c.sequential {
		if err := <-written; err != nil {
			return nil, err
		}
	}
	for {
		response, err := http.ReadResponse(c.in, r)
		if err != nil || response.StatusCode >= http.StatusOK {
			return response, err
		}
		interim(response.StatusCode)
	}
}

// failed reports whether a proxy has replaced a response by an error. Their statuses and texts differ.
func failed(r *http.Response) bool {
	return r.Header.Get(fromBackend) == "" && (r.StatusCode >= http.StatusInternalServerError || r.Header.Get("Grpc-Status") != "")
}

// fetch returns the response, and its status with the backend's body or else "failed".
func (c *caller) fetch(r *http.Request) (*http.Response, string) {
	response, err := c.do(r, func(int) {})
	if err != nil {
		return &http.Response{}, "failed"
	}
	body, err := io.ReadAll(response.Body)
	switch {
	case errors.Join(err, response.Body.Close()) != nil || failed(response):
		return response, "failed"
	case response.Header.Get(fromBackend) == "":
		body = []byte("from the proxy")
	}
	return response, strconv.Itoa(response.StatusCode) + " " + string(body)
}

// get is fetch for a request without a body. The headers alternate between names and values.
func (c *caller) get(target string, headers ...string) string {
	r := c.request(c.ctx, http.MethodGet, target, nil)
	for n := 0; n < len(headers); n += 2 {
		r.Header.Add(headers[n], headers[n+1])
	}
	_, result := c.fetch(r)
	return result
}
