package main

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// batch is one invocation of `go test`.
type batch struct {
	module   string
	tier     tier // the highest that it contains
	packages []string
	names    []string
	// partial is set if the packages also contain tests that were not selected. Otherwise the names are
	// not passed, because one new test would invalidate the cached results of all packages.
	partial bool
}

// batches groups tests by module. Packages with only unit tests run separately, since only they can
// use Go's test cache: it does not notice a change in a program that a test starts.
func batches(tests, known []test) []*batch {
	startsPrograms := map[string]bool{}
	for _, t := range tests {
		startsPrograms[t.dir] = startsPrograms[t.dir] || t.tier != unit
	}
	var all []*batch
	for _, t := range tests {
		lowest := unit
		if startsPrograms[t.dir] {
			lowest = e2e
		}
		at := slices.IndexFunc(all, func(b *batch) bool { return b.module == t.module && min(b.tier, e2e) == lowest })
		if at < 0 {
			at, all = len(all), append(all, &batch{module: t.module, tier: lowest})
		}
		b := all[at]
		b.tier, b.names = max(b.tier, t.tier), append(b.names, t.name)
		b.packages = slices.Compact(append(b.packages, t.pkg()))
	}
	for _, b := range all {
		b.partial = slices.ContainsFunc(known, func(t test) bool {
			return t.module == b.module && t.tier <= b.tier && slices.Contains(b.packages, t.pkg()) && !slices.Contains(b.names, t.name)
		})
	}
	return all
}

// tagsFlag adds the tags of a tier to those in GOFLAGS, which a flag on the command line would replace.
func tagsFlag(goFlags string, t tier) string {
	flag := "-tags="
	for field := range strings.FieldsSeq(goFlags) {
		if strings.HasPrefix(field, "-tags=") {
			flag = field + ","
		}
	}
	return strings.TrimSuffix(flag+t.tags(), ",")
}

func (b *batch) run(goFlags, env []string, report *printer) error {
	defaults := os.Getenv("GOFLAGS")
	for _, setting := range env {
		if value, ok := strings.CutPrefix(setting, "GOFLAGS="); ok {
			defaults = value
		}
	}
	args := []string{"test", "-json", tagsFlag(defaults, b.tier)}
	if b.tier != unit {
		args = append(args, "-count=1")
	}
	if b.partial {
		args = append(args, "-run=^("+strings.Join(b.names, "|")+")$")
	}
	cmd := exec.Command("go", slices.Concat(args, b.packages, goFlags)...)
	cmd.Dir, cmd.Stderr = b.module, os.Stderr
	cmd.Env = append(cmd.Environ(), env...)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	return errors.Join(report.follow(events), cmd.Wait())
}
