package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"supercluster/node/devmode"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// sidecarRig is a development server, and the commands that use it.
type sidecarRig struct {
	group         *procs.Group
	binary, envoy string
	server        string
}

func (r *sidecarRig) start(t *testing.T, args ...string) *procs.Process {
	t.Helper()
	p, err := r.group.Start(args[0], append([]string{r.binary}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (r *sidecarRig) cli(t *testing.T, args ...string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	args = append(args, "--server", r.server, "--timeout", "1m")
	if code := testcli.Run(t.Context(), args, strings.NewReader(""), &out, &errOut); code != 0 {
		t.Fatalf("%v: %s", args, &errOut)
	}
	return out.String()
}

func (r *sidecarRig) proxy(t *testing.T, args ...string) *procs.Process {
	t.Helper()
	p := r.start(t, slices.Concat([]string{"proxy", "run", "--server", r.server, "--envoy", r.envoy}, args)...)
	t.Cleanup(func() { _ = p.Kill() })
	return p
}

// instance registers a backend, and returns the address of its sidecar port.
func (r *sidecarRig) instance(t *testing.T, service, id string, handler http.HandlerFunc) string {
	t.Helper()
	backend, sidecar := httptest.NewServer(handler), freeAddress(t)
	t.Cleanup(func() { backend.CloseClientConnections(); backend.Close() })
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	r.cli(t, "service", "register", service, "--id", id, "--address", "127.0.0.1", "--port", port(backend.URL), "--sidecar-port", port(sidecar))
	return sidecar
}

func freeAddress(t *testing.T) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", procs.FreePort(t))
}

func awaitProxies(t *testing.T, what string, done func() bool, running ...*procs.Process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := procs.WaitUntil(ctx, what, func(context.Context) bool { return done() }, running...); err != nil {
		for _, p := range running {
			t.Log(p.Tail())
		}
		t.Fatal(err)
	}
}

func awaitOutput(t *testing.T, text string, all ...*procs.Process) {
	t.Helper()
	for _, p := range all {
		awaitProxies(t, text, func() bool { log, _ := os.ReadFile(p.Log); return bytes.Contains(log, []byte(text)) }, p)
	}
}

func wantExit(t *testing.T, p *procs.Process, code int, text string) {
	t.Helper()
	awaitProxies(t, "the exit", p.Exited)
	if got := p.Cmd.ProcessState.ExitCode(); got != code || !strings.Contains(p.Tail(), text) {
		t.Errorf("got exit code %d, want %d and %q in:\n%s", got, code, text, p.Tail())
	}
}

func sendSignal(t *testing.T, p *procs.Process, sig os.Signal) {
	t.Helper()
	if err := p.Cmd.Process.Signal(sig); err != nil {
		t.Fatal(err)
	}
}

func refuses(address string) func() bool {
	return func() bool {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	}
}

// postVia returns the body of a successful response, or else what went wrong. Envoy does not repeat a
// POST that may have been sent.
func postVia(ctx context.Context, c *http.Client, address, host, path string) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+path, strings.NewReader("x"))
	if err != nil {
		return "failed: " + err.Error()
	}
	request.Host = host
	response, err := c.Do(request)
	if err != nil {
		return "failed: " + err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Sprint("failed: ", response.Status, string(body), err)
	}
	return string(body)
}

func newHTTPClient(t *testing.T, keepAlive bool) *http.Client {
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: !keepAlive, MaxIdleConnsPerHost: 8}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

func TestProxyRun(t *testing.T) {
	need.Server(t)
	if ok, _ := condition("envoy"); !ok || testing.Short() {
		t.Skip("SKIP: requires Envoy (`make tools`), and takes several seconds")
	}
	listeners, addresses, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	r := &sidecarRig{envoy: envoyBinary(), server: addresses["grpc"]}
	if r.binary, err = exec.LookPath("supercluster"); err != nil {
		t.Fatal(err)
	}
	if r.group, err = procs.NewGroup(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.group.Close)
	t.Setenv("TMPDIR", r.group.Dir) // a killed command leaves its directory behind

	// This proxy starts before its server.
	listen := freeAddress(t)
	early := r.proxy(t, "edge", "--listen", listen, "--admin", "127.0.0.1:0", "--timeout", "500ms", "--", "--concurrency", "1")
	awaitOutput(t, "retrying", early)
	awaitOutput(t, "\nready in ", r.start(t, append([]string{"dev"}, listeners...)...))
	awaitOutput(t, "proxy edge is ready: listening on "+listen+", admin interface at 127.0.0.1:", early)
	sendSignal(t, early, syscall.SIGKILL)
	awaitProxies(t, "the end of the orphaned Envoy", refuses(listen))

	t.Run("drains under load", r.drainsUnderLoad)
	t.Run("keeps outbound calls working", r.outlivesItsApplication)
	t.Run("does not confirm without a token", r.losesItsToken)
	t.Run("stops early", r.stopsEarly)
	for _, flag := range []string{"token-file", "proxy-token-file"} {
		t.Run("follows --"+flag, func(t *testing.T) { r.followsToken(t, flag) })
	}
}

// No HTTP request and no TCP connection fails while one of two sidecars stops. A request in flight
// completes, although it calls another service after the signal.
func (r *sidecarRig) drainsUnderLoad(t *testing.T) {
	pooled, fresh := newHTTPClient(t, true), newHTTPClient(t, false)
	web, upstream, outbound := freeAddress(t), freeAddress(t), freeAddress(t)
	var served [2]atomic.Int64
	var holding, released atomic.Bool
	inbound := r.instance(t, "db", "db-1", func(w http.ResponseWriter, req *http.Request) {
		if served[0].Add(1); req.URL.Path == "/slow" {
			holding.Store(true)
			wait.Until(wait.NoTimeout, time.Millisecond, func() bool { return released.Load() || t.Context().Err() != nil })
			_, _ = io.WriteString(w, "slow "+postVia(req.Context(), pooled, outbound, "db", "/second"))
		}
	})
	r.instance(t, "db", "db-2", func(w http.ResponseWriter, req *http.Request) {
		if served[1].Add(1); req.URL.Path == "/second" {
			_, _ = io.WriteString(w, "from db-2")
		}
	})
	leaving := r.proxy(t, "db-1", "--service", "db", "--instance", "db-1", "--listen", outbound, "--drain-timeout", "10m")
	staying := r.proxy(t, "db-2", "--service", "db", "--instance", "db-2")
	caller := r.proxy(t, "web-1", "--service", "web", "--listen", web, "--upstream", "db="+upstream)
	awaitOutput(t, " is ready: ", leaving, staying, caller)
	wantExit(t, r.proxy(t, "other", "--service", "other", "--listen", web), 2, web+" is already in use")

	var clients sync.WaitGroup
	var stop atomic.Bool
	defer func() { stop.Store(true); released.Store(true); clients.Wait() }()
	for i := range 8 {
		c, address := []*http.Client{pooled, fresh}[i%2], []string{web, upstream}[i%2]
		clients.Go(func() {
			for !stop.Load() {
				if got := postVia(t.Context(), c, address, "db", "/"); got != "" {
					t.Errorf("a request to %s (--listen is %s) %s", address, web, got)
					return
				}
			}
		})
	}
	clients.Go(func() {
		if got := postVia(t.Context(), newHTTPClient(t, true), inbound, "db", "/slow"); got != "slow from db-2" {
			t.Errorf("the request in flight got %q", got)
		}
	})
	// This connection stays open and idle, which must not delay the exit.
	if got := postVia(t.Context(), newHTTPClient(t, true), inbound, "db", "/idle"); got != "" {
		t.Fatal(got)
	}
	awaitProxies(t, "load", func() bool { return t.Failed() || holding.Load() && min(served[0].Load(), served[1].Load()) > 100 }, leaving)
	sendSignal(t, leaving, syscall.SIGTERM)
	awaitProxies(t, "the closed sidecar port", refuses(inbound), leaving)
	before := served[1].Load()
	awaitProxies(t, "load during the drain", func() bool { return t.Failed() || served[1].Load() > before+200 }, leaving)
	released.Store(true)
	wantExit(t, leaving, 0, "draining")
	before = served[1].Load()
	awaitProxies(t, "load after the drain", func() bool { return t.Failed() || served[1].Load() > before+200 })
}

// A request that never ends holds up the drain until the timeout or a second signal.
func (r *sidecarRig) stopsEarly(t *testing.T) {
	var held atomic.Int32
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	start := func(id, timeout string) (*procs.Process, string) {
		inbound := r.instance(t, "stuck", id, func(_ http.ResponseWriter, req *http.Request) {
			_, _ = io.Copy(io.Discard, req.Body)
			held.Add(1)
			<-req.Context().Done()
		})
		return r.proxy(t, id, "--service", "stuck", "--instance", id, "--drain-timeout", timeout), inbound
	}
	impatient, first := start("a", "1500ms")
	patient, second := start("b", "10m")
	awaitOutput(t, " is ready: ", impatient, patient)
	for _, address := range []string{first, second} {
		clients.Go(func() { postVia(t.Context(), newHTTPClient(t, false), address, "stuck", "/") })
	}
	awaitProxies(t, "the requests", func() bool { return held.Load() == 2 }, impatient, patient)
	sendSignal(t, patient, syscall.SIGINT)
	awaitOutput(t, "draining", patient)
	sendSignal(t, impatient, syscall.SIGTERM)
	wantExit(t, impatient, 0, "the drain timed out after 1.5s")
	sendSignal(t, patient, syscall.SIGINT)
	wantExit(t, patient, testcli.ExitInterrupted, "")
	if _, err := os.Stat(filepath.Dir(adminSocket(t, patient))); !os.IsNotExist(err) {
		t.Errorf("the directory remains: %v", err)
	}
}

func adminSocket(t *testing.T, p *procs.Process) string {
	t.Helper()
	log, _ := os.ReadFile(p.Log)
	match := regexp.MustCompile(`admin interface at (/\S+)`).FindSubmatch(log)
	if match == nil {
		t.Fatalf("no admin socket in %s", log)
	}
	return string(match[1])
}

// The token is visible only to the user, and Envoy receives updates after its first token is revoked.
func (r *sidecarRig) followsToken(t *testing.T, flag string) {
	file, listen := filepath.Join(t.TempDir(), "token"), freeAddress(t)
	issue := func(name string) string {
		token := strings.TrimSpace(r.cli(t, "token", "create", name+flag, "--service", "shop"))
		// Kubernetes replaces a link to the file.
		if err := errors.Join(os.WriteFile(file+name, []byte(token+"\r\n"), 0o600), os.Symlink(file+name, file+".tmp"), os.Rename(file+".tmp", file)); err != nil {
			t.Fatal(err)
		}
		return token
	}
	token := issue("first")
	t.Setenv("SUPERCLUSTER_TOKEN", token)
	p := r.proxy(t, "shop-"+flag, "--service", "shop", "--listen", listen, "--"+flag, file)
	t.Setenv("SUPERCLUSTER_TOKEN", "")
	awaitOutput(t, " is ready: ", p)
	dir := filepath.Dir(adminSocket(t, p))
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory is not private: %v, %v", info, err)
	}
	public := []string{p.Log, filepath.Join(dir, "envoy.yaml")}
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", p.Cmd.Process.Pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for _, pid := range strings.Fields(string(children)) {
			public = append(public, "/proc/"+pid+"/cmdline", "/proc/"+pid+"/environ")
		}
	}
	for _, path := range public {
		if data, err := os.ReadFile(path); err != nil || bytes.Contains(data, []byte(token)) {
			t.Errorf("%s contains the token, or is unreadable: %v", path, err)
		}
	}
	issue("second")
	r.cli(t, "token", "revoke", "first"+flag)
	awaitOutput(t, "gRPC config stream to supercluster closed", p)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "late") }))
	defer backend.Close()
	r.cli(t, "service", "register", "late-"+flag, "--address", "127.0.0.1", "--port", backend.URL[strings.LastIndexByte(backend.URL, ':')+1:])
	c := newHTTPClient(t, false)
	awaitProxies(t, "an update with the second token", func() bool { return postVia(t.Context(), c, listen, "late-"+flag, "/") == "late" }, p)
}

// An application that is idle for a while after the signal can still make its last call.
func (r *sidecarRig) outlivesItsApplication(t *testing.T) {
	r.instance(t, "last", "a", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "saved") })
	listen, c := freeAddress(t), newHTTPClient(t, false)
	wantExit(t, r.proxy(t, "job", "--service", "job", "--listen", listen, "--min-drain", "1m"), 2, "--min-drain")
	job := r.proxy(t, "job", "--service", "job", "--listen", listen)
	awaitOutput(t, " is ready: ", job, r.proxy(t, "last", "--service", "last", "--instance", "a"))
	sendSignal(t, job, syscall.SIGTERM)
	time.Sleep(2 * time.Second) // any call would prolong the drain
	if got := postVia(t.Context(), c, listen, "last", "/"); got != "saved" {
		t.Errorf("the last call %s", got)
	}
	wantExit(t, job, 0, "draining")
}

// A sidecar whose token is revoked keeps serving with the intentions that it has.
func (r *sidecarRig) losesItsToken(t *testing.T) {
	r.instance(t, "api", "a", func(http.ResponseWriter, *http.Request) {})
	t.Setenv("SUPERCLUSTER_TOKEN", strings.TrimSpace(r.cli(t, "token", "create", "api", "--service", "api")))
	p := r.proxy(t, "api", "--service", "api", "--instance", "a")
	t.Setenv("SUPERCLUSTER_TOKEN", "")
	r.cli(t, "intention", "allow", "web", "api")
	if out := r.cli(t, "traffic", "status", "intention", "web-api", "--wait", "1m"); !strings.Contains(out, "1 of 1") {
		t.Errorf("with a connected sidecar: %s", out)
	}
	r.cli(t, "token", "revoke", "api")
	awaitOutput(t, "gRPC config stream to supercluster closed", p)
	r.cli(t, "intention", "deny", "web", "api")
	if out := r.cli(t, "traffic", "status", "intention", "web-api"); !strings.Contains(out, "pending") || !strings.Contains(out, "default/api/a") {
		t.Errorf("after the revocation: %s", out)
	}
}

// A sidecar whose server is frozen keeps its stream, and serves with the intentions that it has.
func TestProxyRun_FrozenServer(t *testing.T) {
	need.Server(t)
	if ok, _ := condition("envoy"); !ok || testing.Short() {
		t.Skip("SKIP: requires Envoy (`make tools`), and takes several seconds")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	binary, err := exec.LookPath("supercluster")
	must(err)
	group := procs.GroupFor(t)
	t.Setenv("TMPDIR", group.Dir)
	key := group.Dir + "/key"
	must(os.WriteFile(key, []byte("q0Zk3mV8xT1bN6rJ4wYc9LhD2sPaG7uEoKfXi5RzBvA="), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	region, err := group.StartRegionAt(ctx, binary, 3, procs.Place{Settings: map[string]any{"secrets": map[string]string{"key": key}}})
	must(err)
	follower := slices.IndexFunc(region.GRPC, func(address string) bool { return address != region.Leader })
	r := &sidecarRig{group: group, binary: binary, envoy: envoyBinary(), server: region.GRPC[follower]}
	sidecar := r.instance(t, "api", "a", func(http.ResponseWriter, *http.Request) {})
	bootstrap := r.cli(t, "proxy", "bootstrap", "api", "--service", "api", "--instance", "a")
	for _, address := range region.GRPC { // the sidecar must not move to another server
		bootstrap = strings.ReplaceAll(bootstrap, fmt.Sprint(devmode.Port(address)), fmt.Sprint(devmode.Port(r.server)))
	}
	envoy, err := procs.StartEnvoy(group, "envoy", r.envoy, bootstrap)
	must(err)
	call := func() string { return postVia(t.Context(), newHTTPClient(t, false), sidecar, "api", "/") }
	awaitProxies(t, "an allowed call", func() bool { return call() == "" }, envoy)

	must(region.Servers[follower].Pause())
	t.Cleanup(func() { _ = region.Servers[follower].Resume() })
	r.server = region.Leader
	r.cli(t, "intention", "deny", "*", "api", "--name", "all")
	var out bytes.Buffer
	args := []string{"traffic", "status", "intention", "all", "--wait", "5s", "--timeout", "1m", "--server", r.server}
	code := testcli.Run(t.Context(), args, strings.NewReader(""), &out, &out)
	if got := call(); got != "" || code == 0 || !strings.Contains(out.String(), "not confirmed by default/api/a") {
		t.Errorf("the call returned %q, and the wait exit code %d: %s", got, code, &out)
	}
	must(region.Servers[follower].Resume())
	r.cli(t, "traffic", "status", "intention", "all", "--wait", "1m")
	awaitProxies(t, "a denied call", func() bool { return strings.Contains(call(), "403") }, envoy)
}
