package lint

import (
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

// readList returns the lines of a file, without blank lines and comments.
func readList(t *testing.T, path string) []string {
	t.Helper()
	text := testio.ReadFile(t, path)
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
