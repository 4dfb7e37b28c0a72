package httpserver

//lint:file-ignore SA1019 net/http's own HTTP/2 cannot serve a single connection.

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/wait"
)

const ejectsAtOnce = `common_lb_config { healthy_panic_threshold {} }
	outlier_detection { consecutive_5xx { value: 1 } max_ejection_percent { value: 100 } enforcing_success_rate {} }`

func TestExpiredDeadlineOfCallerIsNoFailure(t *testing.T) {
	p := start(t, h2, h2)
	p.cluster("web", ejectsAtOnce, p.newBackend(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			echo(w, r)
			return
		}
		if r.URL.Path == "/started" {
			flush(w, "")
		}
		time.Sleep(20 * time.Millisecond)
		if r.URL.Path != "/status" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Grpc-Status", "4")
	}))
	call := func(path, timeout string) *http.Request {
		r := p.request("POST", path, nil)
		r.Header = http.Header{"Content-Type": {"application/grpc"}, "Grpc-Timeout": {timeout}}
		return r
	}
	equal(t, "status after a reset", p.send(call("/reset", "20m")).Header.Get("Grpc-Status"), "4")
	equal(t, "status of the backend", p.send(call("/status", "20000u")).Header.Get("Grpc-Status"), "4")
	p.expectAborted(p.fetch(call("/started", "20m")))
	p.awaitFinished(2)
	p.expectHealthy()
	equal(t, "status after a reset within the deadline", p.send(call("/reset", "1H")).Header.Get("Grpc-Status"), "14")
	p.expect(p.get("/"), 503, "no healthy upstream")
}

func TestEarlySuccessLosesNoUpload(t *testing.T) {
	const part = 100_000
	for _, front := range []version{h1, h2} {
		for _, back := range []version{h1, h2} {
			t.Run(string(front+"-"+back), func(t *testing.T) {
				p, received := start(t, front, back), make(chan int64, 1)
				if back == h1 {
					p.rawBackend(func(s *socket, r *http.Request) {
						s.send("HTTP/1.1 202 X\r\nContent-Length: 0\r\n\r\n")
						n, _ := io.Copy(io.Discard, r.Body)
						received <- n
					})
				} else {
					p.cluster("web", "", listen(t, func(c net.Conn) { received <- acceptEarly(c) }))
				}
				c := p.dial()
				if front == h1 {
					c.send(post + "Content-Length: " + strconv.Itoa(part+1) + "\r\n\r\na")
					c.expect(202)
					c.send(strings.Repeat("b", part))
					check(t, c.Close())
					equal(t, "bytes", receive(t, received), part+1)
					return
				}
				f := newFrames(c)
				check(t, errors.Join(f.open(1, false, "POST", "/"), f.WriteData(1, false, []byte("a"))))
				equal(t, "status", f.outcome(), "202")
				check(t, errors.Join(f.WriteData(1, false, make([]byte, 10_000)), f.WriteData(1, true, make([]byte, 10_000))))
				equal(t, "bytes", receive(t, received), 20_001)
			})
		}
	}
}

// acceptEarly responds to an HTTP/2 request with status 202, and then returns the length of its body.
func acceptEarly(c net.Conn) (length int64) {
	f := acceptStream(c)
	_ = errors.Join(f.WriteWindowUpdate(0, 1<<20), f.WriteWindowUpdate(1, 1<<20))
	_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("\x08\x03202"), EndHeaders: true, EndStream: true})
	for frame, err := f.ReadFrame(); err == nil && frame.Header().Type != http2.FrameRSTStream; frame, err = f.ReadFrame() {
		if data, ok := frame.(*http2.DataFrame); ok {
			length += int64(len(data.Data()))
			if data.StreamEnded() {
				break
			}
		}
	}
	return length
}

func TestErrorThatEndsAfterTheUploadCompletes(t *testing.T) {
	p := start(t, h1, h2)
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		flush(w, "")
		n, _ := io.Copy(io.Discard, r.Body)
		flush(w, fmt.Sprint(n))
	})
	c := p.dial()
	c.send(post + "Content-Length: 2\r\n\r\na")
	res, err := http.ReadResponse(c.in, nil)
	check(t, err)
	defer res.Body.Close()
	c.send("b")
	equal(t, "bytes", readAll(t, res.Body), "2")
}

func TestBurstForBackendWithFewStreamsFailsNoRequest(t *testing.T) {
	const requests = 100
	p := start(t, h2, h2)
	var arrived sync.WaitGroup
	arrived.Add(requests)
	p.cluster("web", ejectsAtOnce, listen(t, func(c net.Conn) {
		time.Sleep(5 * time.Millisecond) // the SETTINGS take a while
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			arrived.Done()
			arrived.Wait()
			echo(w, r)
		})
		(&http2.Server{MaxConcurrentStreams: 8}).ServeConn(c, &http2.ServeConnOpts{Handler: handler, BaseConfig: &http.Server{ErrorLog: silent}})
	}))
	var clients sync.WaitGroup
	for range requests {
		clients.Go(func() {
			body, _ := p.fetch(p.request("POST", "/", strings.NewReader("a")))
			equal(t, "body", body, "a")
			if body != "a" {
				arrived.Done()
			}
		})
	}
	clients.Wait()
}

func TestBackendThatReplacesItsConnectionsFailsNoRequest(t *testing.T) {
	p := start(t, h2, h2)
	var connections atomic.Int64
	successor := http.HandlerFunc(echo)
	p.cluster("web", ejectsAtOnce, listen(t, func(c net.Conn) {
		if connections.Add(1) > 1 {
			new(http2.Server).ServeConn(c, &http2.ServeConnOpts{Handler: successor, BaseConfig: &http.Server{ErrorLog: silent}})
			return
		}
		f := acceptStream(c)
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x88}, EndHeaders: true, EndStream: true})
		for frame, err := f.ReadFrame(); err == nil; frame, err = f.ReadFrame() {
			if frame.Header().Type == http2.FrameHeaders {
				_ = f.WriteGoAway(1, http2.ErrCodeNo, nil)
			}
		}
	}))
	p.expect(p.get("/"), 200, "")
	p.expect(p.request("POST", "/", unsized("body")), 200, "body")
	equal(t, "attempts", p.awaitFinished(1).Attempts, 1)
}

func TestTimeoutsEndHandshakesButNoTunnels(t *testing.T) {
	t.Parallel()
	eachClient(t, h1, func(t *testing.T, p *proxy) {
		p.chatBackend()
		p.route(`timeout { seconds: 1 }`)
		in, out := p.webSocket()
		expectNext(t, in, "helloearly")
		time.Sleep(1200 * time.Millisecond)
		_, err := io.WriteString(out, "late")
		check(t, err)
		expectNext(t, in, "late")
		check(t, out.Close())
	})
	for _, back := range []version{h1, h2} {
		for _, timeouts := range []string{`timeout { nanos: 50000000 }`, `retry_policy { per_try_timeout { nanos: 50000000 } num_retries {} }`} {
			p := start(t, h1, back)
			p.backend(hang)
			p.route(timeouts)
			c := p.dial()
			c.send(upgrade)
			c.expect(504)
		}
	}
}

func TestInvalidEscapeInHTTP2PathIsForwarded(t *testing.T) {
	p := start(t, h2, h1)
	p.cluster("web", "", listen(t, func(c net.Conn) {
		s := newSocket(t, c)
		line, _ := s.in.ReadString('\n')
		equal(t, "request line", line, "GET /sale-50%-off HTTP/1.1\r\n")
		s.send(rawOK)
		_, _ = io.Copy(io.Discard, c)
	}))
	f := newFrames(p.dial())
	check(t, f.open(1, true, "GET", "/sale-50%-off"))
	equal(t, "status", f.outcome(), "200")
}

func TestHTTP3PostWithoutBodyIsNotChunked(t *testing.T) {
	p := start(t, h3, h1)
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		flush(w, fmt.Sprint(r.ContentLength, r.TransferEncoding))
	})
	p.expect(p.request("POST", "/", unsized("")), 200, "0 []")
	p.expect(p.request("POST", "/", unsized("a")), 200, "-1 [chunked]")
}

func TestRefusedUploadIsNotAskedFor(t *testing.T) {
	eachClient(t, h1, func(t *testing.T, p *proxy) {
		check(t, p.table.PutHost(p.host(`routes { match { prefix: "/" } direct_response { status: 413 } }`)))
		var asked atomic.Bool
		p.ctx = httptrace.WithClientTrace(p.ctx, &httptrace.ClientTrace{Got100Continue: func() { asked.Store(true) }})
		r := p.request("POST", "/", strings.NewReader("body"))
		r.Header.Set("Expect", "100-continue")
		p.expect(r, 413, "")
		equal(t, "status 100", asked.Load(), false)
	})
}

func TestHTTP1BackendSeesOnlyRoutedStreams(t *testing.T) {
	p, backend := start(t, h2, h1), newWitness(t)
	check(t, p.table.PutHost(p.host(`routes { match { prefix: "/admin" } direct_response { status: 403 } }
		routes { match { prefix: "/" } route { cluster: "web" } }`)))
	p.cluster("web", "", backend.address)
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(usual string, odd ...string) string {
		if random.IntN(4) > 0 {
			return usual
		}
		return odd[random.IntN(len(odd))]
	}
	const requests = 600
	for range requests {
		c := p.dial()
		f, injected := newFrames(c), " HTTP/1.1\r\nHost: a\r\n\r\n"+smuggled
		fields := []string{
			pick("POST", "GET", "HEAD", "GET /admin", "GET /"+injected, "", "CONNECT"),
			pick("/", "/"+injected, "/a b", "/a/../admin", "//admin", "/a\tb", "*", "/%0d%0a"),
			pick("content-length", "transfer-encoding", "Content-Length", "content-length ", "te", "trailer", "host", ":protocol", "cookie"),
			pick("32", "0", "5", "33", " 32", "+32", "32, 32", "chunked", "a\r\n\r\n"+smuggled, "a\nb: c", "\x00"),
		}
		_ = f.open(1, pick("", "end") != "", fields...)
		_ = f.WriteData(1, false, []byte(smuggled))
		switch pick("end", "more", "trailer", "bad trailer") {
		case "more":
			_ = f.WriteData(1, true, []byte(smuggled))
		case "trailer":
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte("\x00\x01a\x01b"), EndHeaders: true, EndStream: true})
		case "bad trailer":
			trailer := []byte("\x00\x01a\x24\r\n\r\n" + smuggled)
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: trailer, EndHeaders: true, EndStream: true})
		default:
			_ = f.WriteData(1, true, nil)
		}
		f.outcome()
		check(t, c.Close())
	}
	wait.For(t, patience, "all attempts to end", func() bool { return p.inFlight() == 0 })
	p.clusters.Remove("web")
	seen, routed := backend.take(t), map[string]*message.Request{}
	equal(t, "a good part has reached the backend", len(seen) > requests/10, true)
	wait.For(t, patience, "a record for each request at the backend", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, r := range p.finished {
			routed[r.Header.Get("x-request-id")] = r
		}
		return !slices.ContainsFunc(seen, func(s sighting) bool { return routed[s.id] == nil })
	})
	for _, s := range seen {
		if r := routed[s.id]; s.err != nil || s.id == "" || isAdmin(s.target) || s.method != r.Method || s.target != r.Target {
			t.Errorf("the proxy did not route %+v", s)
		}
	}
}

func TestIdleTimeoutEndsAcceptedUpload(t *testing.T) {
	p := start(t, h1, h1)
	p.route(`idle_timeout { nanos: 200000000 }`)
	p.rawBackend(func(s *socket, r *http.Request) {
		s.send(rawOK)
		_, _ = io.Copy(io.Discard, r.Body)
	})
	c := p.dial()
	c.send(post + "Content-Length: 2\r\n\r\na")
	c.expect(200)
	p.awaitFinished(0)
}

func TestRequestThatCrossesTheCloseOfHTTP2Backend(t *testing.T) {
	for method, status := range map[string]int{"PUT": 200, "POST": 503} {
		p := start(t, h1, h2)
		p.cluster("web", "", listen(t, func(c net.Conn) {
			f := acceptStream(c)
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x88}, EndHeaders: true, EndStream: true})
			for frame, err := f.ReadFrame(); err == nil && frame.Header().Type != http2.FrameHeaders; {
				frame, err = f.ReadFrame()
			}
		}))
		p.expect(p.get("/"), 200, "")
		equal(t, method, p.send(p.request(method, "/", strings.NewReader("a"))).StatusCode, status)
	}
}

func TestTrailersOfOneClientDoNotEndTheCallsOfOthers(t *testing.T) {
	p := start(t, h1, h2)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		_ = s.SendHeader(nil)
		_ = s.RecvMsg(new(emptypb.Empty))
		_ = s.RecvMsg(new(emptypb.Empty))
		return nil
	}))
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	p.cluster("web", "", l.Addr().String())
	const call = "POST /a.B/C HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nContent-Type: "
	other := p.dial()
	other.send(call + "application/grpc\r\n\r\n")
	res, err := http.ReadResponse(other.in, nil)
	check(t, err)
	defer res.Body.Close()
	for contentType, status := range map[string]int{"application/grpc": 200, "text/plain": 415} {
		c := p.dial()
		c.send(call + contentType + "\r\n\r\n0\r\nA: b\r\n\r\n")
		c.expect(status)
	}
	other.send("0\r\n\r\n")
	readAll(t, res.Body)
	equal(t, "status of the other call", res.Trailer.Get("Grpc-Status"), "0")
}

func TestForbiddenTrailersAreDropped(t *testing.T) {
	p := start(t, h1, h2)
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		flush(w, fmt.Sprint(r.Trailer))
	})
	c := p.dial()
	c.send(post + "Trailer: Sum\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nAuthorization: a\r\nIf-Match: b\r\nSum: c\r\n\r\n")
	equal(t, "trailers", c.expect(200), "map[Sum:[c]]")
}

func TestUnreadUploadsDoNotBlockOtherRequestsToTheirBackend(t *testing.T) {
	p := start(t, h2, h2)
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			echo(w, r)
			return
		}
		flush(w, "")
		<-r.Context().Done()
	})
	for range 3 {
		body := &source{size: 1 << 40}
		p.send(p.request("POST", "/unread", body))
		body.awaitStall(t)
	}
	p.expect(p.request("POST", "/", strings.NewReader("a")), 200, "a")
}

func TestLoadReportCountsTheStatusOfCalls(t *testing.T) {
	p := start(t, h2, h2)
	p.backend(func(w http.ResponseWriter, r *http.Request) {
		name := "Grpc-Status"
		if r.URL.Path == "/late" {
			flush(w, "message")
			name = http.TrailerPrefix + name
		}
		w.Header().Set(name, r.URL.RawQuery)
	})
	targets := []string{"/late?14", "/late?13", "/early?14", "/late?0", "/late?5"}
	for _, target := range targets {
		r := p.request("POST", target, nil)
		r.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
		_, err := p.fetch(r)
		check(t, err)
	}
	var failed, succeeded uint64
	wait.For(t, patience, "the end of all calls", func() bool {
		for _, c := range p.clusters.Load(nil, true) {
			for _, l := range c.GetUpstreamLocalityStats() {
				failed, succeeded = failed+l.GetTotalErrorRequests(), succeeded+l.GetTotalSuccessfulRequests()
			}
		}
		return failed+succeeded == uint64(len(targets))
	})
	equal(t, "failed calls", failed, 3)
}
