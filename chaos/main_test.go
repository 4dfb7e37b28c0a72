package main

import (
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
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

func TestScenes_AreInAPartOfTestFull(t *testing.T) {
	read := func(path string) string {
		return string(testio.ReadFile(t, path))
	}
	parts, recipes := read("../internal/dev/testrun/parts.go"), ""
	for _, rule := range regexp.MustCompile(`(?m)^([a-z-]+):.*\n((?:\t.*\n)+)`).FindAllStringSubmatch(read("../Makefile"), -1) {
		if regexp.MustCompile(`make: +"` + rule[1] + `[ "]`).MatchString(parts) {
			recipes += strings.ReplaceAll(rule[2], "\n", " ")
		}
	}
	recipes = strings.ReplaceAll(recipes, "$(CHAOS)", "./chaos")
	for _, s := range scenes {
		if s.about != "" && !strings.Contains(recipes, "./chaos "+s.name+" ") {
			t.Errorf("no part of test-full runs the scenario %s", s.name)
		}
	}
}
