package cli

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/procs"
	"supercluster/internal/testutil/testcli"
	"supercluster/internal/testutil/wait"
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

func TestDemo_RestartKeepsChanges(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dir := t.TempDir()
	d := startDemo(t, "", "--data-dir", dir)
	d.expect(d.out.String(), `envoy is not on the PATH`)
	d.expect(d.cli(1, "service get payments -o json"), `cannot reach the card processor`)
	d.expect(d.cli(1, "config history shop/checkout"), `(?s)Offer free shipping.*Accept invoices.*Open the shop`)
	d.expect(d.cli(1, "flag eval new-checkout --context email=ann@example.com"), `true +on +TARGETING_MATCH +staff`)
	d.cli(1, "config put shop/web/banner mine")
	d.cli(1, "secret put shop/payments/processor api_key=mine")
	d.expect(d.cli(1, "service maintenance cart cart-1 --enable --reason repair"), `maintenance`)
	if err := d.end(syscall.SIGINT); err != nil {
		t.Fatalf("%v\n%s", err, d.out.String())
	}

	// An Envoy that fails at once does not fail the demo.
	failing, err := exec.LookPath("false")
	if err != nil {
		t.Fatal(err)
	}
	d = startDemo(t, failing, "--data-dir", dir)
	d.expect(d.out.String(), `There is no traffic: envoy exited \(exit status 1\)`)
	d.expect(d.cli(1, "config get shop/web/banner"), `^mine`)
	d.expect(d.cli(1, "secret get shop/payments/processor --field api_key"), `^mine`)
	d.expect(d.cli(1, "service get cart -o json"), `repair`)
	d.expect(d.cli(1, "get gateway shop -o json"), fmt.Sprintf(`"port": %d\b`, 8508+d.offset))
	backend := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(d.cli(1, "lookup reviews"))
	d.expect(fetchOnce(t, backend, "/"), `"instance":"reviews-1"`)

	var out lockedBuffer
	if code := testcli.Run(t.Context(), []string{"dev", "--demo-traffic=false"}, nil, &out, &out); code == 0 {
		t.Error("--demo-traffic is accepted without --demo")
	}
}

func TestDemo_RegionsFailOverThroughEnvoy(t *testing.T) {
	envoy, err := filepath.Abs(envoyBinary())
	if testing.Short() || err != nil || envoyBinary() == "" && os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") == "" {
		t.Skip("SKIP: it takes several seconds and requires Envoy: run `make tools`, and omit -short")
	}
	t.Parallel()
	d := startDemo(t, envoy, "--regions", "3")
	d.expect(d.cli(3, "config get shop/checkout"), `free_shipping_from`)
	d.expect(fetchOnce(t, d.gateway(), "/api/payments"), `"region":"dc[23]"`)
	d.until("Envoy reports the visitors' requests", func() bool { return strings.Contains(d.cli(1, "traffic top --once"), "\ncatalog ") })
	spilled := regexp.MustCompile(`"region":"dc[23]"`)
	d.until("web spills to another region", func() bool { return spilled.MatchString(fetchOnce(t, d.gateway(), "/")) })
	_ = d.end(syscall.SIGKILL)
	d.until("Envoy has ended with the killed demo", d.gatewayClosed)

	d = startDemo(t, envoy)
	if err := d.end(syscall.SIGTERM); err != nil || !d.gatewayClosed() || strings.Contains(d.out.String(), "warning") {
		t.Errorf("the demo does not stop cleanly with its Envoy: %v\n%s", err, d.out.String())
	}
}

func TestDemo_BuiltinProxyWithoutEnvoy(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it waits for a report of the proxy: omit -short")
	}
	t.Parallel()
	d := startDemo(t, "")
	d.expect(d.out.String(), `The built-in proxy serves it at http://`+d.gateway()+`.*\nThere are no sidecars`)
	// The first four have a transform, a limit, an access policy and the firewall. The backends fail some requests.
	for path, service := range map[string]string{"/": "web", "/api/search": "search", "/api/reviews": "reviews", "/login": "web", "/api/orders": "orders"} {
		d.until(path+" is served", func() bool { return strings.Contains(fetchOnce(t, d.gateway(), path), `"service":"`+service+`"`) })
	}
	if body := fetchOnce(t, d.gateway(), "/login?user=admin"); strings.Contains(body, `"service"`) {
		t.Errorf("the firewall does not block the request: %s", body)
	}
	d.until("the firewall reports the request", func() bool { return strings.Contains(d.cli(1, "waf events"), "/login") })
	d.until("the proxy reports the visitors' requests", func() bool { return strings.Contains(d.cli(1, "traffic top --once"), "\ncatalog ") })
	if err := d.end(syscall.SIGTERM); err != nil || strings.Contains(d.out.String(), "warning") {
		t.Errorf("the demo does not stop cleanly: %v\n%s", err, d.out.String())
	}
}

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
