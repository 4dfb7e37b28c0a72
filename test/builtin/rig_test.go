package builtin

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, testacme.Leak()) }

const patience = 30 * time.Second

// rig runs the binary in a directory of its own, without the user's environment.
type rig struct {
	*testing.T
	group  *procs.Group
	binary string
	env    []string
	// port and address are where the proxy listens, and id is unique on the machine.
	port        int
	address, id string
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{T: t, binary: need.Server(t), group: procs.GroupFor(t)}
	ports, err := procs.FreePorts(1)
	r.must(err)
	r.port, r.address, r.id = ports[0], fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("lb-", ports[0])
	r.env = []string{"HOME=" + r.group.Dir, "TMPDIR=" + r.group.Dir, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")}
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) path(name string) string { return filepath.Join(r.group.Dir, name) }

// write replaces a file by a rename.
func (r *rig) write(name string, documents ...string) {
	r.must(os.MkdirAll(filepath.Dir(r.path(name)), 0o700))
	r.must(os.WriteFile(r.path(".new"), []byte(strings.Join(documents, "\n---\n")), 0o600))
	r.must(os.Rename(r.path(".new"), r.path(name)))
}

func (r *rig) start(args string) *procs.Process {
	p, err := r.group.Start("command", slices.Concat([]string{"env", "-i"}, r.env, []string{r.binary}, strings.Fields(args))...)
	r.must(err)
	return p
}

// exits waits for an exit code, and returns the output.
func (r *rig) exits(p *procs.Process, code int) string {
	r.Helper()
	if !wait.Until(patience, time.Millisecond, p.Exited) || p.Cmd.ProcessState.ExitCode() != code {
		r.Fatalf("%v did not exit with code %d:\n%s", p.Cmd.Args, code, p.Tail())
	}
	return p.Output()
}

// run requires a command to exit with a code and to print some texts.
func (r *rig) run(args string, code int, wants ...string) string {
	r.Helper()
	out := r.exits(r.start(args), code)
	for _, want := range wants {
		if !strings.Contains(out, want) {
			r.Errorf("%s did not print %q:\n%s", args, want, out)
		}
	}
	return out
}

// proxy starts a proxy and waits until it is ready.
func (r *rig) proxy(flags string) *procs.Process {
	r.Helper()
	if !strings.Contains(flags, "--gateway") {
		flags += " --listen " + r.address
	}
	p := r.start("proxy run " + r.id + " " + flags)
	r.prints(p, 0, "proxy "+r.id+" is ready: listening on "+r.address)
	return p
}

func (r *rig) prints(p *procs.Process, from int, want string) {
	r.Helper()
	printed := func() bool { return strings.Contains(p.Output()[from:], want) }
	if wait.Until(patience, 2*time.Millisecond, func() bool { return printed() || p.Exited() }); !printed() {
		r.Fatalf("the proxy did not print %q:\n%s", want, p.Tail())
	}
}

// after makes a change and waits until the proxy prints a text.
func (r *rig) after(p *procs.Process, want string, change func()) {
	r.Helper()
	from := len(p.Output())
	change()
	r.prints(p, from, want)
}

// fetch returns the status and the body of a response, or the error.
func fetch(transport *http.Transport, url string) string {
	resp, err := (&http.Client{Transport: transport, Timeout: patience}).Get(url)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

// get uses a new connection, so the client never retries.
func (r *rig) get(path string) string {
	return fetch(&http.Transport{DisableKeepAlives: true}, "http://"+r.address+path)
}

func (r *rig) expect(path, want string) {
	r.Helper()
	if got := r.get(path); !strings.HasPrefix(got, want) {
		r.Fatalf("GET %s: %s, want %s", path, got, want)
	}
}

// load sends requests until stop is called. Every response must have one of the statuses.
func (r *rig) load(path string, statuses ...string) (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	var clients sync.WaitGroup
	var sent atomic.Int64
	for range 2 {
		clients.Go(func() {
			for pace := time.Tick(time.Millisecond); ctx.Err() == nil; <-pace {
				got := r.get(path)
				if n := sent.Add(1); !slices.Contains(statuses, got[:3]) {
					r.Errorf("request %d for %s: %s", n, path, got)
					return
				}
			}
		})
	}
	r.Cleanup(clients.Wait)
	wait.For(r, patience, "the first request", func() bool { return sent.Load() > 0 })
	return func() { cancel(); clients.Wait() }
}

// backend responds with its name. Its health check is slow, so a proxy that does not wait for the result fails requests.
type backend struct {
	port int
	sick atomic.Bool
	// waiting counts the requests for /slow, which end when release is closed.
	waiting atomic.Int64
	release chan struct{}
}

func (r *rig) backend(name string) *backend {
	b := &backend{release: make(chan struct{})}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/health":
			if time.Sleep(100 * time.Millisecond); b.sick.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
		case "/slow":
			b.waiting.Add(1)
			select {
			case <-b.release:
			case <-r.Context().Done():
			}
		}
		_, _ = io.WriteString(w, name)
	}))
	r.Cleanup(s.Close)
	b.port = s.Listener.Addr().(*net.TCPAddr).Port
	return b
}

// as returns the documents of a service that has only this backend, and no endpoint unless that is healthy.
func (b *backend) as(service string) string {
	return fmt.Sprintf("{kind: service, name: %s, fail_closed: true}\n---\n{kind: instance, service: %[1]s, id: one, address: 127.0.0.1, port: %d, "+
		"checks: [{type: http, path: /health, interval: 200ms, timeout: 10s, fall: 1}]}", service, b.port)
}

func route(name, prefix, service string) string {
	return fmt.Sprintf("{kind: route, name: %s, hosts: ['*'], prefix: %s, service: %s}", name, prefix, service)
}

func respond(body string) string {
	return "{kind: route, name: site, hosts: ['*'], answer: {status: 200, body: " + body + "}}"
}
