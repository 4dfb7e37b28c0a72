package engines

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// Requests that take long, or are idle for long, succeed. They run in parallel.
func TestTraffic_SlowRequestsSucceed(t *testing.T) {
	quiet := silence(t)
	_, e := site(t, map[string][]int{"web": {handler(t, patient(t, quiet))}})
	do := func(t *testing.T, path string) *http.Response {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+e.listen+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = "web.example"
		client := &http.Client{Transport: &http.Transport{}} // without a time-out of its own
		t.Cleanup(client.CloseIdleConnections)
		answer, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { answer.Body.Close() })
		return answer
	}
	t.Run("at once", func(t *testing.T) {
		t.Run("a late answer", func(t *testing.T) {
			t.Parallel()
			if answer := do(t, "/late"); answer.StatusCode != http.StatusOK {
				t.Errorf("after %v: %s", quiet, answer.Status)
			}
		})
		for _, path := range []string{"/events", "/download"} {
			t.Run(path, func(t *testing.T) {
				t.Parallel()
				body, err := io.ReadAll(do(t, path).Body)
				if err != nil || !strings.HasSuffix(string(body), "end") {
					t.Errorf("after %v: %d bytes, %v", quiet, len(body), err)
				}
			})
		}
		t.Run("a WebSocket", func(t *testing.T) {
			t.Parallel()
			webSocket(t, e, quiet)
		})
	})
}

// patient answers after an idle time, or in pieces with idle times in between.
func patient(t *testing.T, quiet time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		flush := http.NewResponseController(w).Flush
		switch r.URL.Path {
		case "/late":
			time.Sleep(quiet)
		case "/events":
			fmt.Fprint(w, "begin")
			_ = flush()
			time.Sleep(quiet)
			fmt.Fprint(w, "end")
		case "/download":
			for range 20 {
				fmt.Fprint(w, strings.Repeat("x", 10_000))
				_ = flush()
				time.Sleep(quiet / 20)
			}
			fmt.Fprint(w, "end")
		case "/socket":
			conn, rw, err := w.(http.Hijacker).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			fmt.Fprint(rw, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			_ = rw.Flush()
			line, _ := rw.ReadString('\n')
			fmt.Fprint(rw, "heard ", line)
			_ = rw.Flush()
		}
	}
}

// webSocket opens a WebSocket, is idle for a time, and then expects an answer. Envoy does not inspect its frames.
func webSocket(t *testing.T, e *envoy, quiet time.Duration) {
	t.Helper()
	conn, err := net.Dial("tcp", e.listen)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "GET /socket HTTP/1.1\r\nHost: web.example\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	r := bufio.NewReader(conn)
	answer, err := http.ReadResponse(r, nil)
	if err != nil || answer.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%v, %v", answer, err)
	}
	time.Sleep(quiet)
	fmt.Fprint(conn, "hello\n")
	if line, err := r.ReadString('\n'); err != nil || line != "heard hello\n" {
		t.Errorf("after %v: %q, %v", quiet, line, err)
	}
}

// A WebSocket over HTTP/2, as load balancers open them, reaches an HTTP/1.1 service.
func TestTraffic_WebSocketOverHTTP2(t *testing.T) {
	_, e := site(t, map[string][]int{"web": {handler(t, patient(t, 0))}})
	conn, err := net.Dial("tcp", e.listen)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	var headers bytes.Buffer
	encoder := hpack.NewEncoder(&headers)
	for _, f := range [][2]string{
		{":method", "CONNECT"}, {":protocol", "websocket"}, {":scheme", "http"}, {":authority", "web.example"}, {":path", "/socket"},
	} {
		if err := encoder.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]}); err != nil {
			t.Fatal(err)
		}
	}
	fmt.Fprint(conn, http2.ClientPreface)
	framer := http2.NewFramer(conn, conn)
	if err := errors.Join(
		framer.WriteSettings(),
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: headers.Bytes(), EndHeaders: true}),
		framer.WriteData(1, false, []byte("hello\n")),
	); err != nil {
		t.Fatal(err)
	}
	heard := ""
	for !strings.HasSuffix(heard, "\n") {
		frame, err := framer.ReadFrame()
		if err != nil {
			t.Fatalf("after %q: %v", heard, err)
		}
		if data, ok := frame.(*http2.DataFrame); ok {
			heard += string(data.Data())
		}
	}
	if heard != "heard hello\n" {
		t.Errorf("got %q", heard)
	}
}

// slow is a gRPC method that takes long.
type slow struct {
	failing
	takes time.Duration
}

func (s *slow) Check(context.Context, *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	s.runs.Add(1)
	time.Sleep(s.takes)
	return &healthpb.HealthCheckResponse{}, nil
}

// A long call runs once and gets its answer, although the server allows only one ping in five minutes.
func TestTraffic_ALongCallRunsOnce(t *testing.T) {
	s := &slow{takes: silence(t)}
	c := calls(t, s)
	if _, err := c.Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil || s.runs.Load() != 1 {
		t.Errorf("%v after %d runs of %v", err, s.runs.Load(), s.takes)
	}
}

// Envoy closes an idle connection before a server does that keeps it for 5 s, as many do. A request sent while the
// server closes would be lost.
func TestTraffic_EnvoyEndsIdleConnectionsFirst(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	const kept = 5 * time.Second
	var closed atomic.Int64
	port := testxds.ServeOn(t, &http.Server{
		Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		ConnState: func(_ net.Conn, s http.ConnState) {
			if s == http.StateClosed {
				closed.Add(1)
			}
		},
	})
	_, e := site(t, map[string][]int{"web": {port}})
	// A stall can only delay the end of a connection, so the shortest time counts.
	var times []time.Duration
	for range 3 {
		sent := time.Now()
		if code, body := e.get("web.example", "/"); code != http.StatusOK {
			t.Fatal(code, body)
		}
		wait.For(t, patience, "the end of the idle connection", func() bool { return closed.Load() > int64(len(times)) })
		after := time.Since(sent)
		if after < kept {
			return
		}
		times = append(times, after)
	}
	t.Errorf("idle connections were closed after %v, want less than %v", times, kept)
}

// A service that stops reading an upload for a while gets the rest when it continues.
func TestTraffic_AServiceMayReadLate(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	late := max(6*time.Second, min(silence(t), 15*time.Second))
	port := handler(t, func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(late)
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, n, " ", err)
	})
	_, e := site(t, map[string][]int{"web": {port}})
	const size = 64 << 20 // larger than all buffers in between
	req, err := http.NewRequest(http.MethodPost, "http://"+e.listen, io.LimitReader(zeros{}, size))
	if err != nil {
		t.Fatal(err)
	}
	req.Host, req.ContentLength = "web.example", size
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(client.CloseIdleConnections)
	answer, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if want := fmt.Sprint(size, " ", nil); err != nil || string(body) != want {
		t.Errorf("%s %q, %v; want %q", answer.Status, body, err, want)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// A connection whose first SYN was lost succeeds with the second, which the kernel sends after 1 s.
func TestTraffic_ALostSYN(t *testing.T) {
	envoyBinary(t)
	l, port := full(t)
	_, e := site(t, map[string][]int{"web": {port}})
	handleAnswer := make(chan string, 1)
	go func() {
		code, body := e.get("web.example", "/")
		handleAnswer <- fmt.Sprint(code, " ", body)
	}()
	time.Sleep(900 * time.Millisecond) // the kernel drops packets during this time
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "there") })}
	var serving sync.WaitGroup
	serving.Go(func() { _ = srv.Serve(l) })
	defer serving.Wait()
	defer srv.Close()
	if got := <-handleAnswer; got != "200 there" {
		t.Errorf("got %q", got)
	}
}

// full returns a listener for which the kernel drops every SYN until the test accepts, since its queue is full.
func full(t *testing.T) (net.Listener, int) {
	t.Helper()
	l := testio.Listen(t)
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	if err := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); err != nil {
		t.Fatal(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	for {
		c, err := net.DialTimeout("tcp", l.Addr().String(), 100*time.Millisecond)
		if err != nil {
			return l, l.Addr().(*net.TCPAddr).Port
		}
		t.Cleanup(func() { c.Close() })
	}
}
