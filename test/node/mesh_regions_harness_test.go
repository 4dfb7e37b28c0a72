package node

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"supercluster/node/devmode"
	"supercluster/registry/workload"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// meshRegion runs commands and Envoys in one of several regions.
type meshRegion struct {
	*devmode.Region
	t *testing.T
}

// try runs a command with some standard input, and returns its standard output and error.
func (r meshRegion) try(input, line string) (out, remarks string, code int) {
	var stdout, stderr bytes.Buffer
	args := append(strings.Fields(line), "--server", r.Config.Listen.GRPC)
	code = testcli.Run(r.t.Context(), args, strings.NewReader(input), &stdout, &stderr)
	return stdout.String(), stderr.String(), code
}

// do runs a command that must succeed, and returns its standard output.
func (r meshRegion) do(format string, args ...any) string {
	r.t.Helper()
	out, remarks, code := r.try("", fmt.Sprintf(format, args...))
	if code != 0 {
		r.t.Fatalf("%s: %s: %s", r.Config.Region, fmt.Sprintf(format, args...), remarks)
	}
	return out
}

// apply writes a document.
func (r meshRegion) apply(format string, args ...any) {
	r.t.Helper()
	if _, remarks, code := r.try(fmt.Sprintf(format, args...), "apply -f -"); code != 0 {
		r.t.Fatalf("%s: %s", r.Config.Region, remarks)
	}
}

// shows waits until the output of a command contains a text.
func (r meshRegion) shows(line, want string) {
	r.t.Helper()
	var got string
	if !wait.WithBackoff(time.Minute, func() bool {
		out, remarks, _ := r.try("", line)
		got = out + remarks
		return strings.Contains(got, want)
	}) {
		r.t.Fatalf("got %q, want %q", got, want)
	}
}

// awaitText waits until the result of a function contains a text.
func awaitText(t *testing.T, want string, get func() string) {
	t.Helper()
	var got string
	done := func() bool {
		got = get()
		return strings.Contains(got, want)
	}
	if !wait.Until(time.Minute, 10*time.Millisecond, done) {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// envoy starts an Envoy with the arguments of `proxy bootstrap`, and returns a function that kills it. In a subtest whose name
// has "builtin-" and the region's name, it starts the built-in proxy instead.
func (r meshRegion) envoy(format string, args ...any) (kill func()) {
	r.t.Helper()
	if strings.Contains(r.t.Name(), "builtin-"+r.Config.Region) {
		line := fmt.Sprintf("proxy run "+format, args...) + " --engine builtin --server " + r.Config.Listen.GRPC
		p, err := procs.GroupFor(r.t).Start("proxy", append([]string{need.Server(r.t)}, strings.Fields(line)...)...)
		if err != nil {
			r.t.Fatal(err)
		}
		return func() { _ = p.Kill() }
	}
	p := procs.RunEnvoy(r.t, envoyBinary(), r.do("proxy bootstrap "+format, args...))
	return func() { _ = p.Kill() }
}

func (r meshRegion) port() int {
	r.t.Helper()
	return procs.FreePort(r.t)
}

// meshInstance is an application with a sidecar.
type meshInstance struct{ app, sidecar int }

// serve starts an instance with its sidecar. The application answers gRPC health checks, and other requests
// with its ID and the verified caller.
func (r meshRegion) serve(service, id, flags string) meshInstance {
	r.t.Helper()
	l := testio.Listen(r.t)
	rpc := grpc.NewServer()
	healthpb.RegisterHealthServer(rpc, health.NewServer())
	s := &http.Server{Protocols: &http.Protocols{}, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			rpc.ServeHTTP(w, req)
			return
		}
		fmt.Fprint(w, id, " ", req.Header.Get("X-Forwarded-Client-Cert"))
	})}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = s.Serve(l) }()
	r.t.Cleanup(func() { _ = s.Close() })
	i := meshInstance{l.Addr().(*net.TCPAddr).Port, r.port()}
	r.do("service register %s --id %s --address 127.0.0.1 --port %d --sidecar-port %d %s", service, id, i.app, i.sidecar, flags)
	r.envoy("%s --service %s --instance %s %s", id, service, id, flags)
	return i
}

// as returns a function that calls a sidecar port directly, with a certificate of this region.
func (r meshRegion) as(tenant, service string, port int) func() string {
	r.t.Helper()
	leaf, err := r.Running().MeshCA.Issue(r.t.Context(), workload.Name{Tenant: tenant, Namespace: "default", Name: service})
	if err != nil {
		r.t.Fatal(err)
	}
	pair, err := tls.X509KeyPair([]byte(leaf.Chain), []byte(leaf.Key))
	if err != nil {
		r.t.Fatal(err)
	}
	dialer := &tls.Dialer{Config: &tls.Config{
		ServerName: "db.default.mesh", InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}}
	return meshCall(r.t, &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}, port, "db")
}

// meshCall returns a function that sends a request to a loopback port. Its result is the status and the
// body, or "failed" and the error.
func meshCall(t *testing.T, transport *http.Transport, port int, host string) func() string {
	client := &http.Client{Timeout: 30 * time.Second, Transport: transport}
	t.Cleanup(client.CloseIdleConnections)
	return func() string {
		req, err := http.NewRequestWithContext(context.Background(), http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/", port), nil)
		if err != nil {
			return "failed: " + err.Error()
		}
		req.Host = host
		res, err := client.Do(req)
		if err != nil {
			return "failed: " + err.Error()
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body) // a short body fails the comparison
		return fmt.Sprint(res.StatusCode, " ", string(body))
	}
}

// withoutFailures requires all calls to succeed before, during and after a change.
func withoutFailures(t *testing.T, call func() string, change func()) {
	t.Helper()
	var calls atomic.Int64
	var callers sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer callers.Wait()
	defer stop()
	for range 2 {
		callers.Go(func() {
			for ; ctx.Err() == nil; calls.Add(1) {
				if got := call(); !strings.HasPrefix(got, "200 ") {
					t.Errorf("a call failed: %s", got)
					stop()
				}
			}
		})
	}
	more := func() {
		goal := calls.Load() + 50
		wait.Until(wait.NoTimeout, time.Millisecond, func() bool { return calls.Load() >= goal || ctx.Err() != nil })
	}
	more()
	change()
	more()
}
