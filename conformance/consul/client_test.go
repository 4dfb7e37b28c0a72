// Package consul runs the tests of Consul's Go client, unmodified, against SuperCluster. README.md explains how.
package consul

import (
	"bytes"
	"context"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// fewestPasses is the length that passes.txt has reached. It may only be raised.
const fewestPasses = 173

// shortShare is the share of passes.txt, one in this many, that runs with -short.
const shortShare = 6

const client = "github.com/hashicorp/consul/api"

func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", name, args, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// list reads a file whose lines have the name of a test and an optional reason.
func list(t *testing.T, path string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if name, reason, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" && name != "#" {
			all[name] = strings.TrimSpace(reason)
		}
	}
	return all
}

// suite is a directory with the compiled tests and the stand-in.
type suite string

func build(t *testing.T) suite {
	t.Helper()
	s := suite(t.TempDir())
	output(t, "go", "test", "-c", "-vet=off", "-ldflags=-w", "-o", s.binary(), client)
	output(t, "go", "build", "-ldflags=-w", "-o", filepath.Join(string(s), "consul"), "./standin")
	return s
}

func (s suite) binary() string { return filepath.Join(string(s), "api.test") }

// run runs one test. The harness picks a block of ports at random, and can fail to find a free one.
func (s suite) run(t *testing.T, name string) (out []byte, pass bool) {
	t.Helper()
	for range 20 {
		if out, pass = s.runOnce(t, name); !bytes.Contains(out, []byte("cannot allocate port block")) {
			break
		}
	}
	return out, pass
}

// runOnce runs one test in a process of its own, so that a panic or a changed environment does not affect
// the others. A test that is skipped does not pass.
func (s suite) runOnce(t *testing.T, name string) (out []byte, pass bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.binary(), "-test.v", "-test.timeout=2m", "-test.run=^"+name+"$")
	cmd.Dir = t.TempDir()
	cmd.Env = []string{"PATH=" + string(s), "TMPDIR=" + cmd.Dir, "SUPERCLUSTER_BINARY=" + os.Getenv("SUPERCLUSTER_BINARY")}
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, time.Second
	out, err := cmd.CombinedOutput()
	if cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the servers of a test that panicked
	}
	return out, err == nil && bytes.Contains(out, []byte("--- PASS: "+name+" "))
}

func TestConsulClient(t *testing.T) {
	if !filepath.IsAbs(os.Getenv("SUPERCLUSTER_BINARY")) {
		t.Fatal("set SUPERCLUSTER_BINARY to the absolute path of the supercluster binary, or run `make test-consul`")
	}
	s := build(t)
	names, passes, others := strings.Fields(output(t, s.binary(), "-test.list", "^Test")), list(t, "passes.txt"), list(t, "others.txt")
	if len(passes) < fewestPasses || len(passes)+len(others) != len(names) {
		t.Errorf("the lists have %d and %d of the %d tests; passes.txt must have at least %d", len(passes), len(others), len(names), fewestPasses)
	}
	var ran, passed atomic.Int32
	t.Cleanup(func() { t.Logf("%d of %d tests passed", passed.Load(), ran.Load()) })
	for _, name := range names {
		_, expected := passes[name]
		if testing.Short() && (!expected || crc32.ChecksumIEEE([]byte(name))%shortShare != 0) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, pass := s.run(t, name)
			// Several tests measure time or race with a sleep, which a loaded machine can upset.
			for retry := 0; retry < 2 && expected && !pass; retry++ {
				t.Logf("repeating the test after:\n%s", out)
				out, pass = s.run(t, name)
			}
			if ran.Add(1); pass {
				passed.Add(1)
			}
			switch {
			case expected && !pass:
				t.Errorf("the test fails:\n%s", out)
			case expected:
			case pass:
				t.Error("the test passes: move it to passes.txt, and raise fewestPasses")
			case others[name] == "":
				t.Errorf("others.txt gives no reason for:\n%s", out)
			default:
				t.Logf("it does not pass, as expected: %s", others[name])
			}
		})
	}
}
