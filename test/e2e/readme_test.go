package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

const (
	root      = "../.."
	nextSteps = "docs/getting-started/next-steps.md"
)

// patience is how long the commands of one kind may take. They take seconds, unless the client that they run is compiled first.
const patience = 5 * time.Minute

// defaultPorts are the ports that the quick start uses.
var defaultPorts = []int{
	8500, 8502, 8600, 8300, 8303, 8505, 9001, 9002, 10000, 10001, 9901, 8510, 8512, 8610, 8310, 8313, 8520, 8522, 8620, 8320, 8323,
}

// commands gives the commands of a page's blocks of a kind: `sh quickstart`, `sh regions`.
func commands(t *testing.T, page, kind string) string {
	t.Helper()
	text := testio.ReadFile(t, filepath.Join(root, page))
	var script strings.Builder
	in := false
	for _, line := range strings.Split(string(text), "\n") {
		switch {
		case line == "```sh "+kind:
			in = true
		case line == "```":
			in = false
		case in && strings.HasPrefix(line, "#"):
			t.Fatalf("%s has %q among its commands: nothing would run it", page, line)
		case in:
			script.WriteString(line + "\n")
		}
	}
	if script.Len() == 0 {
		t.Fatalf("%s has no `sh %s` block", page, kind)
	}
	return script.String()
}

// Every command of the quick start and of the page that continues it works as written, against `supercluster dev` on
// its default ports. As root it runs in a network namespace of its own, where those ports are always free.
func TestQuickStart(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	run(t, "dev", commands(t, "README.md", "quickstart")+commands(t, nextSteps, "quickstart"),
		"\n127.0.0.1\n", "hello from web\n", "proxy edge-1 is ready", "edge-2", "xds:///api: 127.0.0.1:8502 says SERVING", "limit")
}

func TestSurvival(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	script := commands(t, "README.md", "survival") + `echo "now $(supercluster secret get db --field password)"`
	run(t, "dev --regions 3", script, "failed over: region dc2 answered", "now second")
}

// The README's request is served by dc1, and by dc2 after dc1 is killed. A route that changes in dc2 then reaches the proxy.
func TestFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	// The trace of commands would repeat the expected texts.
	script := "set +x\n" + commands(t, "README.md", "failover") + `
supercluster status --timeout 1s || echo "dc1 is down"
supercluster config put after takeover --no-forward --server 127.0.0.1:8512`
	out := run(t, "dev --regions 3", script, "took over region dc1", "404 Not Found", "dc1 is down")
	before, after, _ := strings.Cut(out, "kill-region dc1\n")
	if !strings.Contains(before, "hello from dc1\n") || !strings.Contains(after, "hello from dc2\n") || strings.Contains(after, "hello from dc1") {
		t.Errorf("want a response from dc1 before it is killed, and one from dc2 afterwards:\n%s", out)
	}
}

// The commands that cut the network between regions work as written.
func TestRegions(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	run(t, "dev --regions 3 --delay 40ms", commands(t, nextSteps, "regions"), "dc2", "equal", "127.0.0.1", "20")
}

// run starts a development server with the given arguments, runs a script, and returns its output.
func run(t *testing.T, server, script string, wants ...string) string {
	t.Helper()
	tools := []string{"curl", "python3"}
	if strings.Contains(script, "dig @") {
		tools = append(tools, "dig")
	}
	abs := prepared(t, tools...)
	return typed(t, checkout(t, abs), os.Environ(), fmt.Sprintf(harness, server, script), wants...)
}

// prepared gives the path of this checkout, which has what `make build tools` makes, on a machine with some tools.
func prepared(t *testing.T, tools ...string) string {
	t.Helper()
	abs, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil {
			need.Missing(t, "%s is not installed: run tools/install.sh --all", tool)
		}
	}
	if _, err := os.Stat(filepath.Join(abs, ".tools", "bin", "envoy")); err != nil {
		need.Missing(t, "there is no Envoy: run `make tools`")
	}
	if _, err := os.Stat(filepath.Join(abs, "bin", "supercluster")); err != nil {
		need.Missing(t, "there is no bin/supercluster: run `make build`")
	}
	return abs
}

// typed runs a script in a folder, where the default ports are free, wants some texts in its output, and ends all that it started.
// It returns the output.
func typed(t *testing.T, dir string, env []string, script string, wants ...string) string {
	t.Helper()
	command := []string{"bash", "-c", script}
	if os.Geteuid() == 0 {
		command = []string{"unshare", "--net", "bash", "-c", "ip link set lo up\n" + script}
	} else if taken := takenPort(); taken != 0 {
		need.Missing(t, "port %d is in use, and without root there is no namespace to run in", taken)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Dir, cmd.Env = dir, append(env, "GOCOVERDIR="+os.Getenv("GOCOVERDIR"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	out, err := cmd.CombinedOutput()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	if os.Geteuid() != 0 { // the next test would be skipped
		defer wait.For(t, 30*time.Second, "the killed programs have released their ports", func() bool { return takenPort() == 0 })
	}
	if err != nil {
		t.Fatalf("the commands failed: %v\n%s", err, out)
	}
	for _, want := range wants {
		if !strings.Contains(string(out), want) {
			t.Errorf("the commands did not print %q:\n%s", want, out)
		}
	}
	return string(out)
}

// harness starts the server as `make run` does, runs the commands and ends everything.
const harness = `
set -eu -o pipefail
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
bin/supercluster %s > dev.log 2>&1 &
for i in $(seq 600); do grep -q '^ready in' dev.log && break; sleep 0.1; done
grep '^ready in' dev.log || { cat dev.log; exit 1; }
set -x
%s
`

// checkout is a folder that looks like a checkout after `make build tools`, so that the commands leave nothing here. Of the sources
// it has those that a command runs.
func checkout(t *testing.T, abs string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"bin/supercluster", ".tools", "go.mod", "go.sum", "chaos"} {
		if err := os.Symlink(filepath.Join(abs, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func takenPort() int {
	for _, port := range defaultPorts {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return port
		}
		l.Close()
	}
	return 0
}
