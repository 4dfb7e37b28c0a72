package httpserver

//lint:file-ignore SA1019 net/http's own HTTP/2 has no WebSockets.

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"go.uber.org/goleak"
	"golang.org/x/net/http2"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// silent keeps the mistakes of peers out of the log.
var silent = log.New(io.Discard, "", 0)

func TestMain(m *testing.M) {
	// Go's HTTP/2 server offers WebSockets (RFC 8441) only if the process starts with this setting.
	if settings := os.Getenv("GODEBUG"); !strings.Contains(settings, "http2xconnect=1") {
		self, err := os.Executable()
		err = errors.Join(err, os.Setenv("GODEBUG", settings+",http2xconnect=1"))
		log.Fatal(errors.Join(err, syscall.Exec(self, os.Args, os.Environ())))
	}
	goleak.VerifyTestMain(m)
}

// patience bounds each wait for something that must happen.
const patience = 20 * time.Second

type version string

const (
	h1 version = "h1"
	h2 version = "h2"
	h3 version = "h3"
)

var (
	authority   = testca.New()
	certificate = authority.Issue(testca.Names("proxy.test"))
)

// proxy is a server with a real router and real clusters, and a client for it. By default, it sends all requests to
// the cluster "web".
type proxy struct {
	t testing.TB
	// front is the protocol of the client, and back that of the backends.
	front, back version
	clusters    *upstream.Set
	table       *router.Table
	handler     message.Handler
	server      *Server
	address     string
	client      http.RoundTripper
	ctx         context.Context

	mu       sync.Mutex
	finished []*message.Request
}

// eachPair runs a test for each protocol of clients with each protocol of backends.
func eachPair(t *testing.T, test func(*testing.T, *proxy)) {
	eachClient(t, h1, test)
	eachClient(t, h2, test)
}

func eachClient(t *testing.T, back version, test func(*testing.T, *proxy)) {
	for _, front := range []version{h1, h2, h3} {
		t.Run(string(front+"-"+back), func(t *testing.T) {
			t.Parallel()
			test(t, start(t, front, back))
		})
	}
}

// failing fails a test for each entry of a log.
type failing struct{ testing.TB }

func (f failing) Write(entry []byte) (int, error) {
	f.Errorf("%s", entry)
	return len(entry), nil
}

// newProxy returns a proxy without a socket.
func newProxy(t testing.TB) *proxy {
	counts := stats.New(resources.StatsRoutes)
	p := &proxy{t: t, clusters: upstream.NewSet(certs.NewStore(), counts, slog.New(slog.DiscardHandler))}
	p.server = New(slog.New(slog.NewTextHandler(failing{t}, nil)))
	p.table = router.New(p.clusters, counts)
	var err error
	p.handler, err = p.table.Handler(&pb.BuiltinListener{}, counts.Listener("test"), func(r *message.Request, _ *message.Response) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.finished = append(p.finished, r)
	})
	check(t, err)
	p.server.Configure(p.handler, time.Hour)
	p.route("")
	t.Cleanup(func() {
		wait.For(t, patience, "all attempts to end", func() bool { return p.inFlight() == 0 })
		check(t, p.clusters.Run(t.Context()))
	})
	return p
}

func start(t testing.TB, front, back version) *proxy {
	p := newProxy(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	if p.front, p.back, p.ctx = front, back, ctx; front == h3 {
		p.listenQUIC()
	} else {
		p.address = listen(t, func(c net.Conn) {
			info := describe(c.RemoteAddr())
			p.server.ServeConn(c, info, info.Closed)
		})
	}
	p.client = p.newClient()
	return p
}

func describe(remote net.Addr) *message.Conn {
	return &message.Conn{Remote: netip.MustParseAddrPort(remote.String())}
}

func (p *proxy) listenQUIC() {
	l, err := quic.ListenAddr("127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h3"}}, nil)
	check(p.t, err)
	p.address = l.Addr().String()
	var running sync.WaitGroup
	ctx := p.t.Context()
	running.Go(func() {
		for c, err := l.Accept(ctx); err == nil; c, err = l.Accept(ctx) {
			context.AfterFunc(ctx, func() { _ = c.CloseWithError(0, "") })
			running.Go(func() {
				info := describe(c.RemoteAddr())
				defer info.Closed()
				p.server.ServeQUIC(c, info)
			})
		}
	})
	p.t.Cleanup(func() {
		running.Wait()
		_ = l.Close()
	})
}

// listen serves TCP connections until the end of the test, and returns their address.
func listen(t testing.TB, serve func(net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var running sync.WaitGroup
	ctx := t.Context()
	running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			running.Go(func() {
				defer c.Close()
				defer context.AfterFunc(ctx, func() { _ = c.Close() })()
				serve(c)
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
	return l.Addr().String()
}

func clientTLS() *tls.Config {
	return &tls.Config{RootCAs: authority.Pool(), ServerName: "proxy.test", NextProtos: []string{"h3"}}
}

func (p *proxy) newClient() http.RoundTripper {
	switch p.front {
	case h1:
		return &http.Transport{DisableCompression: true, ExpectContinueTimeout: patience, MaxIdleConnsPerHost: 16}
	case h2:
		dial := func(_ context.Context, network, address string, _ *tls.Config) (net.Conn, error) {
			return net.Dial(network, address)
		}
		return &http2.Transport{DisableCompression: true, AllowHTTP: true, DialTLSContext: dial}
	}
	client := &http3.Transport{DisableCompression: true, TLSClientConfig: clientTLS()}
	p.t.Cleanup(func() { _ = client.Close() })
	return client
}

func parse[M proto.Message](t testing.TB, m M, text string) M {
	t.Helper()
	check(t, prototext.Unmarshal([]byte(text), m))
	return m
}

func (p *proxy) host(fields string) *routev3.VirtualHost {
	return parse(p.t, &routev3.VirtualHost{}, `name: "all" domains: "*" `+fields)
}

// route sets further fields of the route's action.
func (p *proxy) route(fields string) {
	check(p.t, p.table.PutHost(p.host(`routes { match { prefix: "/" } route { cluster: "web" `+fields+` } }`)))
}

// cluster adds a cluster with further fields. An address that is not an IP address is a Unix socket.
func (p *proxy) cluster(name, fields string, addresses ...string) {
	if p.back == h2 {
		const options = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
		fields += fmt.Sprintf(` typed_extension_protocol_options { key: %q
			value { [type.googleapis.com/%[1]s] { explicit_http_config { http2_protocol_options {} } } } }`, options)
	}
	check(p.t, p.clusters.Put(parse(p.t, &clusterv3.Cluster{}, fmt.Sprintf(`name: %q type: EDS %s`, name, fields))))
	var endpoints strings.Builder
	for _, address := range addresses {
		text := fmt.Sprintf(`pipe { path: %q }`, address)
		if a, err := netip.ParseAddrPort(address); err == nil {
			text = fmt.Sprintf(`socket_address { address: %q port_value: %d }`, a.Addr(), a.Port())
		}
		fmt.Fprintf(&endpoints, `lb_endpoints { endpoint { address { %s } } }`, text)
	}
	text := fmt.Sprintf(`cluster_name: %q endpoints { %s }`, name, endpoints.String())
	check(p.t, p.clusters.PutEndpoints(parse(p.t, &endpointv3.ClusterLoadAssignment{}, text)))
}

func (p *proxy) inFlight() (n uint64) {
	for _, c := range p.clusters.Load(nil, true) {
		for _, l := range c.GetUpstreamLocalityStats() {
			n += l.GetTotalRequestsInProgress()
		}
	}
	return n
}

// awaitFinished returns the request that was the nth to end, counted from 0.
func (p *proxy) awaitFinished(n int) (r *message.Request) {
	p.t.Helper()
	ended := wait.Until(patience, time.Millisecond, func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if n < len(p.finished) {
			r = p.finished[n]
		}
		return r != nil
	})
	if !ended {
		p.t.Fatalf("request %d has not ended", n)
	}
	return r
}

// newBackend returns the address of a backend.
func (p *proxy) newBackend(h http.HandlerFunc) string {
	if p.back == h2 {
		return listen(p.t, func(c net.Conn) {
			new(http2.Server).ServeConn(c, &http2.ServeConnOpts{Handler: h, BaseConfig: &http.Server{ErrorLog: silent}})
		})
	}
	s := httptest.NewServer(h)
	p.t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func (p *proxy) backend(h http.HandlerFunc) { p.cluster("web", "", p.newBackend(h)) }

// rawBackend calls respond with the headers of each HTTP/1 request.
func (p *proxy) rawBackend(respond func(*socket, *http.Request)) {
	p.cluster("web", "", listen(p.t, func(c net.Conn) {
		s := newSocket(p.t, c)
		for r, err := http.ReadRequest(s.in); err == nil; r, err = http.ReadRequest(s.in) {
			respond(s, r)
		}
	}))
}

const rawOK = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

// echo responds with the body of the request, or "ok" if that is empty.
func echo(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if len(body) == 0 {
		body = []byte("ok")
	}
	_, _ = w.Write(body)
}

// hang waits until the proxy cancels the request.
func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func flush(w http.ResponseWriter, text string) {
	_, _ = io.WriteString(w, text)
	_ = http.NewResponseController(w).Flush()
}

// unsized hides the length of a body.
func unsized(text string) io.Reader { return io.MultiReader(strings.NewReader(text)) }

// pipe returns a body that stays open until the end of the test.
func (p *proxy) pipe() (io.Reader, io.WriteCloser) {
	r, w := io.Pipe()
	context.AfterFunc(p.ctx, func() { _ = w.CloseWithError(p.ctx.Err()) })
	return r, w
}

func (p *proxy) request(method, target string, body io.Reader) *http.Request {
	scheme := "http://"
	if p.front == h3 {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(p.ctx, method, scheme+p.address+target, body)
	check(p.t, err)
	return r
}

func (p *proxy) get(target string) *http.Request { return p.request("GET", target, nil) }

// response is closed at the end of the test.
type response struct{ *http.Response }

func (p *proxy) send(r *http.Request) response {
	p.t.Helper()
	res, err := p.client.RoundTrip(r)
	check(p.t, err)
	p.t.Cleanup(func() { _ = res.Body.Close() })
	return response{res}
}

func (p *proxy) expect(r *http.Request, status int, body string) response {
	p.t.Helper()
	res := p.send(r)
	equal(p.t, "response", fmt.Sprint(res.StatusCode, " ", readAll(p.t, res.Body)), fmt.Sprint(status, " ", body))
	return res
}

// fetch returns the body of a response. Any goroutine may call it.
func (p *proxy) fetch(r *http.Request) (string, error) {
	res, err := p.client.RoundTrip(r)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

// expectAborted checks that err is the proxy's doing, and not the deadline of the test.
func (p *proxy) expectAborted(_ any, err error) {
	p.t.Helper()
	if err == nil || p.ctx.Err() != nil {
		p.t.Fatalf("the proxy did not abort the response: %v", err)
	}
}

// expectHealthy checks that a new client is served.
func (p *proxy) expectHealthy() {
	p.t.Helper()
	p.client = p.newClient()
	p.expect(p.get("/"), 200, "ok")
}

// socket is a connection on which a test writes HTTP/1 itself.
type socket struct {
	net.Conn
	t  testing.TB
	in *bufio.Reader
}

func newSocket(t testing.TB, c net.Conn) *socket { return &socket{c, t, bufio.NewReader(c)} }

func (p *proxy) dial() *socket {
	c, err := net.Dial("tcp", p.address)
	check(p.t, err)
	p.t.Cleanup(func() { _ = c.Close() })
	check(p.t, c.SetDeadline(time.Now().Add(patience)))
	return newSocket(p.t, c)
}

// send ignores errors, since the peer may have rejected the start of the text.
func (s *socket) send(text string) { _, _ = io.WriteString(s, text) }

// expect reads a response and returns its body.
func (s *socket) expect(status int) string {
	s.t.Helper()
	res, err := http.ReadResponse(s.in, nil)
	check(s.t, err)
	defer res.Body.Close()
	equal(s.t, "status", res.StatusCode, status)
	return readAll(s.t, res.Body)
}

func (s *socket) expectEnd() {
	s.t.Helper()
	equal(s.t, "rest of the connection", readAll(s.t, s.in), "")
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[V comparable](t testing.TB, what string, got, want V) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %.300q, want %.300q", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func readAll(t testing.TB, r io.Reader) string {
	t.Helper()
	all, err := io.ReadAll(r)
	check(t, err)
	return string(all)
}

func expectNext(t testing.TB, r io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	_, err := io.ReadFull(r, got)
	check(t, err)
	equal(t, "next bytes", string(got), want)
}

func receive[V any](t testing.TB, from <-chan V) (v V) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(patience):
		t.Fatal("nothing was received")
	}
	return v
}
