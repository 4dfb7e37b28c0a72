package lint

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A package that other modules can import must keep its path and exported names once it is
// released, so the list of such packages is closed. Programs do not count, and neither do test
// suites that have only a package comment.
func TestPackages_NewOnesAreInternal(t *testing.T) {
	tr, _ := loadAll(t)
	var importable []string
	for _, f := range tr.files {
		internal := slices.Contains(strings.Split(f.pkg, "/"), "internal")
		if !f.test && !internal && f.ast.Name.Name != "main" && len(f.ast.Decls) > 0 {
			importable = append(importable, f.pkg)
		}
	}
	listed := readList(t, "importable.txt")
	for _, pkg := range difference(importable, listed) {
		t.Errorf("other modules can import %s: move it to AREA/internal/NAME or internal/NAME", pkg)
	}
	for _, pkg := range difference(listed, importable) {
		t.Errorf("%s is in importable.txt but cannot be imported: a released package keeps its path", pkg)
	}
}

// readList returns the lines of a file, without blank lines and comments.
func readList(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			list = append(list, line)
		}
	}
	return list
}

// difference returns the distinct elements of a that are not in b, sorted.
func difference(a, b []string) []string {
	distinct := slices.Compact(slices.Sorted(slices.Values(a)))
	return slices.DeleteFunc(distinct, func(s string) bool { return slices.Contains(b, s) })
}
