package health

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	grpchealth "google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

func newProber() prober { return prober{dial: (&addressFilter{local: onThisMachine}).dial} }

func targetAt(addr string, kind pb.CheckType, path string) target {
	return target{kind: kind, addr: netip.MustParseAddrPort(addr), path: path, timeout: 2 * time.Second, every: time.Second}
}

// once runs one probe and closes its connection.
func once(t *testing.T, to target) outcome {
	t.Helper()
	out := newProber().probe(t.Context(), to, nil)
	if out.conn != nil {
		if err := out.conn.Close(); err != nil {
			t.Error(err)
		}
	}
	return out
}

func TestHTTP(t *testing.T) {
	var followed atomic.Int32
	mux := http.NewServeMux()
	code := func(path string, status int, body string) {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		})
	}
	code("/ok", 200, "fine\n")
	code("/created", 201, "")
	code("/none", 204, "")
	code("/slow-down", 429, "busy")
	code("/missing", 404, "")
	code("/broken", 500, "oh\x00no")
	code("/big", 200, strings.Repeat("x", 1<<20))
	mux.HandleFunc("/moved", func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/target", http.StatusFound) })
	mux.HandleFunc("/target", func(http.ResponseWriter, *http.Request) { followed.Add(1) })
	mux.HandleFunc("/hang", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/early", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusOK)
	})
	mux.HandleFunc("/host", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Host, " ", r.UserAgent(), " ", r.URL.RawQuery)
	})
	s := httptest.NewServer(mux)
	defer s.Close()
	addr := s.Listener.Addr().String()
	tests := []struct {
		path, host string
		want       pb.Health
		output     string
	}{
		{"/ok", "", passing, "200 OK: fine"},
		{"/created", "", passing, "201 Created"},
		{"/none", "", passing, "204 No Content"},
		{"/early", "", passing, "200 OK"},
		{"/big", "", passing, "200 OK: xxx"},
		{"/host?a=b", "", passing, ": " + addr + " supercluster-health/1 a=b"},
		{"/host", "shop.example", passing, ": shop.example supercluster-health/1"},
		{"/slow-down", "", warning, "429 Too Many Requests, expected 2xx: busy"},
		{"/missing", "", critical, "404 Not Found, expected 2xx"},
		{"", "", critical, "404 Not Found, expected 2xx"},
		{"/broken", "", critical, "500 Internal Server Error, expected 2xx: oh"},
		{"/moved", "", critical, "302 Found to /target; set follow_redirects to follow it"},
		{"/hang", "", critical, "connected, but the response timed out after 300ms"},
		{"/ok\r\nX-Smuggled: 1", "", critical, "invalid"},
	}
	for _, tt := range tests {
		to := targetAt(addr, pb.CheckType_CHECK_TYPE_HTTP, tt.path)
		to.host, to.timeout = tt.host, 300*time.Millisecond
		out := once(t, to)
		if out.health != tt.want || !strings.Contains(out.output, tt.output) {
			t.Errorf("%q: %v %q, want %v and %q", tt.path, out.health, out.output, tt.want, tt.output)
		}
	}
	if followed.Load() != 0 {
		t.Error("the redirect was followed")
	}
}

// TestHTTP_BadServers: invalid responses fail the check within its time-out.
func TestHTTP_BadServers(t *testing.T) {
	tests := []struct {
		name   string
		answer func(net.Conn)
		output string
	}{
		{"closes", func(net.Conn) {}, "closed the connection without a response"},
		{"not HTTP", func(c net.Conn) { _, _ = io.WriteString(c, "SSH-2.0-OpenSSH\r\n\r\n") }, "invalid HTTP response"},
		{"endless head", func(c net.Conn) {
			_, err := io.WriteString(c, "HTTP/1.1 200 OK\r\n")
			for err == nil {
				_, err = io.WriteString(c, "X-Filler: "+strings.Repeat("x", 1000)+"\r\n")
			}
		}, "invalid HTTP response"},
		{"endless informational answers", func(c net.Conn) {
			var err error
			for err == nil {
				_, err = io.WriteString(c, "HTTP/1.1 103 Early Hints\r\n\r\n")
			}
		}, "only informational (1xx) responses"},
		{"endless body", func(c net.Conn) {
			_, err := io.WriteString(c, "HTTP/1.1 503 Service Unavailable\r\nTransfer-Encoding: chunked\r\n\r\n")
			for err == nil {
				_, err = io.WriteString(c, "400\r\n"+strings.Repeat("x", 1024)+"\r\n")
			}
		}, "503 Service Unavailable"},
		{"one byte at a time", func(c net.Conn) {
			var err error
			for err == nil {
				_, err = io.WriteString(c, "H")
				time.Sleep(20 * time.Millisecond)
			}
		}, "timed out after 500ms"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			addr := accept(t, func(c net.Conn) {
				_, _ = bufio.NewReader(c).ReadString('\n')
				tt.answer(c)
			})
			to := targetAt(addr, pb.CheckType_CHECK_TYPE_HTTP, "/")
			to.timeout = 500 * time.Millisecond
			start := time.Now()
			out := once(t, to)
			if out.health != critical || !strings.Contains(out.output, tt.output) {
				t.Errorf("%v %.200q, want %q", out.health, out.output, tt.output)
			}
			if took := time.Since(start); took > 2*time.Second {
				t.Errorf("it took %v", took)
			}
		})
	}
}

// accept serves each connection with a function until the test ends.
func accept(t *testing.T, serve func(net.Conn)) (addr string) {
	l := testio.Listen(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serve(c)
			_ = c.Close()
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		<-done
	})
	return l.Addr().String()
}

// TestHTTP_KeepsTheConnection: probes reuse one connection, and one that the server closed is no failure.
func TestHTTP_KeepsTheConnection(t *testing.T) {
	var opened atomic.Int32
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") }))
	s.Config.ConnState = func(_ net.Conn, st http.ConnState) {
		if st == http.StateNew {
			opened.Add(1)
		}
	}
	s.Start()
	defer s.Close()
	p, to := newProber(), targetAt(s.Listener.Addr().String(), pb.CheckType_CHECK_TYPE_HTTP, "/")
	var conn io.Closer
	probe := func() {
		t.Helper()
		out := p.probe(t.Context(), to, conn)
		if out.health != passing || out.conn == nil {
			t.Fatalf("%+v", out)
		}
		conn = out.conn
	}
	for range 5 {
		probe()
	}
	if n := opened.Load(); n != 1 {
		t.Errorf("5 probes opened %d connections", n)
	}
	s.CloseClientConnections()
	probe()
	probe()
	if n := opened.Load(); n != 2 {
		t.Errorf("after the server closed it, %d connections were opened in all, want 2", n)
	}
	_ = conn.Close()
	s.Config.SetKeepAlivesEnabled(false)
	if out := p.probe(t.Context(), to, nil); out.health != passing || out.conn != nil {
		t.Errorf("the server closes after the answer: %+v", out)
	}
}

// TestHTTP_EndedConnections: if the server ends a reused connection, the request is sent once more on a new one, and
// that result counts.
func TestHTTP_EndedConnections(t *testing.T) {
	const timeout = "HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\n\r\n"
	for _, tt := range []struct {
		name, first, second string // what the first and the second connection answer to a second and first request
		want                pb.Health
		output              string
	}{
		{"408", timeout, "HTTP/1.1 200 OK\r\n\r\n", passing, "200 OK"},
		{"closed", "", "HTTP/1.1 200 OK\r\n\r\n", passing, "200 OK"},
		{"408 twice", timeout, timeout, critical, "408 Request Timeout, expected 2xx"},
		{"closed twice", "", "", critical, "closed the connection without a response"},
		{"500", "HTTP/1.1 500 Oh\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n", critical, "500 Oh"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			answers := [][]string{{"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", tt.first}, {tt.second}}
			var opened atomic.Int32
			to := targetAt(accept(t, func(c net.Conn) {
				at := int(opened.Add(1)) - 1
				if at >= len(answers) {
					return
				}
				requests := bufio.NewReader(c)
				for _, answer := range answers[at] {
					if _, err := http.ReadRequest(requests); err != nil {
						return
					}
					_, _ = io.WriteString(c, answer)
				}
			}), pb.CheckType_CHECK_TYPE_HTTP, "/")
			p := newProber()
			kept := p.probe(t.Context(), to, nil)
			if kept.health != passing || kept.conn == nil {
				t.Fatalf("the first probe: %+v", kept)
			}
			out := p.probe(t.Context(), to, kept.conn)
			if out.health != tt.want || !strings.Contains(out.output, tt.output) || out.conn != nil {
				t.Errorf("%+v, want %v and %q", out, tt.want, tt.output)
			}
			if n := opened.Load(); n > 2 {
				t.Errorf("%d connections", n)
			}
		})
	}
}

// TestProbes_SayWhy: the output of each kind of probe names the cause without the wrapping of libraries.
func TestProbes_SayWhy(t *testing.T) {
	const (
		tcp    = pb.CheckType_CHECK_TYPE_TCP
		http   = pb.CheckType_CHECK_TYPE_HTTP
		grpc   = pb.CheckType_CHECK_TYPE_GRPC
		silent = "127.0.0.1:1" // nothing connects to it: see dial
	)
	l := testio.Listen(t)
	closed := l.Addr().String()
	_ = l.Close()
	web := httptest.NewUnstartedServer(nil)
	web.Config.ErrorLog = log.New(io.Discard, "", 0)
	web.StartTLS()
	defer web.Close()
	alert := accept(t, func(c net.Conn) {
		_, _ = bufio.NewReader(c).ReadString('\n')
		_, _ = c.Write([]byte{21, 3, 1, 0, 2, 2, 10})
	})
	mute := accept(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	p := newProber()
	real := p.dial
	p.dial = func(ctx context.Context, kind pb.CheckType, addr string) (net.Conn, error) {
		if addr == silent {
			<-ctx.Done()
			return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
		}
		return real(ctx, kind, addr)
	}
	for _, tt := range []struct {
		kind pb.CheckType
		addr string
		want string
	}{
		{tcp, closed, ": connection refused"},
		{http, closed, ": connection refused"},
		{grpc, closed, ": connection refused"},
		{tcp, silent, ": connection timed out after 200ms"},
		{http, silent, ": connection timed out after 200ms"},
		{grpc, silent, ": connection timed out after 200ms"},
		{http, mute, ": connected, but the response timed out after 200ms"},
		{grpc, mute, ": connected, but the response timed out after 200ms"},
		{http, alert, ": TLS error: the server requires TLS; use an https check instead"},
		{http, web.Listener.Addr().String(), "400 Bad Request, expected 2xx (TLS error: "},
		{grpc, web.Listener.Addr().String(), ": no gRPC response; the server may require TLS"},
		{grpc, alert, ": no gRPC response; the server may require TLS"},
	} {
		to := targetAt(tt.addr, tt.kind, "")
		to.timeout = 200 * time.Millisecond
		if out := p.probe(t.Context(), to, nil); out.health != critical || !strings.Contains(out.output, tt.want) {
			t.Errorf("%v: %v %q, want %q", tt.kind, out.health, out.output, tt.want)
		}
	}
}

// TestProbes_Canceled: cancelling the context ends every probe at once.
func TestProbes_Canceled(t *testing.T) {
	addr := accept(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	for _, kind := range []pb.CheckType{pb.CheckType_CHECK_TYPE_HTTP, pb.CheckType_CHECK_TYPE_GRPC} {
		to := targetAt(addr, kind, "")
		to.timeout = time.Minute
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(50*time.Millisecond, cancel)
		start := time.Now()
		if out := newProber().probe(ctx, to, nil); out.health != critical || out.conn != nil {
			t.Errorf("%v: %+v", kind, out)
		}
		if took := time.Since(start); took > 5*time.Second {
			t.Errorf("%v: it took %v", kind, took)
		}
	}
}

func TestTCP(t *testing.T) {
	l := testio.Listen(t)
	to := targetAt(l.Addr().String(), pb.CheckType_CHECK_TYPE_TCP, "")
	if out := once(t, to); out.health != passing || !strings.Contains(out.output, ": ok") {
		t.Errorf("%+v", out)
	}
	l.Close()
	if out := once(t, to); out.health != critical || !strings.Contains(out.output, "connection refused") {
		t.Errorf("%+v", out)
	}
}

func TestGRPC(t *testing.T) {
	l := testio.Listen(t)
	service := grpchealth.NewServer()
	service.SetServingStatus("shop", healthv1.HealthCheckResponse_NOT_SERVING)
	s := grpc.NewServer()
	healthv1.RegisterHealthServer(s, service)
	go func() { _ = s.Serve(l) }()
	bare := grpc.NewServer()
	lb, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = bare.Serve(lb) }()
	defer bare.Stop()

	at := func(addr net.Addr, name string) target {
		return targetAt(addr.String(), pb.CheckType_CHECK_TYPE_GRPC, name)
	}
	tests := []struct {
		to     target
		want   pb.Health
		output string
	}{
		{at(l.Addr(), ""), passing, "SERVING"},
		{at(l.Addr(), "shop"), critical, "of shop: NOT_SERVING"},
		{at(l.Addr(), "none"), critical, "the service is unknown"},
		{at(lb.Addr(), ""), critical, "does not implement grpc.health.v1"},
	}
	for _, tt := range tests {
		if out := once(t, tt.to); out.health != tt.want || !strings.Contains(out.output, tt.output) {
			t.Errorf("%v %q: %+v, want %v and %q", tt.to.addr, tt.to.path, out, tt.want, tt.output)
		}
	}

	// All probes share one connection. After a restart of the server the next probe connects at once.
	p := newProber()
	out := p.probe(t.Context(), at(l.Addr(), ""), nil)
	again := p.probe(t.Context(), at(l.Addr(), ""), out.conn)
	if again.health != passing || again.conn != out.conn {
		t.Errorf("second probe: %+v", again)
	}
	s.Stop()
	down := p.probe(t.Context(), at(l.Addr(), ""), again.conn)
	if down.health != critical || down.conn != nil {
		t.Errorf("stopped: %+v", down)
	}
	l, err = net.Listen("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s = grpc.NewServer()
	healthv1.RegisterHealthServer(s, service)
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	if out := once(t, at(l.Addr(), "")); out.health != passing {
		t.Errorf("restarted: %+v", out)
	}
}

func TestRefuse(t *testing.T) {
	tests := []struct {
		addr          string
		strict, loose bool // refused?
	}{
		{"10.0.0.1", false, false},
		{"127.0.0.1", false, false},
		{"2001:db8::1", false, false},
		{"::1", false, false},
		{"fd00::1", false, false},
		{"169.254.169.254", true, false},
		{"169.254.0.1", true, false},
		{"::ffff:169.254.169.254", true, false},
		{"64:ff9b::a9fe:a9fe", true, false},
		{"fe80::1", true, false},
		{"fe80::1%lo", true, false},
		{"fd00:ec2::254", true, false},
		{"100.100.100.200", true, false},
		{"168.63.129.16", true, false},
		{"0.0.0.0", true, true},
		{"::", true, true},
		{"::ffff:0.0.0.0", true, true},
		{"224.0.0.1", true, true},
		{"ff02::1", true, true},
		{"255.255.255.255", true, true},
	}
	for _, tt := range tests {
		for _, loose := range []bool{false, true} {
			want := tt.strict
			if loose {
				want = tt.loose
			}
			if err := refuse(netip.MustParseAddr(tt.addr), loose); (err != nil) != want || err != nil && !fault.Is(err, fault.Denied) {
				t.Errorf("refuse(%s, %v) = %v", tt.addr, loose, err)
			}
		}
	}
	if refuse(netip.Addr{}, true) == nil {
		t.Error("no address is accepted")
	}
}

// TestAddressFilter_Permit checks addresses without connecting to any.
func TestAddressFilter_Permit(t *testing.T) {
	const (
		tcp  = pb.CheckType_CHECK_TYPE_TCP
		http = pb.CheckType_CHECK_TYPE_HTTP
		grpc = pb.CheckType_CHECK_TYPE_GRPC

		https = pb.CheckType_CHECK_TYPE_HTTPS
		tls   = pb.CheckType_CHECK_TYPE_TLS
		udp   = pb.CheckType_CHECK_TYPE_UDP
	)
	at := func(all ...string) (own []netip.AddrPort) {
		for _, a := range all {
			own = append(own, netip.MustParseAddrPort(a))
		}
		return own
	}
	strict := &addressFilter{
		own:   at("127.0.0.1:8505", "10.1.1.1:8500", "0.0.0.0:53", "[::]:8303", "[::1]:8600"),
		local: func(a netip.Addr) bool { return a.IsLoopback() || a.String() == "10.1.1.1" || a.String() == "fd00::5" },
		nodes: func() []*pb.Node {
			return []*pb.Node{
				{Name: "n2", HttpAddress: "127.0.0.1:18500", GrpcAddress: "localhost:18502", RaftAddress: "n2.example:8300", EtcdAddress: "https://10.1.1.2:2379"},
				{Name: "n3", HttpAddress: "[fd00::6]:8500", FederationAddress: "10.1.1.3:8302", ProbeAddress: ":8303", VaultAddress: "10.1.1.3:8200"},
			}
		},
	}
	loose := &addressFilter{allowLinkLocal: true, local: strict.local}
	for _, tt := range []struct {
		addressFilter *addressFilter
		kind          pb.CheckType
		address       string
		refusal       string // empty: none
	}{
		{strict, https, "10.1.1.2:2379", "belongs to node n2"},
		{strict, http, "169.254.169.254:80", "it is link-local"},
		{strict, tcp, "169.254.169.254:80", "it is link-local"},
		{strict, grpc, "[fe80::1%lo]:80", "it is link-local"},
		{strict, tcp, "0.0.0.0:80", "unspecified"},
		{strict, tcp, "metadata.example:80", "can only connect to IP addresses"},
		{loose, http, "169.254.169.254:80", ""},
		{strict, https, "169.254.169.254:443", "it is link-local"},
		{strict, tls, "169.254.169.254:443", "it is link-local"},
		{strict, udp, "169.254.169.254:53", "it is link-local"},
		{strict, udp, "168.63.129.16:53", "metadata service"},
		{strict, udp, "255.255.255.255:53", "multicast"},
		{strict, udp, "224.0.0.1:53", "multicast"},

		{strict, https, "127.0.0.1:8505", "HTTPS checks must not target this server's own ports"},
		{strict, https, "10.1.1.3:8302", "belongs to node n3"},
		{strict, http, "10.1.1.3:8200", "belongs to node n3"},
		{strict, udp, "10.1.1.1:53", ""},
		{strict, tls, "127.0.0.1:8505", ""},

		{strict, http, "127.0.0.1:8505", "own ports"},
		{strict, http, "[::ffff:127.0.0.1]:8505", "own ports"},
		{strict, grpc, "127.0.0.1:8505", ""},
		{strict, tcp, "127.0.0.1:8505", ""},
		{strict, http, "127.0.0.1:9001", ""},
		{strict, http, "127.0.0.2:8505", ""},
		{strict, http, "10.1.1.1:8500", "own ports"},
		{strict, http, "127.0.0.1:8500", ""}, // another program's
		{strict, http, "10.1.1.2:8500", ""},  // another machine's
		{strict, http, "127.9.9.9:53", "own ports"},
		{strict, http, "10.1.1.1:53", "own ports"},
		{strict, http, "10.1.1.2:53", ""},
		{strict, http, "[fd00::5]:8303", "own ports"},
		{strict, http, "10.1.1.1:8303", "own ports"},
		{strict, http, "[::1]:8600", "own ports"},

		{strict, http, "127.0.0.1:18500", "belongs to node n2"},
		{strict, http, "[::ffff:127.0.0.1]:18500", "belongs to node n2"},
		{strict, http, "[::1]:18502", "belongs to node n2"},
		{strict, http, "[fd00::6]:8500", "belongs to node n3"},
		{strict, http, "10.1.1.3:8302", "belongs to node n3"},
		{strict, tcp, "127.0.0.1:18500", ""},
		{strict, grpc, "127.0.0.1:18502", ""},
		{strict, http, "127.0.0.1:18503", ""},
		{strict, http, "10.1.1.3:8303", ""},
	} {
		err := tt.addressFilter.permit(tt.kind, tt.address)
		if tt.refusal == "" && err != nil || tt.refusal != "" && (!fault.Is(err, fault.Denied) || !strings.Contains(err.Error(), tt.refusal)) {
			t.Errorf("%v to %s: %v, want %q", tt.kind, tt.address, err, tt.refusal)
		}
	}
}

// TestAddressFilter_OwnPorts: HTTP checks may not connect to ports of this process, by any address of this machine.
// TCP checks may.
func TestAddressFilter_OwnPorts(t *testing.T) {
	var asked atomic.Int32
	l := testio.Listen(t)
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_, _ = io.WriteString(w, "secret")
	})}
	go func() { _ = s.Serve(l) }()
	defer s.Close()
	port := netip.MustParseAddrPort(l.Addr().String()).Port()
	own := prober{dial: (&addressFilter{own: []netip.AddrPort{netip.AddrPortFrom(netip.IPv4Unspecified(), port)}, local: onThisMachine}).dial}
	for _, address := range []string{"127.0.0.1", "::ffff:127.0.0.1"} {
		to := netip.AddrPortFrom(netip.MustParseAddr(address), port).String()
		out := own.probe(t.Context(), targetAt(to, pb.CheckType_CHECK_TYPE_HTTP, "/debug/pprof/cmdline"), nil)
		if out.health != critical || !strings.Contains(out.output, "own ports") || strings.Contains(out.output, "secret") {
			t.Errorf("HTTP to %s: %+v", to, out)
		}
		if out := own.probe(t.Context(), targetAt(to, pb.CheckType_CHECK_TYPE_TCP, ""), nil); out.health != passing {
			t.Errorf("TCP to %s: %+v", to, out)
		}
	}
	if asked.Load() != 0 {
		t.Errorf("%d requests came", asked.Load())
	}
}

// TestRunner_RealBackend follows a real server through its death and return.
func TestRunner_RealBackend(t *testing.T) {
	r := newRegion(t)
	defer run(t, r.node("n1"))()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().(*net.TCPAddr)
	serve := func(l net.Listener) *http.Server {
		s := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go func() { _ = s.Serve(l) }()
		return s
	}
	s := serve(l)
	r.register(&pb.Instance{
		Service: "web", Id: "1", Address: "127.0.0.1", Port: uint32(addr.Port),
		Checks: []*pb.Check{{Id: "http", Type: pb.CheckType_CHECK_TYPE_HTTP, Path: "/healthz", Interval: seconds(0.1), Fall: 3}},
	})
	await := func(what string, want pb.Health, within time.Duration) {
		t.Helper()
		start := time.Now()
		if !wait.Until(within, time.Millisecond, func() bool { return r.health("web", "1") == want }) {
			t.Fatalf("%s: still %v after %v", what, r.health("web", "1"), within)
		}
		t.Logf("%s: %v after %v", what, want, time.Since(start).Round(time.Millisecond))
	}
	await("registered", passing, 5*time.Second)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	// interval x fall + 1 s, as the product promises.
	await("killed", critical, 300*time.Millisecond+time.Second)
	if out := r.output("web", "1"); !strings.Contains(out, "connection refused") {
		t.Errorf("output %q", out)
	}
	if l, err = net.Listen("tcp", addr.String()); err != nil {
		t.Fatal(err)
	}
	s = serve(l)
	defer s.Close()
	await("returned", passing, 5*time.Second)
	if p, n := r.counts(); p != 3 || n != 3 {
		t.Errorf("three transitions made %d operations with %d transitions", p, n)
	}
}

func TestReason(t *testing.T) {
	to := target{timeout: time.Second}
	tests := []struct {
		err  error
		want string
	}{
		{fault.New(fault.Denied, "no"), "no"},
		{context.DeadlineExceeded, "context deadline exceeded"},
		{errors.New("odd"), "odd"},
		{&net.OpError{Op: "read", Err: errors.New("reset")}, "reset"},
	}
	for _, tt := range tests {
		if got := reason(t.Context(), to, tt.err); got != tt.want {
			t.Errorf("reason(%v) = %q, want %q", tt.err, got, tt.want)
		}
	}
}
