package proxystatus

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/internal/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	return l
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func start(t *testing.T, probes string) (s *Server, address string) {
	t.Helper()
	parsed, err := ParseProbes("probes", probes)
	must(t, err)
	s = New(parsed)
	l, done := listen(t), make(chan error)
	go func() { done <- s.Run(t.Context(), l) }()
	t.Cleanup(func() { must(t, <-done) })
	return s, l.Addr().String()
}

// expect sends a request as the kubelet, with a header that must not reach the application.
func expect(t *testing.T, target, want string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+target, nil)
	must(t, err)
	request.Header = http.Header{"User-Agent": {"kube-probe/1.34"}, "X-Caller": {"1"}}
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	must(t, err)
	if got := fmt.Sprintf("%d %s", response.StatusCode, body); got != want+"\n" {
		t.Errorf("%s: got %q, want %q", target, got, want)
	}
}

func TestReadinessAndDrain(t *testing.T) {
	s, address := start(t, "{}")
	expect(t, address+"/ready", "503 starting")
	expect(t, address+"/probe/none", "404 404 page not found")
	expect(t, address+"/drain", "405 Method Not Allowed")
	s.Ready()
	for from, header := range map[string]string{"192.0.2.1:1": "Accept", "127.0.0.1:1": "X-Forwarded-For", "[::1]:1": "Origin"} {
		w := httptest.NewRecorder()
		if s.serveDrain(w, &http.Request{RemoteAddr: from, Header: http.Header{header: {"x"}}}); w.Code != http.StatusForbidden {
			t.Errorf("a drain from %s with %s: status %d", from, header, w.Code)
		}
	}
	expect(t, address+"/ready", "200 ok")
	must(t, Drain(t.Context(), address))
	must(t, Drain(t.Context(), address))
	<-s.Leaving()
	s.Ready()
	expect(t, address+"/ready", "503 draining")
	expect(t, address+"/live", "200 ok")
}

func application(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/":
	case "/headers":
		if fmt.Sprintln(r.Host, r.URL.RawQuery, r.UserAgent(), r.Header["X-A"], r.Header["Accept"], r.Header["X-Caller"]) != "wiki a=b kube-probe/1.34 [1 2] [*/*] []\n" {
			w.WriteHeader(http.StatusBadRequest)
		}
	case "/redirect":
		http.Redirect(w, r, r.URL.RawQuery, http.StatusFound)
	case "/loop":
		http.Redirect(w, r, "/loop", http.StatusFound)
	case "/hang":
		<-r.Context().Done()
	default:
		w.WriteHeader(http.StatusInternalServerError)
	}
	_, _ = io.WriteString(w, "secret")
}

func TestProbes(t *testing.T) {
	plain, secure := httptest.NewServer(http.HandlerFunc(application)), httptest.NewTLSServer(http.HandlerFunc(application))
	defer plain.Close()
	defer secure.Close()
	l, server, checks := listen(t), grpc.NewServer(), health.NewServer()
	checks.SetServingStatus("down", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	grpc_health_v1.RegisterHealthServer(server, checks)
	go func() { _ = server.Serve(l) }()
	defer server.Stop()
	ports := strings.NewReplacer("$plain", fmt.Sprint(portOf(plain.Listener)), "$tls", fmt.Sprint(portOf(secure.Listener)), "$grpc", fmt.Sprint(portOf(l)))
	const (
		ok, failed, invalid = "200 ok", "503 the application responded with status 500", "503 the application sent no valid response"
		headers             = `[{"name": "host", "value": "wiki"}, {"name": "x-a", "value": "1"}, {"name": "X-A", "value": "2"}]`
	)
	for _, c := range [][2]string{
		{`"httpGet": {"port": $plain}`, ok},
		{`"httpGet": {"port": $tls, "scheme": "HTTPS"}`, ok},
		{`"httpGet": {"port": $plain, "path": "headers?a=b", "httpHeaders": ` + headers + `}`, ok},
		{`"httpGet": {"port": $plain, "path": "/fail"}`, failed},
		{`"httpGet": {"port": $plain, "path": "/redirect?https://127.0.0.1:$tls/fail"}`, failed},
		{`"httpGet": {"port": $plain, "path": "/redirect?http://localhost:$plain/fail"}`, ok},
		{`"httpGet": {"port": $plain, "path": "/loop"}`, invalid},
		{`"httpGet": {"port": $grpc}`, invalid},
		{`"httpGet": {"port": $plain, "path": "/hang"}, "timeoutSeconds": 1`, "503 the application did not respond in time"},
		{`"tcpSocket": {"port": $plain}`, ok},
		{`"grpc": {"port": $grpc, "service": null}`, ok},
		{`"grpc": {"port": $grpc, "service": "down"}`, "503 the application is NOT_SERVING"},
		{`"grpc": {"port": $grpc, "service": "other"}`, "503 the health check failed with code NotFound"},
	} {
		t.Run(c[0], func(t *testing.T) {
			_, address := start(t, `{"app/ready": {"timeoutSeconds": 60, `+ports.Replace(c[0])+`}}`)
			expect(t, address+"/probe/app/ready?c=d", c[1])
		})
	}
}

type fakeConn struct {
	net.Conn
	host   byte
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host)} }
func (c *fakeConn) Close() error         { c.closed = true; return nil }

func TestOneAddressCannotTakeAllConnections(t *testing.T) {
	s := New(nil)
	all := make([]fakeConn, maxPerAddress+2)
	all[maxPerAddress+1].host = 1
	for n := range all {
		if s.count(&all[n], http.StateNew); all[n].closed != (n == maxPerAddress) {
			t.Errorf("connection %d: closed is %v", n, all[n].closed)
		}
	}
	for n := range all {
		s.count(&all[n], http.StateClosed)
	}
	if len(s.open) > 0 {
		t.Errorf("still counted: %v", s.open)
	}
}

func TestInvalidProbes(t *testing.T) {
	for _, text := range []string{
		``, `[]`, `{} {}`, `{"a": {}}`, `{"a": {"exec": {}}}`, `{"a": {"grpc": {}}}`, `{"a": {"grpc": {"port": 65536}}}`,
		`{"a": {"grpc": {"port": 15021}}}`, `{"a": {"grpc": {"port": 1}, "tcpSocket": {"port": 1}}}`, `{"a": {"httpGet": {"port": "http"}}}`,
		`{"a": {"httpGet": {"port": 1, "host": "other"}}}`, `{"a": {"httpGet": {"port": 1, "scheme": "FTP"}}}`,
		`{"a": {"httpGet": {"port": 1, "httpHeaders": [{"name": "a b"}]}}}`, `{"a": {"grpc": {"port": 1}, "timeoutSeconds": -1}}`,
		`{"../a": {"grpc": {"port": 1}}}`, `{"a?b": {"grpc": {"port": 1}}}`,
	} {
		if _, err := ParseProbes("probes", text, 15021); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func FuzzParseProbes(f *testing.F) {
	f.Add(`{"a": {"httpGet": {"port": 1, "path": "http://other/a?b"}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := ParseProbes("probes", text)
		for _, p := range all {
			if p.HTTPGet != nil && p.HTTPGet.request("app:1", "").URL.Host != "app:1" {
				t.Error("the path changes the destination")
			}
		}
	})
}
