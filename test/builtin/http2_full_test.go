//go:build full

package builtin

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/websocket"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const (
	installClients = "tools/install.sh --all"
	// clientPatience allows for a proxy with the race detector on a busy machine.
	clientPatience = 4 * time.Minute
)

// http2Rig is a proxy with TLS on the rig's port, and without it on plain.
type http2Rig struct {
	*rig
	url, plain string
}

// http2Proxy forwards to a backend, and tells it the client's protocol. A race or a panic in the proxy fails the test.
func (r *rig) http2Proxy(protocol string, backend int, documents ...string) http2Rig {
	ports, err := procs.FreePorts(1)
	r.Must(err)
	ca := testca.New()
	testca.Write(r.Path("ca"), ca.Certificate)
	testca.Write(r.Path("site"), ca.Issue(testca.Names("127.0.0.1")))
	r.Write("lb.yaml", append(documents,
		fmt.Sprintf("{kind: gateway, name: edge, listeners: [{name: plain, address: 127.0.0.1, port: %d}, {name: tls, address: 127.0.0.1, "+
			"port: %d, protocol: https, certificates: [{certificate: %q, key: %q}]}]}", ports[0], r.port, r.Path("site.pem"), r.Path("site.key")),
		"{kind: service, name: web, protocol: "+protocol+"}",
		fmt.Sprintf("{kind: instance, service: web, address: 127.0.0.1, port: %d}", backend), route("site", "/", "web"),
		`{kind: transform, name: all, target: {kind: namespace}, request: {headers: {set_template: {x-protocol: "${protocol}"}}}}`)...)
	p := r.start("proxy run " + r.id + " -f lb.yaml --gateway edge --drain-timeout 1s")
	r.Prints(p, 0, " is ready: ")
	r.Cleanup(func() {
		crashed := p.Exited()
		p.Stop()
		if out := p.Output(); crashed || strings.Contains(out, "DATA RACE") || strings.Contains(out, "panic") {
			r.Errorf("the proxy crashed or reported a race:\n%s", out)
		}
	})
	return http2Rig{r, "https://" + r.address, strconv.Itoa(ports[0])}
}

// onEachBackend runs a test with the site behind HTTP/1.1, and behind HTTP/2. The page's reports arrive on a channel.
func onEachBackend(t *testing.T, test func(r http2Rig, reports <-chan string)) {
	t.Parallel()
	for _, protocol := range []string{"http", "http2"} {
		t.Run(protocol, func(t *testing.T) {
			r, reports := newRig(t), make(chan string, 1)
			// The proxy opens WebSockets only to HTTP/1.1 here, because Go's server has no extended CONNECT by default.
			sockets := []string{
				fmt.Sprintf("{kind: instance, service: sockets, address: 127.0.0.1, port: %d}", r.site(reports)),
				route("sockets", "/socket", "sockets"),
			}
			test(r.http2Proxy(protocol, r.site(reports), sockets...), reports)
		})
	}
}

// content returns bytes that differ for each size and offset, so that those of another response show.
func content(size int) []byte {
	data := make([]byte, size)
	for n := range data {
		data[n] = byte((n + size) % 251)
	}
	return data
}

// site starts a backend and returns its port.
func (r *rig) site(reports chan<- string) int {
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		_, _ = io.WriteString(w, "a body of several bytes")
	})
	mux.HandleFunc("/page", func(w http.ResponseWriter, req *http.Request) { http.ServeFile(w, req, "testdata/page.html") })
	mux.HandleFunc("/bytes/{size}", func(w http.ResponseWriter, req *http.Request) {
		size, _ := strconv.Atoi(req.PathValue("size"))
		w.Header().Set("X-Protocol", req.Header.Get("X-Protocol"))
		_, _ = w.Write(content(size))
	})
	mux.HandleFunc("/digest", func(w http.ResponseWriter, req *http.Request) {
		sum := sha256.New()
		if _, err := io.Copy(sum, req.Body); err == nil {
			_, _ = fmt.Fprintf(w, "%s %x\n", req.Header.Get("X-Protocol"), sum.Sum(nil))
		}
	})
	mux.HandleFunc("/refuse", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "refused", http.StatusForbidden) })
	mux.HandleFunc("/report", func(_ http.ResponseWriter, req *http.Request) {
		text, _ := io.ReadAll(req.Body)
		reports <- string(text)
	})
	mux.Handle("/socket", websocket.Handler(func(socket *websocket.Conn) {
		for text := socket.Request().Header.Get("X-Protocol"); websocket.Message.Send(socket, text) == nil; {
			if websocket.Message.Receive(socket, &text) != nil {
				return
			}
		}
	}))
	s := httptest.NewUnstartedServer(mux)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	r.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// client runs a program in the rig's directory, and returns its standard output.
func (r *rig) client(program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.Context(), clientPatience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = r.Group.Dir, r.Env, &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %q: %w\n%.4000s%s", filepath.Base(program), args, err, out, &stderr)
	}
	return string(out), err
}

func (r *rig) clientPrints(want, program string, args ...string) {
	r.Helper()
	out, err := r.client(program, args...)
	if err != nil || out != want {
		r.Errorf("%q printed %d bytes %.200q, want %d bytes %.200q: %v", args, len(out), out, len(want), want, err)
	}
}

// upload writes a file with that name, and returns the response of /digest for it.
func (r *rig) upload() string {
	data := content(8 << 20)
	r.Must(os.WriteFile(r.Path("upload"), data, 0o600))
	return fmt.Sprintf("HTTP/2 %x\n", sha256.Sum256(data))
}

// withdrawn has the cases of h2spec that test rules of RFC 7540 which RFC 9113 no longer has.
var withdrawn = map[string]string{
	"http2/5.3.1 Sends HEADERS frame that depend on itself":  "section 5.3.2 deprecates priorities, and drops their rules",
	"http2/5.3.1 Sends PRIORITY frame that depend on itself": "section 5.3.2 deprecates priorities, and drops their rules",
}

// h2specCase matches a case in the report, which is not valid XML if a case has failed.
var h2specCase = regexp.MustCompile(`(?s)<testcase package="([^"]*)" classname="([^"]*)"[^>]*>(.*?)</testcase>`)

func TestHTTP2Clients_H2spec(t *testing.T) {
	h2spec := need.Program(t, installClients, "../../.tools/bin/h2spec", "h2spec")
	onEachBackend(t, func(r http2Rig, _ <-chan string) {
		for name, target := range map[string][]string{"TLS": {"-t", "-k", "-p", strconv.Itoa(r.port)}, "plaintext": {"-p", r.plain}} {
			// The exit code does not tell withdrawn cases from others.
			_, err := r.client(h2spec, append(target, "-h", "127.0.0.1", "--strict", "--timeout", "10", "--junit-report", name)...)
			report, _ := os.ReadFile(r.Path(name))
			cases := h2specCase.FindAllStringSubmatch(string(report), -1)
			if len(cases) < 140 {
				r.Fatalf("%s: h2spec ran %d cases: %v", name, len(cases), err)
			}
			for _, c := range cases {
				id, result := c[1]+" "+c[2], strings.TrimSpace(c[3])
				// Without TLS, the port also serves HTTP/1, which responds to anything but the preface with status 400.
				sharedPort := name == "plaintext" && id == "http2/3.5 Sends invalid connection preface"
				if result != "" && withdrawn[id] == "" && !sharedPort {
					r.Errorf("%s: %s: %s", name, id, result)
				}
			}
		}
	})
}

func TestHTTP2Clients_Curl(t *testing.T) {
	curl := need.Program(t, installClients, "curl")
	onEachBackend(t, func(r http2Rig, _ <-chan string) {
		prints := func(want string, args ...string) {
			r.Helper()
			r.clientPrints(want, curl, append([]string{"-sS", "--http2", "--cacert", "ca.pem"}, args...)...)
		}
		digest := r.upload()
		prints(string(content(16<<20)), r.url+"/bytes/16777216")
		prints(string(content(3<<20)), "--limit-rate", "2M", r.url+"/bytes/3145728")
		prints(digest, "--data-binary", "@upload", r.url+"/digest")
		prints(digest, "-T", "upload", "-H", "Expect: 100-continue", r.url+"/digest")
		prints(digest, "-T", "upload", "-H", "Content-Length:", r.url+"/digest")
		prints(digest, "--http2-prior-knowledge", "-T", "upload", "http://127.0.0.1:"+r.plain+"/digest")
		prints("2 200 0", "--head", "-o", "head", "-w", "%{http_version} %{http_code} %{size_download}", r.url+"/bytes/100")
		for range 20 { // curl loses a response only if it reads a reset at the same time
			prints("refused\n403", "-T", "upload", "-w", "%{http_code}", r.url+"/refuse")
		}
		prints(strings.Repeat("2 200\n", 200), "--parallel", "-o", "part#1", "-w", "%{http_version} %{http_code}\n", r.url+"/bytes/[70001-70200]")
		for size := 70001; size <= 70200; size++ {
			if got, err := os.ReadFile(r.Path(fmt.Sprint("part", size))); !bytes.Equal(got, content(size)) {
				r.Fatalf("the response with %d bytes is wrong: %v", size, err)
			}
		}
	})
}

func TestHTTP2Clients_Nghttp(t *testing.T) {
	nghttp := need.Program(t, installClients, "nghttp")
	onEachBackend(t, func(r http2Rig, _ <-chan string) {
		digest, download := r.upload(), r.url+"/bytes/300000"
		for _, flags := range []string{
			"", "--window-bits=8", "--connection-window-bits=16 --window-bits=30", "--header-table-size=0", "--continuation",
			"--encoder-header-table-size=0", "--header-table-size=0 --header-table-size=4096",
		} {
			r.clientPrints(string(content(300000)), nghttp, append(strings.Fields(flags), "--no-verify-peer", download)...)
		}
		for _, flags := range []string{"", "--padding=255", "--no-content-length", "--expect-continue", "--no-content-length --trailer=x-sum:1"} {
			r.clientPrints(digest, nghttp, append(strings.Fields(flags), "--no-verify-peer", "--data=upload", r.url+"/digest")...)
		}
		r.clientPrints(strings.Repeat(string(content(1)), 2000), nghttp, "--multiply=2000", "http://127.0.0.1:"+r.plain+"/bytes/1")
	})
}

func TestHTTP2Clients_Chromium(t *testing.T) {
	chromium := need.Program(t, installClients, cmp.Or(os.Getenv("CHROMIUM"), "chromium"), "chromium-browser", "google-chrome")
	onEachBackend(t, func(r http2Rig, reports <-chan string) {
		// The browser resolves no names, so it reaches only the proxy.
		browser, err := r.Group.Start("chromium", "env", "HOME="+r.Group.Dir, chromium, "--headless", "--no-sandbox", "--disable-gpu",
			"--disable-quic", "--no-proxy-server", "--disable-background-networking", "--disable-component-update", "--no-first-run",
			"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--ignore-certificate-errors", "--user-data-dir="+r.Path("profile"),
			r.url+"/page")
		r.Must(err)
		defer browser.Stop()
		select {
		case report := <-reports:
			if want := "page h2, resources HTTP/2, after cancelling HTTP/2, upload HTTP/2, WebSocket HTTP/2"; report != want {
				r.Errorf("the page reported %q, want %q", report, want)
			}
		case <-browser.Ended():
			r.Errorf("Chromium ended:\n%s", browser.Tail())
		case <-time.After(clientPatience):
			r.Errorf("the page reported nothing:\n%s", browser.Tail())
		}
	})
}

// TestHTTP2Clients_PythonGRPC has grpcio on both sides of the proxy.
func TestHTTP2Clients_PythonGRPC(t *testing.T) {
	python := need.Program(t, installClients, "../../.tools/python/bin/python")
	r := newRig(t)
	script, err := filepath.Abs("testdata/calls.py")
	r.Must(err)
	ports, err := procs.FreePorts(1)
	r.Must(err)
	server, err := r.Group.Start("server", python, script, "serve", fmt.Sprint("127.0.0.1:", ports[0]))
	r.Must(err)
	wait.For(t, patience, "the gRPC server", func() bool { return strings.Contains(server.Output(), "serving") })
	r.http2Proxy("grpc", ports[0], "{kind: resilience, name: web, target: {kind: service, name: web}, breaker: {failures: 5}}")
	for _, check := range []string{"unary", "large", "status", "streams", "concurrent", "cancel", "deadlines"} {
		r.clientPrints("", python, script, check, r.address, "ca.pem")
	}
}
