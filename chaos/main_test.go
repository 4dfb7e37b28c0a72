package main

import (
	"strings"
	"testing"
)

func TestRun_ListsTheScenes(t *testing.T) {
	for _, args := range [][]string{nil, {"dmo"}} {
		var out strings.Builder
		err := run(t.Context(), args, &out)
		if (err != nil) != (len(args) > 0) || !strings.Contains(out.String(), "\n  demo        a step-by-step ") || strings.Contains(out.String(), "backend") {
			t.Errorf("%q: %v\n%s", args, err, out.String())
		}
	}
}
