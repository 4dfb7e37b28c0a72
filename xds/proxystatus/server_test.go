package proxystatus

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	return l
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func start(t *testing.T, probes string) (s *Server, address string) {
	t.Helper()
	parsed, err := ParseProbes("probes", probes)
	must.NoError(t, err)
	s = New(parsed)
	l, done := listen(t), make(chan error)
	go func() { done <- s.Run(t.Context(), l) }()
	t.Cleanup(func() { must.NoError(t, <-done) })
	return s, l.Addr().String()
}

// expect sends a request as the kubelet, with a header that must not reach the application.
func expect(t *testing.T, target, want string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+target, nil)
	must.NoError(t, err)
	request.Header = http.Header{"User-Agent": {"kube-probe/1.34"}, "X-Caller": {"1"}}
	response, err := http.DefaultClient.Do(request)
	must.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	must.NoError(t, err)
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
	for from, secret := range map[string]string{"192.0.2.1:1": s.secret, "127.0.0.1:1": "", "[::1]:1": "wrong"} {
		w := httptest.NewRecorder()
		if s.serveDrain(w, &http.Request{RemoteAddr: from, Header: http.Header{secretHeader: {secret}}}); w.Code != http.StatusForbidden {
			t.Errorf("a drain from %s: status %d", from, w.Code)
		}
	}
	t.Setenv("TMPDIR", t.TempDir())
	_, err := New(nil).AllowDrain(address) // a proxy that was killed
	must.NoError(t, err)
	if err := Drain(t.Context(), address); !fault.Is(err, fault.Denied) {
		t.Errorf("a drain with an old secret: %v", err)
	}
	remove, err := s.AllowDrain(address)
	must.NoError(t, err)
	defer remove()
	s.SetHung(true)
	expect(t, address+"/live", "503 the proxy does not respond")
	expect(t, address+"/ready", "503 the proxy does not respond")
	s.SetHung(false)
	expect(t, address+"/ready", "200 ok")
	must.NoError(t, Drain(t.Context(), address))
	must.NoError(t, Drain(t.Context(), address))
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

func TestCallersShareAProbe(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var runs sharedRuns
		responses, results := make(chan string), make(chan string)
		for range 10 {
			go func() { results <- runs.do(t.Context(), "a", func() string { return <-responses }) }()
		}
		for _, want := range [][]string{{"failed"}, make([]string, 9)} {
			synctest.Wait()
			responses <- want[0]
			for _, w := range want {
				if got := <-results; got != w {
					t.Errorf("got %q, want %q", got, w)
				}
			}
		}
	})
}

func TestOthersCannotLockOutTheKubelet(t *testing.T) {
	s := New(nil)
	all := make([]fakeConn, 2*maxConnections)
	last := len(all) - 1
	for n := range all {
		if n != 0 && n != last { // those two are the kubelet's
			all[n].host = byte(1 + n%100)
		}
		s.admit(t.Context(), &all[n])
	}
	if all[0].closed || all[last].closed || !all[1].closed || len(s.conns) != maxConnections {
		t.Errorf("%d are open; first %v, second %v, last %v", len(s.conns), all[0], all[1], all[last])
	}
	for n := range all {
		s.release(&all[n], http.StateClosed)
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
