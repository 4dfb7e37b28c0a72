//go:build integration

package main

import (
	"strings"
	"testing"
)

func TestRun_CountsAndCaches(t *testing.T) {
	enterRepository(t)
	for _, c := range []struct {
		tiers, summary string
		cached         int
	}{
		{"unit,e2e", "2 passed, 0 failed, 0 skipped", -1},
		{"unit,e2e", "2 passed, 0 failed, 0 skipped", 1},
		{"integration", "1 passed, 0 failed, 1 skipped", 0},
		{"full", "0 passed, 2 failed, 0 skipped", 0},
	} {
		var got strings.Builder
		err := run([]string{c.tiers, "--", "-vet=off"}, &got)
		if (err != nil) != (c.tiers == "full") || !strings.HasSuffix(got.String(), "\n"+c.summary+"\n") {
			t.Errorf("%s: %v\n%swant %s", c.tiers, err, &got, c.summary)
		}
		if n := strings.Count(got.String(), "(cached)"); c.cached >= 0 && n != c.cached {
			t.Errorf("%s: %d packages were cached, want %d", c.tiers, n, c.cached)
		}
	}
}
