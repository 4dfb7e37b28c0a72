package httpserver

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/bubble"
)

const (
	post     = "POST /bad HTTP/1.1\r\nHost: a\r\n"
	chunked  = post + "Transfer-Encoding: chunked\r\n\r\n"
	smuggled = "GET /admin HTTP/1.1\r\nHost: a\r\n\r\n"
)

var malformedRequests = map[string]string{
	"two lengths":             post + "Content-Length: 0\r\nContent-Length: 5\r\n\r\n",
	"list of lengths":         post + "Content-Length: 0, 5\r\n\r\n",
	"signed length":           post + "Content-Length: +5\r\n\r\n",
	"negative length":         post + "Content-Length: -1\r\n\r\n",
	"empty length":            post + "Content-Length:\r\n\r\n",
	"overflowing length":      post + "Content-Length: 18446744073709551621\r\n\r\n",
	"length and chunks":       post + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	"chunked twice":           post + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	"identity":                post + "Transfer-Encoding: identity\r\n\r\n",
	"Kelvin sign":             post + "Transfer-Encoding: chun\u212aed\r\n\r\n0\r\n\r\n",
	"chunks in 1.0":           "POST /bad HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	"space before colon":      post + "Content-Length : 5\r\n\r\n",
	"folded line":             post + "A: b\r\n Content-Length: 5\r\n\r\n",
	"LF after first line":     "GET /bad HTTP/1.1\nHost: a\r\n\r\n",
	"LF after header":         post + "A: b\nContent-Length: 5\r\n\r\n",
	"LF as empty line":        post + "\n",
	"CR in value":             post + "A: b\rContent-Length: 5\r\n\r\n",
	"CR after value":          post + "A: b\r\r\n\r\n",
	"NUL in value":            post + "A: b\x00\r\n\r\n",
	"two hosts":               post + "Host: b\r\n\r\n",
	"no host":                 "GET /bad HTTP/1.1\r\n\r\n",
	"user in target":          "GET http://a@b/bad HTTP/1.1\r\nHost: a\r\n\r\n",
	"tab in target":           "GET /bad\tx HTTP/1.1\r\nHost: a\r\n\r\n",
	"unknown version":         "GET /bad HTTP/1.2\r\nHost: a\r\n\r\n",
	"upgrade with body":       post + "Connection: upgrade\r\nUpgrade: websocket\r\nContent-Length: 5\r\n\r\n",
	"endless empty lines":     strings.Repeat("\r\n", 10),
	"chunk size with prefix":  chunked + "0x1\r\na\r\n0\r\n\r\n",
	"empty chunk size":        chunked + "\r\n\r\n",
	"overflowing chunk size":  chunked + "10000000000000001\r\na\r\n0\r\n\r\n",
	"chunk beyond its size":   chunked + "1\r\nabc0\r\n\r\n",
	"LF after chunk size":     chunked + "1\na\r\n0\r\n\r\n",
	"LF after chunk":          chunked + "1\r\na\n0\r\n\r\n",
	"LF in chunk extension":   chunked + "1;x\ny\r\na\r\n0\r\n\r\n",
	"long chunk extension":    chunked + "1;" + strings.Repeat("x", 5000) + "\r\na\r\n0\r\n\r\n",
	"CR in trailer":           chunked + "0\r\nA: b\rc\r\n\r\n",
	"request as the trailers": chunked + "0\r\n",
}

// strictBackend fails the test if it receives a complete request for a path other than the root.
func (p *proxy) strictBackend() {
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		echo(w, r)
		equal(p.t, "target of a complete request", r.RequestURI, "/")
	})
}

func TestMalformedHTTP1Request(t *testing.T) {
	for _, back := range []version{h1, h2} {
		p := start(t, h1, back)
		p.strictBackend()
		for name, request := range malformedRequests {
			c := p.dial()
			t.Run(string(back)+"/"+name, func(t *testing.T) {
				c.t = t
				c.send(request + smuggled)
				c.expect(400)
				c.expectEnd()
			})
			p.expect(p.get("/"), 200, "ok")
		}
	}
}

// frames is a connection on which a test writes HTTP/2 itself.
type frames struct{ *http2.Framer }

func newFrames(c io.ReadWriter, settings ...http2.Setting) frames {
	_, _ = io.WriteString(c, http2.ClientPreface)
	f := frames{http2.NewFramer(c, c)}
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	_ = f.WriteSettings(settings...)
	return f
}

// block encodes a method, a path, and pairs of names and values.
func block(fields ...string) []byte {
	var b bytes.Buffer
	all := append([]string{":scheme", "http", ":authority", "a", ":method", fields[0], ":path", fields[1]}, fields[2:]...)
	for pair := range slices.Chunk(all, 2) {
		_ = hpack.NewEncoder(&b).WriteField(hpack.HeaderField{Name: pair[0], Value: pair[1], Sensitive: true})
	}
	return b.Bytes()
}

func (f frames) open(id uint32, end bool, fields ...string) error {
	return f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block(fields...), EndHeaders: true, EndStream: end})
}

// outcome returns the next status, "reset", or the error of the connection.
func (f frames) outcome() string {
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return err.Error()
		}
		switch frame := frame.(type) {
		case *http2.MetaHeadersFrame:
			return frame.PseudoValue("status")
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			return "reset"
		}
	}
}

func TestMalformedHTTP2Request(t *testing.T) {
	p := start(t, h2, h1)
	p.strictBackend()
	for _, fields := range [][]string{
		{"POST", "/bad", "content-length", "1"},
		{"POST", "/bad", "content-length", "1000"},
		{"POST", "/bad", "content-length", "x"},
		{"POST", "/bad", "content-length", "32", "content-length", "0"},
		{"POST", "/bad", "transfer-encoding", "chunked"},
		{"POST", "/bad", "a", "b\r\ncontent-length: 0"},
		{"POST", "/bad", "a: b", "c"},
		{"POST", "/bad", "host", "b"},
		{"POST", "/bad?x HTTP/1.1"},
		{"POST", "http://b/bad"},
		{"GET /admin", "/bad"},
	} {
		f := newFrames(p.dial())
		check(t, f.open(1, false, fields...))
		check(t, f.WriteData(1, true, []byte(smuggled)))
		if got := f.outcome(); got != "400" && got != "reset" {
			t.Errorf("%q: got %s", fields, got)
		}
		p.expect(p.get("/"), 200, "ok")
	}
}

func TestOversizedHeaders(t *testing.T) {
	eachClient(t, h1, func(t *testing.T, p *proxy) {
		p.strictBackend()
		for _, values := range [][]string{{strings.Repeat("x", 61<<10)}, slices.Repeat([]string{"x"}, 101)} {
			r := p.get("/bad")
			r.Header["Large"] = values
			equal(t, "status", p.send(r).StatusCode, 431)
			p.expectHealthy()
		}
	})
}

// inBubble runs a test with a fake clock and connections in memory. The proxy responds with "ok" itself.
func inBubble(t *testing.T, test func(t *testing.T, dial func() *socket)) {
	bubble.Test(t, func(t *testing.T) {
		p := newProxy(t)
		check(t, p.table.PutHost(p.host(`routes { match { prefix: "/" } direct_response { status: 200 body { inline_string: "ok" } } }`)))
		test(t, func() *socket {
			client, server := net.Pipe()
			go p.server.ServeConn(server, &message.Conn{}, func() {})
			t.Cleanup(func() { _ = client.Close() })
			return newSocket(t, client)
		})
	})
}

func TestUnfinishedHTTP1Headers(t *testing.T) {
	inBubble(t, func(t *testing.T, dial func() *socket) {
		slow, other, began := dial(), dial(), time.Now()
		slow.send(post)
		for range 9 {
			time.Sleep(time.Second)
			slow.send("A: b\r\n")
			other.send(post + "\r\n")
			other.expect(200)
		}
		slow.expect(408)
		slow.expectEnd()
		equal(t, "time for headers", time.Since(began), 10*time.Second)
		other.expectEnd()
		equal(t, "idle time", time.Since(began), time.Hour+9*time.Second)
	})
}

func TestUnfinishedHTTP2Headers(t *testing.T) {
	inBubble(t, func(t *testing.T, dial func() *socket) {
		slow, other, began, all := newFrames(dial()), newFrames(dial()), time.Now(), block("GET", "/")
		first := http2.HeadersFrameParam{StreamID: 1, BlockFragment: all[:1], EndStream: true}
		check(t, errors.Join(slow.WriteHeaders(first), other.WriteHeaders(first)))
		time.Sleep(9 * time.Second)
		check(t, errors.Join(slow.WriteContinuation(1, false, all[1:]), other.WriteContinuation(1, true, all[1:])))
		equal(t, "finished headers", other.outcome(), "200")
		equal(t, "unfinished headers", slow.outcome(), "EOF")
		equal(t, "time for headers", time.Since(began), 10*time.Second)
		time.Sleep(time.Minute)
		check(t, other.open(3, true, "GET", "/"))
		equal(t, "later request", other.outcome(), "200")
	})
}

func TestUnfinishedHTTP3Headers(t *testing.T) {
	t.Parallel()
	p := start(t, h3, h1)
	p.strictBackend()
	p.expectHealthy()
	p.server.Configure(p.handler, 300*time.Millisecond)
	c, err := quic.DialAddr(p.ctx, p.address, clientTLS(), nil)
	check(t, err)
	s, err := c.OpenStream()
	check(t, err)
	_, err = s.Write([]byte{1, 60, 0}) // the first of 60 bytes of a HEADERS frame
	check(t, err)
	receive(t, c.Context().Done())
	p.expect(p.get("/"), 200, "ok")
}

func TestClosedWindowDoesNotHoldConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, dial func() *socket) {
		f, began := newFrames(dial(), http2.Setting{ID: http2.SettingInitialWindowSize}), time.Now()
		check(t, f.open(1, true, "GET", "/"))
		equal(t, "response", f.outcome(), "200")
		equal(t, "end of the stream", f.outcome(), "reset")
		equal(t, "time of the stream", time.Since(began), message.DefaultIdleTimeout+message.AbortGrace)
		for f.outcome() != "EOF" {
		}
		equal(t, "time of the connection", time.Since(began).Round(time.Minute), message.DefaultIdleTimeout+time.Hour)
	})
}

func TestFloodOfResets(t *testing.T) {
	p := start(t, h2, h2)
	p.cluster("web", `circuit_breakers { thresholds { max_requests { value: 10000 } } }`, p.newBackend(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			hang(w, r)
		}
		echo(w, r)
	}))
	p.expectHealthy()
	c := p.dial()
	f := newFrames(c)
	for n := range uint32(10_000) {
		_ = errors.Join(f.open(2*n+1, true, "GET", "/flood"), f.WriteRSTStream(2*n+1, http2.ErrCodeCancel))
	}
	p.expect(p.get("/"), 200, "ok")
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
	p.expect(p.get("/"), 200, "ok")
}

// The race detector shows whether the server still reads the headers of an interim response.
func TestResetDuringInterimResponses(t *testing.T) {
	p := start(t, h2, h1)
	p.rawBackend(func(s *socket, _ *http.Request) {
		s.send(strings.Repeat("HTTP/1.1 103 X\r\n"+strings.Repeat("Link: </a>\r\n", 50)+"\r\n", 30) + rawOK)
	})
	for range 20 {
		f := newFrames(p.dial())
		check(t, f.open(1, true, "GET", "/"))
		equal(t, "status", f.outcome(), "103")
		check(t, f.WriteRSTStream(1, http2.ErrCodeCancel))
	}
	p.expectHealthy()
}

func TestMalformedResponse(t *testing.T) {
	const ok, aborted = "HTTP/1.1 200 OK\r\n", 0
	cases := map[string]struct {
		response string
		status   int
	}{
		"/garbage":          {"\x00\x01\x02", 502},
		"/other-protocol":   {"SSH-2.0-x\r\n\r\n", 502},
		"/status-0":         {"HTTP/1.1 000 X\r\n\r\n", 502},
		"/status-1000":      {"HTTP/1.1 1000 X\r\n\r\n", 502},
		"/two-lengths":      {ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab", 502},
		"/signed-length":    {ok + "Content-Length: +2\r\n\r\nab", 502},
		"/chunked-twice":    {ok + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 502},
		"/bare-cr":          {ok + "A: b\rc\r\n\r\n", 502},
		"/oversized":        {ok + "A: " + strings.Repeat("x", 90<<10) + "\r\n\r\n", 502},
		"/unasked-upgrade":  {switched, 502},
		"/endless-interim":  {strings.Repeat("HTTP/1.1 100 Continue\r\n\r\n", 11_000), 502},
		"/nothing":          {"", 503},
		"/half-of-headers":  {ok + "A: b", 503},
		"/bad-chunk":        {ok + "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\nx\r\n", aborted},
		"/half-of-trailers": {ok + "Transfer-Encoding: chunked\r\n\r\n0\r\nA: b\r\n", aborted},
	}
	eachClient(t, h1, func(t *testing.T, p *proxy) {
		p.rawBackend(func(s *socket, r *http.Request) {
			if c, bad := cases[r.URL.Path]; bad {
				s.send(c.response)
				_ = s.Close()
			}
			s.send(rawOK)
		})
		for path, c := range cases {
			if c.status == aborted {
				p.expectAborted(p.fetch(p.get(path)))
			} else {
				equal(t, path, p.send(p.get(path)).StatusCode, c.status)
			}
			p.expectHealthy()
		}
	})
}

func TestGarbageFromHTTP2Backend(t *testing.T) {
	p := start(t, h1, h2)
	p.cluster("web", "", listen(t, func(c net.Conn) {
		acceptStream(c)
		_, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\n\r\n")
		_, _ = io.Copy(io.Discard, c)
	}))
	equal(t, "status", p.send(p.get("/")).StatusCode, 502)
	p.backend(echo)
	p.expectHealthy()
}

// acceptStream acts as an HTTP/2 backend up to the headers of the first request.
func acceptStream(c net.Conn) *http2.Framer {
	_, _ = io.CopyN(io.Discard, c, int64(len(http2.ClientPreface)))
	f := http2.NewFramer(c, c)
	_ = f.WriteSettings()
	for {
		if frame, err := f.ReadFrame(); err != nil || frame.Header().Type == http2.FrameHeaders {
			return f
		}
	}
}
