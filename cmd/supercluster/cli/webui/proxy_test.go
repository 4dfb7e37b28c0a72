package webui

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/ui"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// member starts a fake server and returns its address.
func member(t *testing.T, handler http.HandlerFunc) string {
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, _ = fmt.Fprintf(w, "%s %s %q %q %s", r.Method, r.URL.RequestURI(), r.Header.Get("Authorization"), r.Header.Get("Cookie")+r.Header.Get("Origin"), body)
}

type testProxy struct {
	*httptest.Server
	up *upstream
}

func startProxy(t *testing.T, servers ...string) testProxy {
	up := &upstream{scheme: "http", transport: &http.Transport{}, patience: time.Minute, servers: servers, authorize: func(r *http.Request) error {
		r.Header.Set("Authorization", "Bearer real")
		return nil
	}}
	s := httptest.NewServer(newProxy("secret", ui.New(ui.Config{Proxied: true}), up))
	t.Cleanup(up.transport.CloseIdleConnections)
	t.Cleanup(s.Close)
	return testProxy{s, up}
}

func (p testProxy) open(t *testing.T, call, body string, header ...string) *http.Response {
	t.Helper()
	method, path, _ := strings.Cut(call, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, p.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer secret")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	r.Host = r.Header.Get("Host")
	response, err := p.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

// expect requires that the status and body of a response, as "STATUS BODY", begin with want.
func (p testProxy) expect(t *testing.T, want, call, body string, header ...string) {
	t.Helper()
	response := p.open(t, call, body, header...)
	text, _ := io.ReadAll(response.Body)
	if got := fmt.Sprintf("%d %s", response.StatusCode, text); !strings.HasPrefix(got, want) {
		t.Errorf("%s %v: got %.200q, want %q", call, header, got, want)
	}
}

func TestProxy_ForwardsOnlyForTheHolderOfTheSecret(t *testing.T) {
	p := startProxy(t, member(t, echo))
	p.expect(t, `200 PUT /api/v1/config/a%2Fb?x=1 "Bearer real" "" value`, "PUT /api/v1/config/a%2Fb?x=1", "value", "Cookie", "a=b", "Origin", p.URL)
	p.expect(t, "200 <!doctype", "GET /ui/", "", "Authorization", "")
	p.expect(t, "401", "GET /api/v1/status", "", "Authorization", "")
	p.expect(t, "401", "GET /api/v1/status", "", "Authorization", "Bearer other")
	p.expect(t, "403", "GET /api/v1/status", "", "Origin", "http://127.0.0.1:3000")
	p.expect(t, "403", "GET /api/v1/status", "", "Host", "rebound.example")
	p.expect(t, "404", "GET /api/../metrics", "")
	p.expect(t, "413", "PUT /api/v1/config/a", strings.Repeat("x", maxBody+1))
	p.expect(t, "200 {}", "POST /api/v1/logout", "{}")
	p.expect(t, "200 {}", "POST /api/v1%2Flogout", "{}")
}

func TestProxy_FailsOver(t *testing.T) {
	var received atomic.Int32
	working := member(t, func(w http.ResponseWriter, r *http.Request) {
		received.Add(1)
		echo(w, r)
	})
	crashing := member(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	leaderless := member(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	const unreachable = "127.0.0.1:99999" // an invalid port, which cannot be dialed

	startProxy(t, unreachable, crashing, leaderless, working).expect(t, "200 GET", "GET /api/v1/status", "")
	startProxy(t, unreachable).expect(t, "503", "GET /api/v1/status", "")

	received.Store(0)
	p := startProxy(t, unreachable, crashing, working)
	response := p.open(t, "POST /api/v1/txn", "once")
	if text, _ := io.ReadAll(response.Body); !strings.Contains(string(text), "outcome-unknown") || received.Load() != 0 {
		t.Errorf("a write that may have been applied: %s; the next server received %d", text, received.Load())
	}
	p.expect(t, `200 POST /api/v1/txn "Bearer real" "" again`, "POST /api/v1/txn", "again")
}

func TestProxy_LeavesAServerThatHangsDuringAStream(t *testing.T) {
	hung := member(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" {
			_, _ = io.WriteString(w, "first\n")
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	})
	working := member(t, echo)
	p := startProxy(t, hung, working)
	p.up.patience = 100 * time.Millisecond
	_, _ = io.Copy(io.Discard, p.open(t, "GET /api/v1/changes", "").Body)
	if servers := p.up.list(); servers[0] != working {
		t.Errorf("the order of the servers is %v", servers)
	}
}

func TestUpstream_ChecksTheRegion(t *testing.T) {
	p := startProxy(t, member(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"region_id":"01","http_addresses":["n1:8500"],"added_later":1}`)
	}))
	if _, err := p.up.members(t.Context()); err == nil {
		t.Error("a server of another region was accepted")
	}
	p.up.regionID = "01"
	members, err := p.up.members(t.Context())
	if p.up.replace(members); err != nil || fmt.Sprint(p.up.list()) != "[n1:8500]" {
		t.Errorf("%v, %v", p.up.list(), err)
	}
}
