package node

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	coltrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"supercluster/registry/rbac"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// plainNode is `supercluster server` without TLS, in this process. seen collects its debug log, its
// traces and all that clients are told, except for new tokens.
type plainNode struct {
	coltrace.UnimplementedTraceServiceServer
	dir, config string
	addresses   map[string]string
	seen        lockedBuffer
}

func (n *plainNode) Export(_ context.Context, r *coltrace.ExportTraceServiceRequest) (*coltrace.ExportTraceServiceResponse, error) {
	spans, err := proto.Marshal(r)
	_, _ = n.seen.Write(spans)
	return &coltrace.ExportTraceServiceResponse{}, err
}

func newPlainNode(t *testing.T) *plainNode {
	need.Server(t)
	n := &plainNode{dir: t.TempDir()}
	otlp, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		_, n.addresses, err = testcli.FreeListeners()
	}
	if err != nil {
		t.Fatal(err)
	}
	collector := grpc.NewServer()
	coltrace.RegisterTraceServiceServer(collector, n)
	go func() { _ = collector.Serve(otlp) }()
	t.Cleanup(collector.Stop)
	text := fmt.Sprintf("region: dc1\nnode: n1\ndata-dir: %q\nmembers: {n1: %q}\nlog: {level: debug}\notlp: {endpoint: \"http://%s\", sample: \"1\"}\nlisten:\n",
		filepath.Join(n.dir, "data"), n.addresses["raft"], otlp.Addr())
	for name, address := range n.addresses {
		text += fmt.Sprintf("  %s: %q\n", name, address)
	}
	n.config = filepath.Join(n.dir, "server.yaml")
	testio.WriteFile(t, n.config, text)
	return n
}

// whileServing runs the server during fn.
func (n *plainNode) whileServing(t *testing.T, fn func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var out lockedBuffer
	code := make(chan int, 1)
	go func() {
		code <- testcli.Run(ctx, []string{"server", "--bootstrap", "--config", n.config}, strings.NewReader(""), &out, &n.seen)
	}()
	defer func() {
		if cancel(); <-code != 0 {
			t.Errorf("the server failed: %s", n.seen.String())
		}
	}()
	ready := func() bool { return strings.Contains(out.String(), "ready in") }
	if wait.Until(time.Minute, 5*time.Millisecond, func() bool { return ready() || len(code) > 0 }); !ready() {
		t.Fatalf("the server is not ready: %s", n.seen.String())
	}
	fn()
}

// command runs a command, checks its exit code and that its standard error contains a text, and
// returns its standard output.
func (n *plainNode) command(t *testing.T, wantCode int, wantText string, args ...string) string {
	t.Helper()
	var out, errOut bytes.Buffer
	code := testcli.Run(t.Context(), args, strings.NewReader(""), &out, io.MultiWriter(&errOut, &n.seen))
	if code != wantCode || !strings.Contains(errOut.String(), wantText) {
		t.Fatalf("%q: exit code %d, want %d and %q: %s%s", args, code, wantCode, wantText, &out, &errOut)
	}
	return out.String()
}

// newAdministrator runs `rbac init` or `rbac reset`, which must print only the token.
func (n *plainNode) newAdministrator(t *testing.T, wantText string, args ...string) string {
	t.Helper()
	token := strings.TrimSuffix(n.command(t, 0, wantText, append([]string{"rbac"}, args...)...), "\n")
	if err := rbac.CheckToken(token); err != nil {
		t.Fatalf("the output %q: %v", token, err)
	}
	return token
}

// http sends a request with headers as `Name: value`, and checks the status of the response.
func (n *plainNode) http(t *testing.T, want int, method, path, body string, headers ...string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.addresses["http"]+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	var text bytes.Buffer
	if err := resp.Write(io.MultiWriter(&text, &n.seen)); err != nil || resp.StatusCode != want {
		t.Errorf("%s %s: want status %d: %s (%v)", method, path, want, &text, err)
	}
	return text.String()
}

// TestTokens_FromInitToRestore follows a server without TLS from `rbac init` through a restart, a
// reset and a restore. It uses a token in right and wrong places, and then searches for its secret.
func TestTokens_FromInitToRestore(t *testing.T) {
	n := newPlainNode(t)
	t.Setenv("SUPERCLUSTER_SERVER", n.addresses["grpc"])
	data := filepath.Join(n.dir, "data")
	n.command(t, 6, "no server is listening", "rbac", "init", "--config", n.config)
	var first, second string
	n.whileServing(t, func() {
		n.http(t, 200, "GET", "/api/v1/status", "")
		first = n.newAdministrator(t, "requires a token", "init", "--config", n.config)
		n.command(t, 5, "already has an administrator", "rbac", "init", "--config", n.config)
		n.wantTokenRequired(t, first)
		n.misplace(t, first)
	})
	n.whileServing(t, func() {
		n.wantTokenRequired(t, first)
		second = n.newAdministrator(t, "revoked token admin (accessor "+rbac.Accessor(first)+")", "reset", "--data-dir", data)
		n.http(t, 401, "GET", "/api/v1/status", "", "Authorization: Bearer "+first)
		n.command(t, 0, "", "--token", second, "backup", "create", "--plaintext", "--out", filepath.Join(n.dir, "backups"))
		entries := n.command(t, 0, "", "--token", second, "audit", "list", "--actor", "admin-socket", "-o", "json")
		if !strings.Contains(entries, "AdminSocket/Init") || !strings.Contains(entries, "AdminSocket/Reset") {
			t.Errorf("the audit log lacks the init or the reset: %s", entries)
		}
		n.collectBundle(t, second, "level=WARN msg="+first)
	})
	dumpBackups(t, n.dir)
	if err := os.Rename(data, data+".old"); err != nil {
		t.Fatal(err)
	}
	n.command(t, 0, "", "backup", "restore", filepath.Join(n.dir, "backups"), "--config", n.config)
	n.whileServing(t, func() { n.wantTokenRequired(t, second) })

	for _, evidence := range []string{"level=DEBUG", "view.publish", "[redacted]", "[removed]"} {
		if !strings.Contains(n.seen.String(), evidence) {
			t.Errorf("the collected output lacks %q", evidence)
		}
	}
	// The first 16 characters of a secret also find a truncated one.
	silent(t, map[string][]byte{"the first token": []byte(first[21:37]), "the second token": []byte(second[21:37])}, n.dir, n.seen.String())
}

func (n *plainNode) wantTokenRequired(t *testing.T, token string) {
	t.Helper()
	n.command(t, 3, "requires a token", "config", "put", "a", "1")
	n.http(t, 401, "GET", "/metrics", "")
	n.http(t, 200, "GET", "/readyz?local", "")
	n.command(t, 0, "", "--token", token, "config", "put", "a", "1")
	if text := n.http(t, 200, "GET", "/metrics", "", "Authorization: Bearer "+token); !strings.Contains(text, "supercluster_rbac_initialized 1") {
		t.Error("the metrics do not show that the region is initialized")
	}
}

// misplace sends a token wherever a client can put text.
func (n *plainNode) misplace(t *testing.T, token string) {
	bearer := "Authorization: Bearer " + token
	n.http(t, 400, "GET", "/api/v1/status?token="+token, "")
	n.http(t, 400, "GET", "/api/v1/config/"+token, "", bearer)
	n.http(t, 401, "GET", "/api/v1/status", "", "Authorization: "+token)
	n.http(t, 401, "GET", "/api/v1/status", "", bearer+"x")
	n.http(t, 403, "GET", "/api/v1/status", "", "Origin: http://"+token)
	n.http(t, 200, "GET", "/api/v1/status", "", bearer, "X-Request-Id: "+token[:64])
	n.http(t, 200, "GET", "/api/v1/status", "", bearer,
		"Traceparent: 00-0102030405060708090a0b0c0d0e0f10-0102030405060708-01", "Tracestate: a="+token)
	n.http(t, 400, "PUT", "/api/v1/config/a", `{"`+token+`": 1}`, bearer)
	n.http(t, 400, "PUT", "/api/v1/config/a", `{"format": "`+token+`"}`, bearer)
	as := func(args ...string) []string { return append([]string{"--token", token}, args...) }
	n.command(t, 0, "", as("config", "put", "b", "1", "--message", "with "+token)...)
	n.command(t, 2, "must not contain an API token", as("config", "put", token, "1")...)
	n.command(t, 2, "must not contain an API token", as("service", "register", "web", "--address", "127.0.0.1", "--port", "1", "--meta", "a="+token)...)
	n.command(t, 4, "", as("config", "get", token)...)
	n.command(t, 4, "", as("token", "revoke", token)...)
}

// collectBundle adds a support bundle to what was seen. It includes the log of another program.
func (n *plainNode) collectBundle(t *testing.T, token, log string) {
	var bundle bytes.Buffer
	args := []string{"--token", token, "support-bundle", "--log", "-", "--out", "-"}
	if code := testcli.Run(t.Context(), args, strings.NewReader(log+"\n"), &bundle, &n.seen); code != 0 {
		t.Fatalf("support-bundle: exit code %d: %s", code, n.seen.String())
	}
	files, err := gzip.NewReader(&bundle)
	if err == nil {
		_, err = io.Copy(&n.seen, files)
	}
	if err != nil {
		t.Fatal(err)
	}
}
