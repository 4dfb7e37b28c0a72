package main

import (
	"go/ast"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"

	"golang.org/x/tools/go/analysis"
)

// lintedSince is release 0.2.0, whose code is older than newCodeLinters. Do not move it with a release.
const lintedSince = "810831a"

// oldLines holds every line of Go in that release. Lines are matched by their text, so code that moves stays old.
var oldLines = sync.OnceValue(func() map[string]bool {
	out, err := exec.Command("git", "grep", "-h", "--no-color", "--no-line-number", "--no-column", "", lintedSince, "--", ":/*.go").Output()
	if err != nil {
		log.Fatalf("cannot read commit %s (%v): run git fetch --unshallow", lintedSince, err)
	}
	lines := map[string]bool{}
	for line := range strings.Lines(string(out)) {
		lines[normalize(line)] = true
	}
	return lines
})

func normalize(line string) string { return strings.Join(strings.Fields(line), " ") }

var nolint = regexp.MustCompile(`//nolint:([a-z,]+)`)

// inNewCode reports whether a finding is on a new line that is not generated and has no //nolint:NAME comment for the linter.
func inNewCode(pass *analysis.Pass, d analysis.Diagnostic) bool {
	at := pass.Fset.PositionFor(d.Pos, false)
	if slices.ContainsFunc(pass.Files, func(f *ast.File) bool { return fileName(pass, f) == at.Filename && ast.IsGenerated(f) }) {
		return false
	}
	text, err := os.ReadFile(at.Filename)
	lines := strings.Split(string(text), "\n")
	if err != nil || at.Line > len(lines) {
		return true
	}
	line := lines[at.Line-1]
	if m := nolint.FindStringSubmatch(line); m != nil && slices.Contains(strings.Split(m[1], ","), pass.Analyzer.Name) {
		return false
	}
	return !oldLines()[normalize(line)]
}
