package procs

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// FindEnvoy gives the path of an Envoy binary: the one given, that of ENVOY_BIN, that of `make tools` below the root of
// the checkout, or the one on PATH; "" when there is none.
func FindEnvoy(given, root string) string {
	chosen := cmp.Or(given, os.Getenv("ENVOY_BIN"))
	candidates := []string{filepath.Join(root, ".tools", "bin", "envoy"), "envoy"}
	if chosen != "" {
		candidates = []string{chosen} // if it is missing, starting it must fail instead of testing another version
	}
	for _, name := range candidates {
		if found, err := exec.LookPath(name); err == nil {
			if abs, err := filepath.Abs(found); err == nil {
				return abs
			}
		}
	}
	return chosen
}

// StartEnvoy starts an Envoy in the group, with the given bootstrap document. It has one worker thread unless the
// flags set --concurrency. Hot restart is disabled, so that any number of Envoys can run on one machine.
func StartEnvoy[Text string | []byte](g *Group, name, binary string, bootstrap Text, flags ...string) (*Process, error) {
	path := filepath.Join(g.Dir, fmt.Sprintf("%s-%d.yaml", name, len(g.procs)))
	if err := os.WriteFile(path, []byte(bootstrap), 0o600); err != nil {
		return nil, err
	}
	args := append([]string{binary, "-c", path, "--disable-hot-restart", "--log-level", "warn"}, flags...)
	if !slices.Contains(flags, "--concurrency") {
		args = append(args, "--concurrency", "1")
	}
	return g.Start(name, args...)
}

// RunEnvoy runs an Envoy until the test ends, and logs its output if the test has failed.
func RunEnvoy[Text string | []byte](t testing.TB, binary string, bootstrap Text, flags ...string) *Process {
	t.Helper()
	p, err := StartEnvoy(&Group{Dir: t.TempDir()}, "envoy", binary, bootstrap, flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Stop(); t.Failed() {
			t.Logf("Envoy's output:\n%s", p.Output())
		}
	})
	return p
}

// ValidateEnvoy fails the test unless Envoy accepts the bootstrap document.
func ValidateEnvoy(t testing.TB, binary string, bootstrap []byte) {
	t.Helper()
	p := RunEnvoy(t, binary, bootstrap, "--mode", "validate")
	wait.For(t, time.Minute, "Envoy's validation", p.Exited)
	if !p.Cmd.ProcessState.Success() {
		t.Errorf("Envoy rejects the bootstrap (%v):\n%s", p.Cmd.ProcessState, bootstrap)
	}
}
