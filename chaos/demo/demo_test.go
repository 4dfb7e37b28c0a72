package demo

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"supercluster/chaos/tally"
	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/procs"
)

// Without dig the demo says so; where nothing may be skipped it fails.
func TestWithoutDig(t *testing.T) {
	var out bytes.Buffer
	d := &demo{Tally: tally.Tally{Out: &out}}
	t.Setenv(requireEnv, "")
	if err := d.withoutDig(); err != nil || !strings.Contains(out.String(), "SKIP dig") {
		t.Errorf("got %v and %q, want a line that says SKIP", err, out.String())
	}
	t.Setenv(requireEnv, "1")
	if err := d.withoutDig(); err == nil {
		t.Errorf("%s=1 and no dig, but the demo passes", requireEnv)
	}
}

// The demo passes its own checks. Its backends are the program of all scenes, so that is built first.
func TestDemo(t *testing.T) {
	binary, envoy := need.Server(t), need.Program(t, "make tools", procs.FindEnvoy("", "../.."), "envoy")
	program := filepath.Join(t.TempDir(), "chaos")
	if out, err := exec.Command("go", "build", "-o", program, "..").CombinedOutput(); err != nil {
		t.Fatalf("build the demo: %v: %s", err, out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "demo", "-binary", binary, "-envoy", envoy)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		t.Fatalf("the demo failed: %v\n%s", err, out.String())
	}
	for _, want := range []string{"db in dc1 sees the verified caller spiffe://", "the call is rejected with 403", "db in dc2 sees the verified caller spiffe://"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the demo did not print %q:\n%s", want, out.String())
		}
	}
}
