package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/wait"
)

// demoRun is a running `supercluster dev --demo`.
type demoRun struct {
	*testing.T
	cmd    *exec.Cmd
	out    lockedBuffer
	offset int
}

// startDemo runs the demo on free ports. envoy is the program that it finds as `envoy`, if any.
func startDemo(t *testing.T, envoy string, args ...string) *demoRun {
	t.Helper()
	need.Server(t)
	program, err := exec.LookPath("supercluster")
	path := t.TempDir()
	if err == nil && envoy != "" {
		err = os.Symlink(envoy, filepath.Join(path, "envoy"))
	}
	if err != nil {
		t.Fatal(err)
	}
	d := &demoRun{T: t}
	if d.offset, err = procs.FreeDevOffset(3); err != nil {
		t.Fatal(err)
	}
	d.cmd = exec.Command(program, append([]string{"dev", "--demo", "--port-offset", strconv.Itoa(d.offset)}, args...)...)
	// The demo must not use the client settings of the user.
	d.cmd.Env = []string{"PATH=" + path, "TMPDIR=" + t.TempDir(), "SUPERCLUSTER_NAMESPACE=other", "SUPERCLUSTER_CONTEXT=missing", "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")}
	d.cmd.Stdout, d.cmd.Stderr, d.cmd.WaitDelay = &d.out, &d.out, time.Second
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := d.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.end(syscall.SIGKILL) })
	d.until("it is ready", func() bool { return strings.Contains(d.out.String(), "\nready in ") })
	return d
}

func (d *demoRun) end(signal syscall.Signal) error {
	_ = d.cmd.Process.Signal(signal)
	return d.cmd.Wait()
}

func (d *demoRun) until(what string, holds func() bool) {
	d.Helper()
	var ok bool
	wait.Until(time.Minute, 50*time.Millisecond, func() bool { ok = holds(); return ok || strings.Contains(d.out.String(), "\nerror: ") })
	if !ok {
		d.Fatalf("gave up waiting until %s:\n%s", what, d.out.String())
	}
}

func (d *demoRun) gateway() string { return fmt.Sprintf("127.0.0.1:%d", 8508+d.offset) }

func (d *demoRun) gatewayClosed() bool {
	conn, err := net.Dial("tcp", d.gateway())
	return err != nil || conn.Close() != nil
}

// cli runs a client command in region dcN.
func (d *demoRun) cli(n int, command string) string {
	var out lockedBuffer
	server := fmt.Sprintf("127.0.0.1:%d", 8492+d.offset+10*n)
	testcli.Run(d.Context(), append([]string{"--server", server}, strings.Fields(command)...), strings.NewReader(""), &out, &out)
	return out.String()
}

func (d *demoRun) expect(text, pattern string) {
	d.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		d.Errorf("no match for %q in:\n%s", pattern, text)
	}
}

func TestDemo_BuiltinProxyWithoutEnvoy(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it waits for a report of the proxy: omit -short")
	}
	t.Parallel()
	d := startDemo(t, "")
	d.expect(d.out.String(), `The built-in proxy serves it at http://`+d.gateway())
	// The first four have a transform, a limit, an access policy and the firewall. The backends fail some requests.
	for path, service := range map[string]string{"/": "web", "/api/search": "search", "/api/reviews": "reviews", "/login": "web", "/api/orders": "orders"} {
		d.until(path+" is served", func() bool { return strings.Contains(fetchOnce(t, d.gateway(), path), `"service":"`+service+`"`) })
	}
	if body := fetchOnce(t, d.gateway(), "/login?user=admin"); strings.Contains(body, `"service"`) {
		t.Errorf("the firewall does not block the request: %s", body)
	}
	d.until("the firewall reports the request", func() bool { return strings.Contains(d.cli(1, "waf events"), "/login") })
	d.until("the proxy reports the visitors' requests", func() bool { return strings.Contains(d.cli(1, "traffic top --once"), "\ncatalog ") })
	d.until("the sidecars report calls with mutual TLS, of which an intention denies one direction", func() bool {
		var graph struct{ Edges []demoEdge }
		return json.Unmarshal([]byte(d.cli(1, "mesh graph -o json")), &graph) == nil &&
			slices.ContainsFunc(graph.Edges, func(e demoEdge) bool { return e.from("orders") && counted(e.Allowed) }) &&
			slices.ContainsFunc(graph.Edges, func(e demoEdge) bool { return e.from("inventory") && counted(e.Denied) && !counted(e.Allowed) })
	})
	if err := d.end(syscall.SIGTERM); err != nil || strings.Contains(d.out.String(), "warning") {
		t.Errorf("the demo does not stop cleanly: %v\n%s", err, d.out.String())
	}
}

type demoEdge struct {
	Source          string
	Encrypted       bool
	Allowed, Denied json.Number
}

func (e demoEdge) from(source string) bool { return e.Source == source && e.Encrypted }

func counted(n json.Number) bool { return n != "" && n != "0" }

func fetchOnce(t *testing.T, address, path string) string {
	t.Helper()
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + address + path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
