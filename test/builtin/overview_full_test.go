//go:build full

package builtin

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"html"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const hostile = `</small><script>document.title='owned'</script><img src=x onerror=alert(1)>`

func (r *rig) freePort() int {
	ports, err := procs.FreePorts(1)
	r.Must(err)
	return ports[0]
}

// serving starts a backend, and returns its port.
func (r *rig) serving(s *httptest.Server, start func(*httptest.Server)) int {
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	start(s)
	r.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

func (r *rig) handling(handle http.HandlerFunc) int {
	return r.serving(httptest.NewUnstartedServer(handle), (*httptest.Server).Start)
}

func backendAt(service string, port int, more string) string {
	return fmt.Sprintf("{kind: instance, service: %s, id: i%d, address: 127.0.0.1, port: %[2]d, %s}", service, port, more)
}

// matches waits until the text matches each pattern.
func (r *rig) matches(text func() string, patterns ...string) {
	r.Helper()
	for _, pattern := range patterns {
		if want := regexp.MustCompile(pattern); !wait.WithBackoff(patience, func() bool { return want.MatchString(text()) }) {
			r.Fatalf("nothing matches %s in:\n%s", pattern, text())
		}
	}
}

func (r *rig) adminText(address, path, accept string) func() string {
	return func() string {
		req, err := http.NewRequest(http.MethodGet, "http://"+address+path, nil)
		r.Must(err)
		req.Header.Set("Accept", accept)
		res, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
		if err != nil {
			return err.Error()
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		if accept == "application/json" && !json.Valid(body) {
			r.Errorf("not JSON: %s", body)
		}
		return string(body)
	}
}

// brokenSite has one route for each way to fail, at the path of its name.
func (r *rig) brokenSite() []string {
	dead, good := r.freePort(), r.backend("good").port
	raw := func(response string) int {
		return r.handling(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, response)
			_ = conn.Close()
		})
	}
	sick := r.handling(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, hostile+"\x1b[2J", http.StatusInternalServerError)
	})
	impostor := httptest.NewUnstartedServer(http.NotFoundHandler())
	ca := testca.New()
	impostor.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names(hostile))}}
	documents := []string{
		backendAt("refused", dead, ""), backendAt("retried", dead, ""), backendAt("retried", good, ""),
		backendAt("untrusted", r.serving(httptest.NewUnstartedServer(http.NotFoundHandler()), (*httptest.Server).StartTLS), ""),
		fmt.Sprintf("{kind: service, name: untrusted, tls: {ca: %q, name: example.com}}", pemOf(ca)),
		backendAt("impostor", r.serving(impostor, (*httptest.Server).StartTLS), ""),
		fmt.Sprintf("{kind: service, name: impostor, tls: {ca: %q, name: example.com}}", pemOf(ca)),
		backendAt("garbled", raw("SSH-2.0\r\n\r\n"), ""), backendAt("closed", raw(""), ""),
		backendAt("cut", raw("HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf"), ""),
		backendAt("slow", r.handling(func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() }), ""),
		"{kind: resilience, name: slow, target: {kind: service, name: slow}, timeouts: {total: 50ms}}",
		"{kind: service, name: sick, fail_closed: true}",
		backendAt("sick", sick, "checks: [{id: ping, type: http, path: '/health?key=CHECKED', interval: 200ms, fall: 1}]"),
		backendAt("sick", good, "draining: true"),
		"{kind: service, name: probed, fail_closed: true}", backendAt("probed", sick, "backup: true"),
		"{kind: resilience, name: probed, target: {kind: service, name: probed}, proxy_check: {type: http, path: /health}}",
		// The resolver rejects this kind of name without a query.
		"{kind: instance, service: nameless, id: a, address: backend.onion, port: 80}",
		backendAt("guarded", good, ""),
		"{kind: access, name: guarded, target: {kind: route, name: guarded}, external: {service: refused, path: /check}}",
		backendAt("injected", good, ""),
		fmt.Sprintf("{kind: fault, name: injected, target: {kind: route, name: injected}, status: 504, until: %q}",
			time.Now().Add(time.Hour).Format(time.RFC3339)),
		backendAt("paged", dead, ""),
		"{kind: transform, name: paged, target: {kind: route, name: paged}, error_pages: [{statuses: [503], status: 200, body: sorry}]}",
	}
	for name := range strings.FieldsSeq("refused retried untrusted impostor garbled closed cut slow " +
		"sick probed nameless guarded injected paged absent") {
		documents = append(documents, route(name, "/"+name, name))
	}
	return documents
}

func pemOf(ca *testca.Authority) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate.Certificate[0]}))
}

func TestFailures_HaveCausesInTheLog(t *testing.T) {
	r := newRig(t)
	r.Write("lb.yaml", r.brokenSite()...)
	p := r.proxy("-f lb.yaml")
	const at = ` backend=127.0.0.1:\d+ error=.*`
	for _, c := range [][3]string{
		{"refused", "503 upstream connect error", `request failed.* status=503 route=refused service=refused` + at + `connection refused`},
		{"retried", "200 good", `was retried.* route=retried service=retried` + at + `connection refused`},
		{"untrusted", "503", `status=503 route=untrusted service=untrusted` + at + `unknown authority`},
		{"garbled", "502", `status=502 route=garbled service=garbled` + at + `bad response`},
		{"closed", "503", `status=503 route=closed service=closed` + at + `closed the connection`},
		{"cut", "", `broke off.* route=cut service=cut` + at + `EOF`},
		{"slow", "504", `status=504 route=slow service=slow` + at + `timeout of 50ms`},
		{
			"sick", "503 no healthy upstream",
			`status=503 route=sick service=sick error="no healthy backend: .*is failing: check ping: .*health\?… 500`,
		},
		{"probed", "503", `status=503 route=probed .*is failing: proxy check: .*status 500`},
		{"nameless", "503", `status=503 route=nameless .*backend.onion is unresolved: .*backend.onion`},
		{"guarded", "503", `status=503 route=guarded error="authorization service refused: .*connection refused`},
		{"injected", "504", `status=504 route=injected .*fault policy`},
		{"paged", "200 sorry", `status=503 route=paged .*connection refused`},
		{"absent", "503", `status=503 route=absent .*no service absent`},
	} {
		for range 4 {
			if got := r.get("/" + c[0] + "?key=SECRET"); !strings.HasPrefix(got, c[1]) {
				t.Errorf("%s: got %s, want %s", c[0], got, c[1])
			}
		}
		r.matches(p.Output, c[2])
	}
	for range 200 {
		r.get("/injected")
	}
	p.Stop()
	r.Exits(p, 0)
	r.matches(p.Output, `route=injected .*suppressed=\d+`)
	if out := p.Output(); strings.Contains(out, "SECRET") || strings.Contains(out, "\x1b") || strings.Count(out, "route=injected") > 20 {
		t.Errorf("the log has a query, a control character or too many lines:\n%s", out)
	}
}

func TestFailures_OfTCPAndUDP(t *testing.T) {
	r := newRig(t)
	r.Write("lb.yaml", "{kind: service, name: db, protocol: tcp}", backendAt("db", r.freePort(), ""),
		fmt.Sprintf(`{kind: gateway, name: edge, listeners: [
  {name: a, address: 127.0.0.1, port: %d, protocol: tcp, forward: [{service: db}]},
  {name: b, address: 127.0.0.1, port: %[1]d, protocol: udp, forward: [{service: db}]}]}`, r.port))
	p := r.proxy("-f lb.yaml --gateway edge")
	r.get("/")
	conn, err := net.Dial("udp", r.address)
	r.Must(err)
	defer conn.Close()
	_, err = conn.Write([]byte("x"))
	r.Must(err)
	r.matches(p.Output, `forward a connection.* listener=a service=db backend=127.* error=.*refused`,
		`forward a datagram.* listener=b service=db backend=127.* error=.*refused`)
}

func TestOverview_BackendsAndReloads(t *testing.T) {
	r := newRig(t)
	admin, documents := fmt.Sprint("127.0.0.1:", r.freePort()), r.brokenSite()
	r.Write("lb.yaml", documents...)
	r.proxy("-f lb.yaml --admin " + admin)
	status, metrics := r.adminText(admin, "/status", "application/json"), r.adminText(admin, "/metrics", "")
	r.get("/refused")
	r.matches(status, `"result":"applied"`, `"address":"`+r.address+`","protocol":"http","state":"open"`,
		`"service":"refused",[^}]*"health":"(unreachable|ejected)",[^}]*"last_error":"[^"]*connection refused","last_error_time"`,
		`"service":"sick",[^}]*"health":"failing","reason":"check ping: [^}]*500`, `"service":"sick",[^}]*"health":"draining"`,
		`"service":"probed",[^}]*"health":"failing","reason":"proxy check: [^}]*"backup":true`,
		`"address":"backend.onion",[^}]*"health":"unresolved"`,
		`"name":"guarded","hosts":\["\*"\],"path":"/guarded\*?","to":"guarded","policies":\["access"\]`, `"to":"refused","policies":\[\]`,
		`Route absent: its service does not exist`)
	r.matches(metrics, `failing_endpoints{service="sick"} 1`, `failing_endpoints{service="retried"} 0`, `config_rejected 0`)
	if got := status(); strings.Contains(got, "CHECKED") || strings.Count(got, `"service":"sick"`) != 2 ||
		strings.Count(got, `"name":"refused"`) != 1 ||
		strings.Contains(got, `"name":"(`) {
		t.Errorf("the status has a query, or repeats a row: %s", got)
	}
	r.Write("lb.yaml", "{kind: route, name: a, typo: 1}")
	r.matches(status, `"problems":\["A change of the configuration was rejected`,
		`"result":"rejected","errors":\["[^]]*typo`, `"name":"guarded"`)
	r.matches(metrics, `config_rejected 1`, `config_rejections_total 1`)
	r.Write("lb.yaml", respond("ok"))
	r.matches(status, `"problems":\[\]`, `"result":"applied","errors":\[\]`)
	r.matches(metrics, `config_rejected 0`, `config_rejections_total 1`)
}

func TestOverview_CertificateThatWasNeverIssued(t *testing.T) {
	r := newACMERig(t)
	admin := fmt.Sprint("127.0.0.1:", r.freePort())
	status, metrics := r.adminText(admin, "/status", "application/json"), r.adminText(admin, "/metrics", "")
	r.Write("lb.yaml", strings.Replace(r.certificate(""), r.ca.URL, fmt.Sprintf("https://127.0.0.1:%d/dir", r.freePort()), 1), r.site(true))
	r.gateway("-f lb.yaml --data-dir data --admin " + admin)
	r.matches(status, `"hosts":\["shop.example"\],"state":"not-issued","acme":{"state":"failed",[^}]*refused`,
		`"state":"closed"[^}]*waiting for a usable`)
	r.matches(metrics, `certificate_missing{secret="default/shop"} 1`, `certificate_order_failures{secret="default/shop"} [1-9]`)
	r.Write("lb.yaml", r.certificate(""), r.site(true))
	r.matches(status, `"state":"valid","expires":"[^"]+","acme":{"state":"issued"`, `"problems":\[\]`)
	r.matches(metrics, `certificate_missing{secret="default/shop"} 0`)
}

func TestOverview_InstancesWithOneAddress(t *testing.T) {
	r := newRig(t)
	admin, b := fmt.Sprint("127.0.0.1:", r.freePort()), r.backend("a")
	b.sick.Store(true)
	r.Write("lb.yaml", b.as("web"), route("site", "/", "web"),
		fmt.Sprintf("{kind: instance, service: web, id: two, address: localhost, port: %d, backup: true}", b.port))
	r.proxy("-f lb.yaml --admin " + admin)
	status := r.adminText(admin, "/status", "application/json")
	r.matches(status, `"instance":"one",[^}]*"failing",[^}]*"backup":false`,
		`"instance":"two",[^}]*"host":"localhost","health":"healthy","backup":true`)
	b.sick.Store(false)
	r.matches(status, `"instance":"one",[^}]*"healthy"`, `"problems":\[\]`)
}

func TestOverview_BehindARoute(t *testing.T) {
	r := newRig(t)
	port := r.freePort()
	r.Write("lb.yaml", backendAt("own", port, ""), route("all", "/", "own"),
		"{kind: route, name: stats, hosts: ['*'], prefix: /stats, service: own, rewrite: {prefix: /status}}",
		"{kind: route, name: closed, hosts: ['*'], prefix: /closed, service: own, rewrite: {prefix: /status}}",
		"{kind: access, name: closed, target: {kind: route, name: closed}, api_key: {}}")
	r.proxy(fmt.Sprint("-f lb.yaml --admin 127.0.0.1:", port))
	r.matches(r.adminText(r.address, "/stats", "application/json"), `"name":"stats"`)
	for path, want := range map[string]string{"/stats": "200 <!doctype", "/closed": "401", "/metrics": "200", "/debug/pprof/": "404"} {
		if got := r.get(path); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %.100s, want %s", path, got, want)
		}
	}
}

func TestOverview_WithServers(t *testing.T) {
	r := newRig(t)
	region, port := r.region(), r.freePort()
	admin := fmt.Sprint("127.0.0.1:", port)
	r.Write("own.yaml", backendAt("own", port, ""), route("own", "/status", "own"))
	r.run(operator+"apply -f own.yaml", 0)
	p := r.proxy("--engine builtin --cert edge.pem --key edge.key --admin " + admin)
	status := r.adminText(admin, "/status", "application/json")
	r.matches(status, `"servers":{"connected":true`, `"reload":{"time":"[^"]+","result":"applied"`,
		`"service":"web",[^}]*"healthy"`, `"name":"site"`)
	if got := r.get("/status"); !strings.HasPrefix(got, "503") {
		t.Errorf("a route of a region led to the status: %.100s", got)
	}
	r.matches(p.Output, "the admin interface of the proxy cannot be an endpoint")
	r.Must(region.Servers[0].Kill())
	r.matches(status, `"No server is connected: `, `"name":"site"`)
	r.matches(r.adminText(admin, "/status", ""), `disconnected`)
}

func TestOverview_Chromium(t *testing.T) {
	chromium := need.Program(t, installClients, cmp.Or(os.Getenv("CHROMIUM"), "chromium"), "chromium-browser", "google-chrome")
	r := newRig(t)
	admin := fmt.Sprint("127.0.0.1:", r.freePort())
	r.Write("lb.yaml", r.brokenSite()...)
	r.proxy("-f lb.yaml --admin " + admin)
	r.get("/impostor")
	r.Write("lb.yaml", fmt.Sprintf("{kind: %q}", hostile))
	r.matches(r.adminText(admin, "/status", ""), "rejected")
	// The browser resolves no names, so it reaches only the proxy.
	browser, err := r.Group.Start("chromium", "env", "HOME="+r.Group.Dir, chromium, "--headless", "--no-sandbox", "--disable-gpu",
		"--no-proxy-server", "--disable-background-networking", "--disable-component-update", "--no-first-run", "--enable-logging=stderr",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir="+r.Path("profile"), "--dump-dom",
		"http://"+admin+"/status?q=")
	r.Must(err)
	defer browser.Stop()
	wait.For(t, clientPatience, "the page", func() bool { return strings.Contains(browser.Output(), "</html>") || browser.Exited() })
	// Chromium prints elements as tags and text escaped, and logs what the policy of the page has blocked.
	dom := browser.Output()
	if regexp.MustCompile(`<script|<img|Content Security Policy`).MatchString(dom) || !strings.Contains(dom, "<title>"+r.id) {
		t.Errorf("the page has foreign elements, or its style was blocked:\n%s", dom)
	}
	for _, before := range []string{"check ping: ", "certificate is valid for ", "lb.yaml"} {
		if !regexp.MustCompile(before + ".*" + regexp.QuoteMeta(hostile)).MatchString(html.UnescapeString(dom)) {
			t.Errorf("the page lacks the text after %q:\n%s", before, dom)
		}
	}
}
