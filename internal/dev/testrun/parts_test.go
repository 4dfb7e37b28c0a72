//go:build integration

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestFullScript_SelectsThePartsOfChangedPaths(t *testing.T) {
	script, err := filepath.Abs("../../../tools/full.sh")
	if err != nil {
		t.Fatal(err)
	}
	const repository = `set -e; git init -q; mkdir tools ui dns federation; cp "$0" tools; echo a > ui/a; git add .
git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm base
`
	for _, c := range []struct{ change, concerned, leftOut string }{
		{"true", "none", "tests ui soak"},
		{"echo b > ui/a", "ui", "soak long-federation"},
		{"touch federation/größe.go", "long-federation chaos-moves fuzz", "ui fuzz-rest"},
		{"git mv ui/a dns/a", "ui conformance", "chaos-power"},
		{"mkdir cmd; touch cmd/a.go", "kube-mesh kube-gateway comparisons conformance", "long-federation"},
		{"mkdir client; touch client/a.go", "kube-resources clients", "long-federation"},
		{"mkdir -p conformance/consul; touch conformance/consul/a.go", "programs", "ui"},
		{"touch ui/a.go", "tests race ui", "long-federation"},
		{"touch go.mod", "tests ui soak", "none"},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", repository+c.change+"; tools/full.sh changed", script)
		cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=" + os.Getenv("PATH"), "BASE=HEAD", "DRY_RUN=1"}
		out, err := cmd.CombinedOutput()
		lines := strings.Split(string(out), "\n")
		if err != nil || len(lines) < 2 {
			t.Fatalf("%s: %v\n%s", c.change, err, out)
		}
		for i, parts := range []string{c.concerned, c.leftOut} {
			for part := range strings.FieldsSeq(parts) {
				if !slices.Contains(strings.Fields(lines[i]), part) {
					t.Errorf("%s: %s is missing from %q", c.change, part, lines[i])
				}
			}
		}
	}
}

func TestFullScript_RunsEveryTestThatNeedsACluster(t *testing.T) {
	t.Chdir("../../..")
	cmd := exec.CommandContext(t.Context(), "tools/full.sh")
	cmd.Env = append(os.Environ(), "DRY_RUN=1")
	commands, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	selections := []string{"^TestStory$", "^TestInjectionDelay$"} // tools/kubernetes.sh selects these for their own parts
	for _, match := range regexp.MustCompile(`make test-kubernetes RUN=([^/\n]+)`).FindAllSubmatch(commands, -1) {
		selections = append(selections, string(match[1]))
	}
	selected := regexp.MustCompile(strings.Join(selections, "|"))
	files, err := filepath.Glob("test/kubernetes/*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no tests: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range regexp.MustCompile(`(?m)^func (Test\w+)\(t `).FindAllSubmatch(text, -1) {
			if !selected.Match(test[1]) {
				t.Errorf("no part in tools/full.sh runs %s", test[1])
			}
		}
	}
}
