//go:build integration

package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

// enterRoot changes to the root of this repository, and returns its tests.
func enterRoot(t *testing.T) []test {
	t.Chdir("../../..")
	known, err := discover(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	return known
}

func output(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).Output()
	if err != nil {
		t.Fatalf("%s: %v", args, err)
	}
	return string(out)
}

func TestTable_NamesTargetsAndTestsThatExist(t *testing.T) {
	known := enterRoot(t)
	makefile := testio.ReadFile(t, "Makefile")
	seen := map[string]bool{"run": true, "parts": true, "list": true, "changed": true}
	for _, p := range slices.Concat(parts, suites) {
		if seen[p.name] || (p.make == "") == (len(p.steps)+len(p.builds) == 0) {
			t.Errorf("%s must have its own name, and either a make target or Go tests", p.name)
		}
		seen[p.name] = true
		for target := range strings.FieldsSeq(p.make) {
			if !strings.Contains(target, "=") && !strings.Contains(string(makefile), "\n"+target+":") {
				t.Errorf("%s: the Makefile has no target %s", p.name, target)
			}
		}
		for _, s := range p.steps {
			args := s.arguments()
			dirs := args[slices.Index(args, s.tiers)+1 : slices.Index(args, "--")]
			tests, err := inDirectories(known, dirs)
			if err != nil {
				t.Errorf("%s: %v", p.name, err)
				continue
			}
			for _, pattern := range []string{s.run, s.skip} {
				names := regexp.MustCompile(pattern)
				if !slices.ContainsFunc(tests, func(t test) bool { return names.MatchString(t.name) }) {
					t.Errorf("%s: no test in %s matches %q", p.name, dirs, pattern)
				}
			}
		}
	}
}

// A path that has moved would silently leave its part out of PART=changed.
func TestTable_NamesPathsThatExist(t *testing.T) {
	t.Chdir("../../..")
	files := strings.Split(output(t, "git", "ls-files", "--cached", "--others", "--exclude-standard"), "\n")
	paths := strings.Fields(everyPart)
	for _, p := range parts {
		paths = append(paths, strings.Fields(p.paths)...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if !slices.ContainsFunc(files, regexp.MustCompile("^"+path).MatchString) {
			t.Errorf("no file matches %s: correct it in parts.go or groups.go", path)
		}
	}
}

func TestTable_RunsEveryTestThatNeedsACluster(t *testing.T) {
	selections := []string{"^TestStory$", "^TestInjectionDelay$"} // tools/kubernetes.sh selects these for their own parts
	for _, p := range parts {
		if pattern, ok := strings.CutPrefix(p.make, "test-kubernetes RUN="); ok {
			topLevel, _, _ := strings.Cut(pattern, "/")
			selections = append(selections, topLevel)
		}
	}
	selected := regexp.MustCompile(strings.Join(selections, "|"))
	tests, err := inDirectories(enterRoot(t), []string{"test/kubernetes"})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range tests {
		if !selected.MatchString(test.name) {
			t.Errorf("no part runs %s", test.name)
		}
	}
}

func TestRunFull_SelectsThePartsOfChangedPaths(t *testing.T) {
	const repository = `set -e; git init -q; mkdir ui dns federation; echo a > ui/a; git add .
git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm base
`
	t.Setenv("BASE", "HEAD")
	for _, c := range []struct{ change, concerned, leftOut string }{
		{"true", "none", "tests ui soak"},
		{"echo b > ui/a", "ui", "soak long-federation fuzz-1"},
		{"touch federation/größe.go", "long-federation chaos-moves fuzz-1 fuzz-2", "ui"},
		{"git mv ui/a dns/a", "ui conformance", "chaos-power"},
		{"mkdir cmd; touch cmd/a.go", "kube-mesh kube-gateway comparisons conformance", "long-federation"},
		{"mkdir client; touch client/a.go", "kube-resources clients", "long-federation"},
		{"mkdir -p conformance/consul; touch conformance/consul/a.go", "programs", "ui"},
		{"touch ui/a.go", "tests race ui", "long-federation"},
		{"touch go.mod", "tests ui soak", "none"},
	} {
		t.Chdir(t.TempDir())
		output(t, "env", "-i", "PATH="+os.Getenv("PATH"), "sh", "-c", repository+c.change)
		var out strings.Builder
		if err := (runner{out: &out, dryRun: true}).runFull([]string{"changed"}, nil); err != nil {
			t.Fatalf("%s: %v", c.change, err)
		}
		lines := strings.Split(out.String(), "\n")
		for i, wanted := range []string{c.concerned, c.leftOut} {
			for name := range strings.FieldsSeq(wanted) {
				if !slices.Contains(strings.Fields(lines[i]), name) {
					t.Errorf("%s: %s is missing from %q", c.change, name, lines[i])
				}
			}
		}
	}
}

func TestRunner_PassesTheEnvironmentAndContinuesAfterAFailedStep(t *testing.T) {
	enterRepository(t)
	t.Setenv(seedScale, "2")
	t.Setenv("GIVEN", "given")
	const fakeGo = `#!/bin/sh
echo "$3 $SUPERCLUSTER_SEED_SCALE ${SUPERCLUSTER_BINARY##*/} $A" >> log
exit 1
`
	if err := os.WriteFile("go", []byte(fakeGo), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", expand("$PWD:$PATH"))
	p := part{
		builds: []binary{{variable: "SUPERCLUSTER_BINARY", file: "other", command: "echo built > log"}},
		steps: []step{
			{tiers: "unit", seeds: 7.5, env: []string{"A=${GIVEN:-default}"}},
			{tiers: "full", dirs: "a", env: []string{"A=${ABSENT:-default}"}},
		},
	}
	if err := (runner{out: t.Output()}).test(p, []string{"GOFLAGS=-tags=lean"}, nil); err == nil {
		t.Error("the failures were not reported")
	}
	const want = "built\n-tags=lean 15 other given\n-tags=lean,integration,full 2 other default\n"
	if got := output(t, "cat", "log"); got != want {
		t.Errorf("the commands logged\n%swant\n%s", got, want)
	}
}

func TestMakeHelp_ShowsAtMostTwelveTargets(t *testing.T) {
	help := output(t, "make", "-s", "-C", "../../..", "help")
	if n := strings.Count(help, "  make "); n > 12 || !strings.Contains(help, "make help-all ") {
		t.Errorf("make help shows %d targets, want help-all and at most eleven others:\n%s", n, help)
	}
}
