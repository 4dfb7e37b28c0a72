package builtin

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/shell"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, testacme.Leak()) }

const patience = 30 * time.Second

// rig runs the binary in a directory of its own, without the user's environment.
type rig struct {
	shell.Shell
	binary string
	// port and address are where the proxy listens, and id is unique on the machine.
	port        int
	address, id string
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	r := &rig{binary: need.Server(t), Shell: shell.New(t, procs.GroupFor(t), patience)}
	ports, err := procs.FreePorts(1)
	r.Must(err)
	r.port, r.address, r.id = ports[0], fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("lb-", ports[0])
	r.Env = append(r.Env, "TMPDIR="+r.Group.Dir)
	return r
}

func (r *rig) start(args string) *procs.Process {
	r.Helper()
	return r.Start("command", append([]string{r.binary}, strings.Fields(args)...)...)
}

// run requires a command to exit with a code and to print some texts.
func (r *rig) run(args string, code int, wants ...string) string {
	r.Helper()
	out := r.Exits(r.start(args), code)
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
	r.Prints(p, 0, "proxy "+r.id+" is ready: listening on "+r.address)
	return p
}

// after makes a change and waits until the proxy prints a text.
func (r *rig) after(p *procs.Process, want string, change func()) {
	r.Helper()
	from := len(p.Output())
	change()
	r.Prints(p, from, want)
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
