// Package etcd runs etcd's tests/common, unmodified, against SuperCluster. README.md explains how.
package etcd

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/conformance/etcd/runner"
)

// fewestPasses is the length that passes.txt has reached. It may only be raised.
const fewestPasses = 76

// bindings are the files that connect the tests to etcd's own runners.
var bindings = []string{"e2e_test.go", "integration_test.go", "unit_test.go"}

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

// build compiles the tests from the module cache, and returns the binary and the directory that it runs in.
func build(t *testing.T) (binary, dir string) {
	t.Helper()
	dir = filepath.Join(output(t, "go", "list", "-m", "-f", "{{.Dir}}", "go.etcd.io/etcd/tests/v3"), "common")
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no tests in %s: %v", dir, err)
	}
	replace := map[string]string{}
	for _, file := range files {
		if name := filepath.Base(file); !slices.Contains(bindings, name) {
			replace[filepath.Join("common", name)] = file
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	overlay, binary := filepath.Join(t.TempDir(), "overlay.json"), filepath.Join(t.TempDir(), "common.test")
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		t.Fatal(err)
	}
	output(t, "go", "test", "-c", "-vet=off", "-ldflags=-w", "-tags=overlay", "-overlay", overlay, "-o", binary, "./common")
	return binary, dir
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

var result = regexp.MustCompile(`(?m)^\s*--- (PASS|FAIL|SKIP): (\S+)`)

// outcome returns PASS, FAIL or SKIP for the output of one test. A test whose subtests are all skipped is skipped.
func outcome(out string) string {
	all := result.FindAllStringSubmatch(out, -1)
	if len(all) == 0 || slices.ContainsFunc(all, func(m []string) bool { return m[1] == "FAIL" }) {
		return "FAIL"
	}
	for _, m := range all {
		if m[1] == "PASS" && !slices.ContainsFunc(all, func(sub []string) bool { return strings.HasPrefix(sub[2], m[2]+"/") }) {
			return "PASS"
		}
	}
	return "SKIP"
}

func TestOutcome(t *testing.T) {
	for out, want := range map[string]string{
		"panic: timeout":                         "FAIL",
		"--- SKIP: TestA":                        "SKIP",
		"--- PASS: TestA":                        "PASS",
		"--- PASS: TestA\n  --- SKIP: TestA/One": "SKIP",
		"--- FAIL: TestA\n  --- PASS: TestA/One": "FAIL",
		"--- PASS: TestA\n  --- SKIP: TestA/One\n  --- PASS: TestA/Three": "PASS",
	} {
		if got := outcome(out); got != want {
			t.Errorf("%q: got %s, want %s", out, got, want)
		}
	}
}

var timedOut = regexp.MustCompile(`.*(test timed out after|context deadline exceeded|not ready in time).*`)

// run runs one test in a process of its own, so that a panic does not affect the others.
func run(t *testing.T, binary, dir, name string) ([]byte, error) {
	cmd := exec.CommandContext(t.Context(), binary, "-test.v", "-test.failfast", "-test.timeout=10m", "-test.run=^"+name+"$")
	cmd.Dir = dir
	return cmd.CombinedOutput()
}

func TestEtcdCommon(t *testing.T) {
	if !filepath.IsAbs(os.Getenv(runner.BinaryVariable)) {
		t.Fatalf("set %s to the absolute path of the supercluster binary, or run `make test-etcd`", runner.BinaryVariable)
	}
	binary, dir := build(t)
	names, passes, others := strings.Fields(output(t, binary, "-test.list", "^Test")), list(t, "passes.txt"), list(t, "others.txt")
	if len(passes) < fewestPasses || len(passes)+len(others) != len(names) {
		t.Errorf("the lists have %d and %d of the %d tests; passes.txt must have at least %d", len(passes), len(others), len(names), fewestPasses)
	}
	var ran, passed atomic.Int32
	t.Cleanup(func() { t.Logf("%d of %d tests passed", passed.Load(), ran.Load()) })
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, expected := passes[name]
			out, err := run(t, binary, dir, name)
			// Most tests allow 10 s, including the start of the region, which a loaded machine can exceed.
			for retry := 0; retry < 2 && expected && err != nil && timedOut.Match(out); retry++ {
				t.Logf("repeating the test after a timeout: %s", timedOut.Find(out))
				out, err = run(t, binary, dir, name)
			}
			pass := err == nil && outcome(string(out)) == "PASS"
			if ran.Add(1); pass {
				passed.Add(1)
			}
			switch {
			case expected && !pass:
				t.Errorf("%s (%v):\n%s", outcome(string(out)), err, out)
			case expected:
			case pass:
				t.Error("the test passes: move it to passes.txt, and raise fewestPasses")
			case others[name] == "":
				t.Errorf("others.txt gives no reason for:\n%s", out)
			default:
				t.Logf("%s, as expected: %s", outcome(string(out)), others[name])
			}
		})
	}
}
