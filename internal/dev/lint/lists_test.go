package lint

import (
	"os"
	"slices"
	"strings"
	"testing"
)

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
