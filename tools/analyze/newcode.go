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

// oldLines holds every line of Go in that release. Lines are matched by their text and the name of their function,
// so code that moves to another file stays old, but a copy of an old line in a new function does not.
var oldLines = sync.OnceValue(func() map[lineKey]bool {
	out, err := exec.Command("git", "grep", "-h", "--no-color", "--no-line-number", "--no-column", "", lintedSince, "--", ":/*.go").Output()
	if err != nil {
		log.Fatalf("cannot read commit %s (%v): run git fetch --unshallow", lintedSince, err)
	}
	lines := map[lineKey]bool{}
	for _, key := range keys(strings.Split(string(out), "\n")) {
		lines[key] = true
	}
	return lines
})

type lineKey struct{ function, text string }

// topLevel matches the first line of a declaration, and captures the name of a function.
var topLevel = regexp.MustCompile(`^(?:func (?:\(.*?\) )?(\w+)|package |var |const |type |//)`)

func keys(lines []string) []lineKey {
	all, function := make([]lineKey, len(lines)), ""
	for i, line := range lines {
		if match := topLevel.FindStringSubmatch(line); match != nil {
			function = strings.ToLower(match[1]) // a move to another package can export it
		}
		all[i] = lineKey{function, strings.Join(strings.Fields(line), " ")}
	}
	return all
}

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
	return !oldLines()[keys(lines)[at.Line-1]]
}
