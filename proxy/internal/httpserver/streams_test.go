package httpserver

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The key and its proof are the example of RFC 6455.
const (
	upgrade  = "GET /chat HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
	proof    = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
	switched = "HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: " + proof + "\r\n\r\n"
)

// chatBackend accepts WebSockets. It sends "hello", all that it receives, and "bye".
func (p *proxy) chatBackend() {
	if p.back == h1 {
		p.rawBackend(func(s *socket, r *http.Request) {
			equal(p.t, "handshake", r.Method+r.RequestURI+r.Header.Get("Upgrade"), "GET/chatwebsocket")
			equal(p.t, "length of the key", len(r.Header.Get("Sec-WebSocket-Key")), 24)
			s.send(switched + "hello")
			_, _ = io.Copy(s, s.in)
			s.send("bye")
			_ = s.Close()
		})
		return
	}
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		equal(p.t, "handshake", r.Method+r.RequestURI+r.Header.Get(":protocol"), "CONNECT/chatwebsocket")
		flush(w, "hello")
		piece := make([]byte, 4096)
		for n, err := r.Body.Read(piece); err == nil; n, err = r.Body.Read(piece) {
			flush(w, string(piece[:n]))
		}
		flush(w, "bye")
	})
}

type sendingHalf struct{ *net.TCPConn }

func (c sendingHalf) Close() error { return c.CloseWrite() }

// webSocket opens a tunnel, and sends "early" without waiting for the response.
func (p *proxy) webSocket() (io.Reader, io.WriteCloser) {
	if p.front == h1 {
		c := p.dial()
		c.send(upgrade + "early")
		res, err := http.ReadResponse(c.in, nil)
		check(p.t, err)
		defer res.Body.Close()
		equal(p.t, "status", res.StatusCode, 101)
		equal(p.t, "proof", res.Header.Get("Sec-WebSocket-Accept"), proof)
		return c.in, sendingHalf{c.Conn.(*net.TCPConn)}
	}
	body, out := p.pipe()
	r := p.request("CONNECT", "/chat", body)
	go func() { _, _ = io.WriteString(out, "early") }()
	if p.front == h2 {
		// Go's client sends this header only if it is added after the request has been validated.
		header := r.Header
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { header.Set(":protocol", "websocket") }}
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
	} else {
		r.Proto = "websocket"
	}
	res := p.send(r)
	equal(p.t, "status", res.StatusCode, 200)
	return res.Body, out
}

func TestWebSocketWithEarlyBytesAndHalfClose(t *testing.T) {
	eachPair(t, func(t *testing.T, p *proxy) {
		p.chatBackend()
		in, out := p.webSocket()
		expectNext(t, in, "helloearly")
		for _, text := range []string{"a", strings.Repeat("bc", 10_000), "d"} {
			_, err := io.WriteString(out, text)
			check(t, err)
			expectNext(t, in, text)
		}
		check(t, out.Close())
		equal(t, "rest", readAll(t, in), "bye")
	})
}

func TestIdleWebSocketEnds(t *testing.T) {
	t.Parallel()
	eachPair(t, func(t *testing.T, p *proxy) {
		p.chatBackend()
		p.route(`idle_timeout { nanos: 400000000 }`)
		in, _ := p.webSocket()
		expectNext(t, in, "helloearly")
		_, _ = io.Copy(io.Discard, in)
		check(t, p.ctx.Err())
		equal(t, "response flag", p.awaitFinished(0).Failure, "SI")
	})
}

func TestDeclinedUpgradeOpensNoTunnel(t *testing.T) {
	p, rest := start(t, h1, h1), make(chan []byte, 1)
	p.rawBackend(func(s *socket, _ *http.Request) {
		s.send(rawOK)
		all, _ := io.ReadAll(s.in)
		rest <- all
	})
	c := p.dial()
	c.send(upgrade + smuggled)
	c.expect(200)
	c.expectEnd()
	equal(t, "bytes after the request", string(receive(t, rest)), "")
}

// withoutWebSockets turns SETTINGS_ENABLE_CONNECT_PROTOCOL off in the frames of a server.
type withoutWebSockets struct{ net.Listener }

func (l withoutWebSockets) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return settingsRewriter{c}, err
}

type settingsRewriter struct{ net.Conn }

func (c settingsRewriter) Write(p []byte) (int, error) {
	if len(p) > 3 && http2.FrameType(p[3]) == http2.FrameSettings {
		p = []byte(strings.Replace(string(p), "\x00\x08\x00\x00\x00\x01", "\x00\x08\x00\x00\x00\x00", 1))
	}
	return c.Conn.Write(p)
}

func TestClientCannotEjectHTTP2Backend(t *testing.T) {
	p, s := start(t, h1, h2), httptest.NewUnstartedServer(http.HandlerFunc(echo))
	s.Listener = withoutWebSockets{s.Listener}
	s.Config.Protocols, s.Config.MaxHeaderBytes = new(http.Protocols), 4096
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	defer s.Close()
	p.cluster("web", `common_lb_config { healthy_panic_threshold {} }
		outlier_detection { consecutive_5xx { value: 1 } max_ejection_percent { value: 100 } enforcing_success_rate {} }`, s.Listener.Addr().String())
	p.expectHealthy()
	large := "Large: " + strings.Repeat("x", 8192) + "\r\n\r\n"
	for request, status := range map[string]int{upgrade: 503, post + large: 400, chunked + "0\r\n" + large: 400} {
		c := p.dial()
		c.send(request)
		c.expect(status)
		p.expectHealthy()
	}
}

// grpcCall starts a call to a backend with a handler.
func (p *proxy) grpcCall(handler grpc.StreamHandler) grpc.ClientStream {
	if handler != nil {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(p.t, err)
		server := grpc.NewServer(grpc.UnknownServiceHandler(handler))
		go func() { _ = server.Serve(l) }()
		p.t.Cleanup(server.Stop)
		p.cluster("web", "", l.Addr().String())
	}
	conn, err := grpc.NewClient("passthrough:///"+p.address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	check(p.t, err)
	p.t.Cleanup(func() { _ = conn.Close() })
	call, err := conn.NewStream(p.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test.Service/Call")
	check(p.t, err)
	return call
}

func TestGRPCStreamsInBothDirections(t *testing.T) {
	p := start(t, h2, h2)
	call := p.grpcCall(func(_ any, s grpc.ServerStream) (err error) {
		s.SetTrailer(metadata.Pairs("sum-bin", "\x00\xff"))
		for m := new(wrapperspb.StringValue); err == nil && s.RecvMsg(m) == nil; {
			err = s.SendMsg(m)
		}
		return err
	})
	var got wrapperspb.StringValue
	for _, text := range []string{"a", "", strings.Repeat("b", 2<<20), "c"} {
		check(t, call.SendMsg(wrapperspb.String(text)))
		check(t, call.RecvMsg(&got))
		equal(t, "message", got.GetValue(), text)
	}
	check(t, call.CloseSend())
	equal(t, "end", call.RecvMsg(&got), io.EOF)
	equal(t, "trailer", strings.Join(call.Trailer()["sum-bin"], ","), "\x00\xff")
}

func TestGRPCTrailersOnly(t *testing.T) {
	for want, handler := range map[codes.Code]grpc.StreamHandler{
		codes.NotFound:    func(any, grpc.ServerStream) error { return status.Error(codes.NotFound, "missing") },
		codes.Unavailable: nil, // the proxy responds
	} {
		p := start(t, h2, h2)
		call := p.grpcCall(handler)
		equal(t, "code", status.Code(call.RecvMsg(new(wrapperspb.StringValue))), want)
		headers, _ := call.Header()
		equal(t, "separate headers", len(headers), 0)
	}
}

func TestLeavingClientCancelsBlockedUpload(t *testing.T) {
	p, cancelled := start(t, h2, h2), make(chan bool)
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		flush(w, "")
		<-r.Context().Done()
		close(cancelled)
	})
	body := &source{size: 1 << 40}
	res := p.send(p.request("POST", "/", body))
	body.awaitStall(t)
	check(t, res.Body.Close())
	receive(t, cancelled)
}
