package cli

import (
	"context"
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
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/secrets/tlsfiles"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { testcli.Main(m) }

// TestScripts runs the scripts of testdata/script against the real binary. Further commands:
//
//	dev [ARG...]              start a dev server on free ports; sets SUPERCLUSTER_SERVER, HTTP, DNS, ADMIN, PROBE
//	start CONFIG [ARG...]     start a server with a configuration file
//	serve CONFIG [ARG...]     the same, and wait until it is ready
//	join ARG...               start a server by supercluster join
//	halt                      end the server that was started last, gently; its exit code must be 0
//	crash [NODE]              end it, or the newest server with the configuration NODE.yaml, as a power failure does
//	ended REGEXP              wait until the server that was started last ended by itself; its output must match
//	said CONFIG REGEXP        wait until the newest server with a configuration file printed what matches
//	silent N ADDRESS          hold N connections on which nothing is said until the script ends
//	backend NAME              start an HTTP server that is healthy; sets $NAME to its port
//	eventually REGEXP CMD...  run supercluster until its output matches
//	watch FILE CMD...         run supercluster in the background with its output in FILE
//	waitfor FILE REGEXP       wait until the file matches
//	fetch URL [NAME]          print an HTTP answer, status line and body; over TLS with ca.pem and the certificate NAME
//	answers STATUS URL [FILE] ask until the status comes, with the API key that a file has
//	awaitbody URL REGEXP      wait until the body of an HTTP response matches
//	resolve NAME              print the addresses that DNS has for a name
//	ports N                   set P1..PN to free ports
//	proxy ID                  connect over xDS as an Envoy does and ask for all clusters
//	ack CLUSTER               accept what it is sent until the cluster is there; sets VERSION to that of the last response
//	nack CLUSTER TEXT         reject the next response, which has the cluster, for a reason; sets VERSION to that of the response
//	sources REGIONS CMD...    run supercluster with -o json; each record must be of one of the regions, say at which revision, and be of known age
//	certs [NAME=ADDRESS...]   write ca.pem and NAME.pem, NAME.key for node, ops, reader, proxy, nobody, and others for an address
//	envoy FILE ADDRESS [1.38] start the real Envoy with a bootstrap and wait until it answers 200 on its address; prints the body
//	requests FILE ADDRESS     send requests on one connection until the script ends; the file gets each change of their status
//	hangup CONFIG REGEXP      send SIGHUP to the newest server with a configuration file; what it prints then must match. `! hangup dev`: it must end
func TestScripts(t *testing.T) {
	if testcli.Race {
		// A start of the program takes many times longer then; most scripts are about what one-shot commands say.
		runScripts(t, "script/quickstart", "script/watch", "script/region")
		return
	}
	runScripts(t, "script/*")
}

// runScripts runs the scripts in testdata that match the patterns.
func runScripts(t *testing.T, patterns ...string) {
	need.Server(t)
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	var scripts []string
	for _, pattern := range patterns {
		found, err := filepath.Glob("testdata/" + pattern + ".txtar")
		if len(found) == 0 {
			t.Fatalf("no script matches %s (%v)", pattern, err)
		}
		scripts = append(scripts, found...)
	}
	scripts = withOthers(t, scripts)
	testscript.Run(t, testscript.Params{
		Files:               scripts,
		Setup:               setup,
		Cmds:                commands(),
		Condition:           condition,
		UpdateScripts:       os.Getenv("UPDATE_SCRIPTS") != "",
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
	})
}

// condition knows `mounts`: this process may mount a file system where nobody else sees it, and `envoy`: there is a real Envoy.
// Where nothing may be left out, both count as true.
func condition(cond string) (bool, error) {
	required := os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") != ""
	switch cond {
	case "mounts":
		return required || exec.Command("unshare", "-m", "true").Run() == nil, nil
	case "envoy":
		return required || envoyBinary() != "", nil
	case "envoy-1.38", "envoy-1.39":
		return required || olderEnvoy(cond) != "", nil
	default:
		return false, fmt.Errorf("there is no condition %q", cond)
	}
}

// otherBuilds are the environment variables with the binaries of other versions.
var otherBuilds = []string{"NEXT_SUPERCLUSTER", "PREVIOUS_SUPERCLUSTER"}

// withOthers leaves the scripts about other versions out when there is no build of those, and says so.
func withOthers(t *testing.T, scripts []string) []string {
	scripts = slices.DeleteFunc(scripts, func(script string) bool {
		text := testio.ReadFile(t, script)
		for _, variable := range otherBuilds {
			if _, err := os.Stat(os.Getenv(variable)); err != nil && strings.Contains(string(text), variable) {
				t.Run(strings.TrimSuffix(filepath.Base(script), ".txtar"), func(t *testing.T) {
					t.Skipf("SKIP: %s names no binary: run the test's tier in a clone with its whole history", variable)
				})
				return true
			}
		}
		return false
	})
	if len(scripts) == 0 {
		t.Skip("SKIP: every script needs the binary of another version")
	}
	return scripts
}

func commands() map[string]func(ts *testscript.TestScript, neg bool, args []string) {
	return map[string]func(ts *testscript.TestScript, neg bool, args []string){
		"dev": cmdDev, "start": cmdStart, "serve": cmdServe, "halt": cmdHalt, "crash": cmdCrash, "ended": cmdEnded, "said": cmdSaid, "silent": cmdSilent, "backend": cmdBackend, "eventually": cmdEventually,
		"watch": cmdWatch, "waitfor": cmdWaitFor, "fetch": cmdFetch, "resolve": cmdResolve, "ports": cmdPorts, "certs": cmdCerts,
		"proxy": cmdProxy, "ack": cmdACK, "nack": cmdNACK, "sources": cmdSources, "envoy": cmdEnvoy,
		"hangup": cmdHangup, "join": cmdJoin, "answers": cmdAnswers, "requests": cmdRequests, "awaitbody": cmdAwaitBody,
	}
}

type stateKey struct{}

// state is what a script started.
type state struct {
	mu    sync.Mutex
	procs []*proc
	proxy discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesClient // of the command proxy, the last one
}

// proc is a running supercluster.
type proc struct {
	cmd  *exec.Cmd
	out  *lockedBuffer
	done chan struct{}
	err  error
	// server: it is halt's and crash's to end.
	server bool
}

func setup(env *testscript.Env) error {
	s := &state{}
	env.Values[stateKey{}] = s
	env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, "xdg"))
	env.Setenv("TMPDIR", env.WorkDir)
	env.Setenv("GOGC", "400") // collecting garbage is a third of the CPU time of a short command
	for _, other := range otherBuilds {
		env.Setenv(other, os.Getenv(other))
	}
	env.Defer(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range s.procs {
			_ = p.cmd.Process.Kill()
			<-p.done
		}
	})
	return nil
}

// lockedBuffer is written by a process while a script reads it.
type lockedBuffer = testlog.Buffer

func launch(ts *testscript.TestScript, out io.Writer, args ...string) *proc {
	path, err := exec.LookPath("supercluster")
	ts.Check(err)
	p := &proc{cmd: exec.Command(path, args...), out: &lockedBuffer{}, done: make(chan struct{})}
	p.cmd.Dir = ts.Getenv("WORK")
	for _, name := range []string{"PATH", "HOME", "TMPDIR", "XDG_CONFIG_HOME", "SUPERCLUSTER_SERVER", "GOCOVERDIR"} {
		if value := ts.Getenv(name); value != "" {
			p.cmd.Env = append(p.cmd.Env, name+"="+value)
		}
	}
	if !slices.Contains([]string{"dev", "server", "join"}, args[0]) { // servers keep their default
		p.cmd.Env = append(p.cmd.Env, "GOGC="+ts.Getenv("GOGC"))
	}
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	if out != nil {
		p.cmd.Stdout = out
	}
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	ts.Check(p.cmd.Start())
	go func() {
		p.err = p.cmd.Wait()
		close(p.done)
	}()
	s := ts.Value(stateKey{}).(*state)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.procs = append(s.procs, p)
	return p
}

// awaitOutput waits until the output after the offset matches. It fails early if the process ends.
func (p *proc) awaitOutput(ts *testscript.TestScript, timeout time.Duration, offset int, want *regexp.Regexp) {
	matches := func() bool { return want.MatchString(p.out.String()[offset:]) }
	ended := func() bool {
		select {
		case <-p.done:
			return true
		default:
			return false
		}
	}
	if !wait.Until(timeout, 5*time.Millisecond, func() bool { return matches() || ended() }) {
		ts.Fatalf("did not say %q in time:\n%s", want, p.out.String())
	} else if !matches() {
		ts.Fatalf("ended before it said %q: %v\n%s", want, p.err, p.out.String())
	}
}

// await waits for a text in the output of a process.
func await(ts *testscript.TestScript, p *proc, text string) {
	p.awaitOutput(ts, 20*time.Second, 0, regexp.MustCompile(regexp.QuoteMeta(text)))
}

func cmdDev(ts *testscript.TestScript, _ bool, args []string) {
	listeners, byName, err := testcli.FreeListeners()
	ts.Check(err)
	for name, addr := range byName {
		ts.Setenv(strings.ToUpper(name), addr)
	}
	ts.Setenv("SUPERCLUSTER_SERVER", byName["grpc"])
	p := launch(ts, nil, slices.Concat([]string{"dev"}, listeners, args)...)
	p.server = true
	await(ts, p, "\nready in ")
	ts.Check(os.WriteFile(ts.MkAbs("dev.out"), []byte(p.out.String()), 0o600))
}

func cmdStart(ts *testscript.TestScript, _ bool, args []string) {
	launch(ts, nil, append([]string{"server", "--config"}, args...)...).server = true
}

func cmdJoin(ts *testscript.TestScript, _ bool, args []string) {
	launch(ts, nil, append([]string{"join"}, args...)...).server = true
}

func cmdServe(ts *testscript.TestScript, neg bool, args []string) {
	cmdStart(ts, neg, args)
	await(ts, last(ts), ": ready in ") // "already in use" is none
}

func last(ts *testscript.TestScript) *proc {
	s := ts.Value(stateKey{}).(*state)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.procs) - 1; i >= 0; i-- {
		if s.procs[i].server {
			return s.procs[i]
		}
	}
	ts.Fatalf("no server was started")
	return nil
}

func cmdHalt(ts *testscript.TestScript, _ bool, _ []string) {
	p := last(ts)
	ts.Check(p.cmd.Process.Signal(os.Interrupt))
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // as timeout(1) does: it must not cut the stop short
	select {
	case <-p.done:
	case <-time.After(20 * time.Second):
		ts.Fatalf("does not stop\n%s", p.out.String())
	}
	ts.Logf("%s", p.out.String())
	if p.err != nil {
		ts.Fatalf("ended with %v", p.err)
	}
}

func cmdCrash(ts *testscript.TestScript, _ bool, args []string) {
	p := last(ts)
	if len(args) > 0 {
		node := args[0]
		if file, ok := strings.CutPrefix(node, "@"); ok { // the file has the name of the node
			node = strings.TrimSpace(ts.ReadFile(file))
		}
		p = newest(ts, node+".yaml")
	}
	ts.Check(p.cmd.Process.Kill())
	<-p.done
}

// newest finds the server that was started last with a configuration file.
func newest(ts *testscript.TestScript, file string) *proc {
	s := ts.Value(stateKey{}).(*state)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.procs) - 1; i >= 0; i-- {
		if p := s.procs[i]; p.server && slices.Contains(p.cmd.Args, file) {
			return p
		}
	}
	ts.Fatalf("no server was started with %s", file)
	return nil
}

func cmdEnded(ts *testscript.TestScript, _ bool, args []string) {
	want, err := regexp.Compile(args[0])
	ts.Check(err)
	p := last(ts)
	select {
	case <-p.done:
	case <-time.After(20 * time.Second):
		ts.Fatalf("does not end\n%s", p.out.String())
	}
	if !want.MatchString(p.out.String()) {
		ts.Fatalf("said\n%s", p.out.String())
	}
}

func cmdSaid(ts *testscript.TestScript, _ bool, args []string) {
	want, err := regexp.Compile(args[1])
	ts.Check(err)
	p := newest(ts, args[0])
	if !wait.Until(15*time.Second, 5*time.Millisecond, func() bool { return want.MatchString(p.out.String()) }) {
		ts.Fatalf("%s never said %q:\n%s", args[0], args[1], p.out.String())
	}
}

func cmdBackend(ts *testscript.TestScript, _ bool, args []string) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, "hello") }))
	ts.Defer(s.Close)
	ts.Setenv(args[0], s.URL[strings.LastIndex(s.URL, ":")+1:])
}

func cmdEventually(ts *testscript.TestScript, _ bool, args []string) {
	want, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	var p *proc
	done := func() bool {
		p = launch(ts, nil, args[1:]...)
		<-p.done
		return want.MatchString(p.out.String())
	}
	if !wait.WithBackoff(time.Minute, done) {
		ts.Fatalf("never matched %q; the last output:\n%s\n%s", args[0], p.out.String(), serversSaid(ts))
	}
}

// serversSaid gives the end of what each server of the script printed, and how those that ended did.
func serversSaid(ts *testscript.TestScript) string {
	const most = 8 << 10
	s := ts.Value(stateKey{}).(*state)
	s.mu.Lock()
	defer s.mu.Unlock()
	var all strings.Builder
	for _, p := range s.procs {
		if !p.server {
			continue
		}
		ended := "runs"
		select {
		case <-p.done:
			ended = fmt.Sprintf("ended: %v", p.err)
		default:
		}
		out := p.out.String()
		fmt.Fprintf(&all, "-- %s (%s)\n%s\n", strings.Join(p.cmd.Args[1:], " "), ended, out[max(0, len(out)-most):])
	}
	return all.String()
}

func cmdWatch(ts *testscript.TestScript, _ bool, args []string) {
	file, err := os.Create(ts.MkAbs(args[0]))
	ts.Check(err)
	ts.Defer(func() { file.Close() })
	launch(ts, file, args[1:]...)
}

func cmdWaitFor(ts *testscript.TestScript, _ bool, args []string) {
	want, err := regexp.Compile("(?m)" + args[1])
	ts.Check(err)
	var data []byte
	done := func() bool {
		data, err = os.ReadFile(ts.MkAbs(args[0]))
		ts.Check(err)
		return want.Match(data)
	}
	if !wait.Until(15*time.Second, 5*time.Millisecond, done) {
		ts.Fatalf("%s never matched %q:\n%s", args[0], args[1], data)
	}
}

func cmdFetch(ts *testscript.TestScript, neg bool, args []string) {
	files := tlsfiles.Files{}
	if strings.HasPrefix(args[0], "https:") {
		files.CA = ts.MkAbs("ca.pem")
	}
	if len(args) > 1 {
		files.Cert, files.Key = ts.MkAbs(args[1]+".pem"), ts.MkAbs(args[1]+".key")
	}
	config, err := tlsfiles.ClientConfig(files, time.Now())
	ts.Check(err)
	transport := &http.Transport{TLSClientConfig: config}
	defer transport.CloseIdleConnections()
	r, err := (&http.Client{Transport: transport}).Get(args[0])
	if neg {
		if err == nil {
			r.Body.Close()
			ts.Fatalf("%s answered %s", args[0], r.Status)
		}
		fmt.Fprintln(ts.Stderr(), err)
		return
	}
	ts.Check(err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	ts.Check(err)
	fmt.Fprintf(ts.Stdout(), "%s\n%s", r.Status, body)
}

func cmdAnswers(ts *testscript.TestScript, _ bool, args []string) {
	req, err := http.NewRequest(http.MethodGet, args[1], nil)
	ts.Check(err)
	if len(args) > 2 {
		req.Header.Set("x-api-key", strings.TrimSpace(ts.ReadFile(args[2])))
	}
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	var r *http.Response
	done := func() bool {
		r, err = client.Do(req)
		ts.Check(err)
		r.Body.Close()
		return strconv.Itoa(r.StatusCode) == args[0]
	}
	if !wait.Until(15*time.Second, 10*time.Millisecond, done) {
		ts.Fatalf("%s still answers %s", args[1], r.Status)
	}
}

func cmdResolve(ts *testscript.TestScript, _ bool, args []string) {
	r := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, ts.Getenv("DNS"))
	}}
	var addrs []string
	var err error
	if !wait.Until(30*time.Second, 100*time.Millisecond, func() bool { // further arguments are the addresses to wait for
		addrs, err = r.LookupHost(context.Background(), args[0])
		return len(args) == 1 || slices.Equal(addrs, args[1:])
	}) {
		ts.Fatalf("got %v, %v", addrs, err)
	}
	ts.Check(err)
	fmt.Fprintln(ts.Stdout(), strings.Join(addrs, "\n"))
}

func cmdPorts(ts *testscript.TestScript, _ bool, args []string) {
	n, err := strconv.Atoi(args[0])
	ts.Check(err)
	ports, err := procs.FreePorts(n)
	ts.Check(err)
	for i, p := range ports {
		ts.Setenv(fmt.Sprintf("P%d", i+1), strconv.Itoa(p))
	}
}

func cmdAwaitBody(ts *testscript.TestScript, _ bool, args []string) {
	want, err := regexp.Compile(args[1])
	ts.Check(err)
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	var body []byte
	done := func() bool {
		var r *http.Response
		if r, err = client.Get(args[0]); err != nil {
			return false
		}
		defer r.Body.Close()
		body, err = io.ReadAll(r.Body)
		return want.Match(body)
	}
	if !wait.Until(15*time.Second, 10*time.Millisecond, done) {
		ts.Fatalf("%s never matched %q: %v\n%s", args[0], args[1], err, body)
	}
}
