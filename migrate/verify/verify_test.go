package verify

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newPlan() *Plan { return &Plan{Methods: []string{"GET", "HEAD"}, Host: "given.test", Limit: 1000} }

func sent(p *Plan) (all []string) {
	for _, r := range p.Requests {
		all = append(all, strings.Join(append([]string{r.Method, r.Host + r.Target}, r.Headers...), " "))
	}
	return all
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func combined(request string) string {
	return `10.0.0.1 - - [10/Oct/2025:13:55:36 +0000] "` + request + ` HTTP/1.1" 200 5 "-" "curl"`
}

var logLines = map[string]string{
	combined("GET //a/../%2f?x=1"):             "GET given.test//a/../%2f?x=1",
	combined(`GET /caf\xC3\xA9\x22`):           `GET given.test/café"`,
	"\ufeffa.test:443 " + combined("HEAD /"):   "HEAD a.test/",
	combined("GET http://u:p@other.test:81?a"): "GET other.test:81/?a",
	`Feb  6 12:14:14 lb haproxy[1]: 10.0.1.2:33317 [06/Feb/2025:12:14:14.655] in web/s1 10/0/30/69/109 200 2750 - - ---- 1/1/1/1/0 0/0 {b.test|x} {} "GET /#22 HTTP/1.1"`: `GET b.test/"`,
	`10.0.1.2:3 [06/Feb/2025:12:14:14.655] in~ web/s1 0/0/0/1/1 200 5 - - ---- 1/1/1/1/0 0/0 "GET https://c.test/h2 HTTP/2.0"`:                                            "GET c.test/h2",
	`[2025-04-15T20:17:00.310Z] "GET /e HTTP/2" 204 - 154 0 226 100 "10.0.35.28" "a "b" c" "cc21d9b0" "d.test" "10.0.2.1:80"`:                                             "GET d.test/e",
	`{"method":"GET","path":"/rewritten","x-envoy-origin-path":"/j?a=1","authority":"e.test"}`:                                                                            "GET e.test/j?a=1",
	`{"request_method":"GET","uri":"/n","args":"a=1","host":"_"}`:                                                                                                         "GET given.test/n?a=1",
	`{"request":{"method":"GET","uri":"/caddy","host":"f.test"}}`:                                                                                                         "GET f.test/caddy",
	fmt.Sprintf(`{"log":%q}`, combined("GET /docker")+"\n"):                                                                                                               "GET given.test/docker",
	// These are unreadable.
	combined(`GET /a\x0D\x0A\x0D\x0ADELETE\x20/b`):                  "",
	combined("GET /\x1b[2J"):                                        "",
	combined("GET /" + strings.Repeat("a", 2*maxLine)):              "",
	`1.1.1.1 - - [x] "\x16\x03" 400 0 "-" "GET /agent HTTP/1.1"`:    "",
	`{"method":"GET","path":"/","authority":"a.test\r\nCookie: a"}`: "",
	`{"method":`: "",
}

func TestReadLog_Formats(t *testing.T) {
	for line, want := range logLines {
		p := newPlan()
		must(t, p.ReadLog("log", strings.NewReader(line+"\r\n\n")))
		if got := strings.Join(sent(p), ""); got != want || (p.Skipped.Unreadable == 1) != (want == "") {
			t.Errorf("%.200q: got %q and %+v, want %q", line, got, p.Skipped, want)
		}
	}
}

func TestReadLog_CountsWhatItSkips(t *testing.T) {
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, err := io.WriteString(w, strings.Join([]string{combined("GET /a"), "?", combined("GET /a"), combined("POST /a"), combined("GET /b"), combined("GET /c")}, "\n"))
	must(t, err)
	must(t, w.Close())
	if err := newPlan().ReadLog("log", bytes.NewReader(zipped.Bytes()[:zipped.Len()-9])); !fault.Is(err, fault.Invalid) {
		t.Errorf("a truncated file: %v", err)
	}
	p := newPlan()
	p.Limit = 2
	must(t, p.ReadLog("log", &zipped))
	if want := (Skipped{1, "log:2", 1, 1, true}); p.Skipped != want || len(p.Requests) != 2 {
		t.Errorf("got %+v and %q, want %+v", p.Skipped, sent(p), want)
	}
}

func TestReadLog_DamagedLinesStayOneSafeRequest(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	safe := regexp.MustCompile(`^(GET|HEAD) [^\x00-\x20/]+/[^\x00-\x20]*$`)
	pieces := []string{`\x0A`, "#0D", `\n`, `"`, " ", "\x00", "{", "@", `\`, "://"}
	for line := range logLines {
		for range 100 {
			at, p := random.IntN(min(len(line), 300)), newPlan()
			must(t, p.ReadLog("log", strings.NewReader(line[:at]+pieces[random.IntN(len(pieces))]+line[at:min(len(line), 300)])))
			if all := sent(p); len(all) > 0 && !safe.MatchString(all[0]) {
				t.Fatalf("%q", all)
			}
		}
	}
}

func TestDerive(t *testing.T) {
	var c Configuration
	must(t, c.Read("a.yaml", []byte(`{kind: gateway, listeners: [{name: a, port: 80}, {name: b, port: 81}, {name: c, port: 82, protocol: tcp}]}
---
{kind: route, name: r, hosts: ["*.test"], listeners: [a], match: {starts_with: /api/, headers: {x-beta: 1}}}
---
{kind: route, name: s, hosts: ["*"], match: {regex: '/u/[0-9]{2}\.(png|gif)'}}
---
{kind: route, name: t, hosts: [other.example], listeners: [b]}`)))
	p := newPlan()
	p.Derive(&c, 80)
	all := sent(p)
	for _, want := range []string{"x.test/api/ x-beta: 1", "x.test/api", "x.test/apix", "x.test//api/", "x.test/%61pi/", "given.test/u/11.png", "unknown.invalid/"} {
		if !slices.Contains(all, "GET "+want) {
			t.Errorf("%s is not among %q", want, all)
		}
	}
	if strings.Contains(fmt.Sprint(all), "other.example") || !slices.Equal(c.Ports(), []int{80, 81}) || p.Skipped != (Skipped{}) {
		t.Errorf("ports %v, skipped %+v, requests %q", c.Ports(), p.Skipped, all)
	}
}

func serve(t *testing.T, secure bool, h http.HandlerFunc) (Proxy, *httptest.Server) {
	s := httptest.NewUnstartedServer(h)
	if s.Config.ErrorLog = log.New(io.Discard, "", 0); secure {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	p, err := ParseProxy("--old", s.URL)
	must(t, err)
	return p, s
}

func planOf(host string, targets ...string) *Plan {
	p := newPlan()
	for _, target := range targets {
		p.add(Request{Method: "GET", Host: host, Target: target})
	}
	return p
}

func TestRun(t *testing.T) {
	third, elsewhere := serve(t, false, func(http.ResponseWriter, *http.Request) { t.Error("a third server received a request") })
	t.Setenv("HTTP_PROXY", elsewhere.URL)
	var counter atomic.Int32
	side := func(name string, status int) Proxy {
		p, _ := serve(t, false, func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("Server", name)
			h.Set("X-Ignored-Name", name)
			h.Set("Set-Cookie", fmt.Sprintf("id=CANARY%d; Expires=%s; Path=/", counter.Add(1), name))
			switch r.RequestURI {
			case "//raw/../%2f%41|?":
			case "/status?key=CANARY&CANARY":
				w.WriteHeader(status)
			case "/redirect":
				h.Set("Location", elsewhere.URL+"/?token=CANARY"+name)
				w.WriteHeader(http.StatusFound)
			case "/body":
				_, _ = io.WriteString(w, "CANARY"+name)
			case "/clock":
				_, _ = fmt.Fprint(w, counter.Add(1))
			case "/endless":
				for err := error(nil); err == nil; {
					_, err = w.Write(make([]byte, 4096))
				}
			case "/stock":
				w.WriteHeader(http.StatusNotFound)
				_, _ = io.WriteString(w, map[string]string{"old": "<html><hr><center>nginx/1.22</center>"}[name])
			case "/closed":
				panic(http.ErrAbortHandler)
			default:
				t.Errorf("unexpected target %q", r.RequestURI)
			}
		})
		return p
	}
	o := Options{Old: side("old", 200), New: side("new", 500), Timeout: time.Minute, Concurrency: 3, Repeat: 2, MaxBody: 1 << 16, IgnoreHeaders: []string{"X-Ignored-*"}}
	plan := planOf(third.Address(), "//raw/../%2f%41|?", "/status?key=CANARY&CANARY", "/redirect", "/body", "/clock", "/endless", "/stock", "/closed")
	report, err := Run(t.Context(), plan, o)
	must(t, err)
	var got []string
	for _, r := range report.Requests {
		got = append(got, fmt.Sprint(r.Result, " ", r.Target, " ", r.Differences[0].Field, " ", len(r.Differences)))
	}
	want := []string{"different /status?key=*&* status 1", "different /redirect header location 1", "different /body body 1", "unanswered /closed status 1", "unstable /clock body 1"}
	if text, _ := json.Marshal(report); !slices.Equal(got, want) || report.Summary != (Summary{8, 8, 3, 3, 1, 1}) || bytes.Contains(text, []byte("CANARY")) {
		t.Errorf("got %q, want %q\n%s", got, want, text)
	}
	o.Strict, o.Rate = true, 200
	started := time.Now()
	if report, err = Run(t.Context(), plan, o); err != nil || report.Summary.Different != 5 || time.Since(started) < 17*time.Second/200 {
		t.Errorf("strict, 18 requests at 200 per second: %+v after %v, %v", report, time.Since(started), err)
	}
}

func TestRun_TLSAndUnreachableProxies(t *testing.T) {
	handler := func(_ http.ResponseWriter, r *http.Request) {
		if r.TLS.ServerName != "example.com" {
			t.Errorf("the server name is %q", r.TLS.ServerName)
		}
	}
	o := Options{Timeout: time.Minute, MaxBody: 100, TLS: &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}}
	var gateway *httptest.Server
	o.Old, _ = serve(t, true, handler)
	o.New, gateway = serve(t, true, handler)
	plan := planOf("example.com:8443", "/")
	if _, err := Run(t.Context(), plan, o); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "certificate not trusted") {
		t.Errorf("an unknown CA: %v", err)
	}
	o.TLS.RootCAs.AddCert(gateway.Certificate())
	if report, err := Run(t.Context(), plan, o); err != nil || report.Summary.Same != 1 {
		t.Errorf("%+v, %v", report, err)
	}
	if _, err := Run(t.Context(), planOf("other.test", "/"), o); err == nil || !strings.Contains(err.Error(), "name does not match") {
		t.Errorf("another name: %v", err)
	}
	gateway.Close()
	if _, err := Run(t.Context(), plan, o); !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "the new gateway") {
		t.Errorf("a closed port: %v", err)
	}
}

func TestCompare_IgnoresTheLimitHeadersThatTheGatewayAdds(t *testing.T) {
	plain := []response{{status: "200"}}
	limited := []response{{status: "200", header: http.Header{"X-Ratelimit-Limit": {"1"}, "Retry-After": {"1"}}}}
	if added, lost := new(Options).compare(Request{}, plain, limited), new(Options).compare(Request{}, limited, plain); len(added) != 0 || len(lost) != 2 {
		t.Errorf("added: %v, lost: %v", added, lost)
	}
}

func TestDerive_UsesANameForTLS(t *testing.T) {
	c, p := &Configuration{}, newPlan()
	must(t, c.Read("a.yaml", []byte("kind: route\nname: a\nhosts: ['*', a.test]\n")))
	p.Host, p.NeedsName = "127.0.0.1", true
	p.Derive(c, 443)
	if all := strings.Join(sent(p), " "); strings.Contains(all, "127.0.0.1") || !strings.Contains(all, "a.test/") {
		t.Error(all)
	}
}

func TestHide(t *testing.T) {
	if got, want := new(Options).hide("//u:p@a/\u009b2J\xff?k=v&bare#t=v"), `//*@a/\u009b2J\xff?k=*&*#t=*`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestParseProxy(t *testing.T) {
	for text, want := range map[string]Proxy{
		"a.test:81": {"a.test", 81, false}, "https://[::1]/": {"::1", 443, true}, "ftp://a:21": {}, "a:0": {}, "a:70000": {}, "http://u:p@a": {}, "a/b": {}, ":80": {},
	} {
		if got, err := ParseProxy("--old", text); got != want || (err != nil) != (want == Proxy{}) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
}
