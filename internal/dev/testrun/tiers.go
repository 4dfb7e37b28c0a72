package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// tier determines which command runs a test. CONTRIBUTING.md describes the tiers.
type tier int

const (
	unit tier = iota
	e2e
	integration
	full
)

var tierNames = []string{"unit", "e2e", "integration", "full"}

func (t tier) String() string { return tierNames[t] }

// tags returns the build tags of a tier. Each tier can use the test helpers of those before it.
func (t tier) tags() string { return strings.Join(tierNames[integration:max(t+1, integration)], ",") }

func parseTiers(list string) ([]tier, error) {
	if list == "all" {
		return []tier{unit, e2e, integration, full}, nil
	}
	var tiers []tier
	for name := range strings.SplitSeq(list, ",") {
		at := slices.Index(tierNames, name)
		if at < 0 {
			return nil, fmt.Errorf("%q is not a tier: use %s or all", name, strings.Join(tierNames, ", "))
		}
		tiers = append(tiers, tier(at))
	}
	return tiers, nil
}

// directoryTiers has the tier of the tests below a directory. The nearest directory applies, and a
// build tag can move a file to a later tier.
var directoryTiers = map[string]tier{
	".":                 unit,
	"test/e2e":          e2e,
	"test":              integration,
	"chaos":             integration,
	"bench":             integration,
	"kubernetes":        integration,
	"cmd":               integration,
	"migrate":           integration,
	"internal/dev":      integration,
	"test/testutil":     integration,
	"test/differential": full,
	"test/kubernetes":   full,
	"test/programs":     full,
	"test/proxies":      full,
	"conformance":       full,
}

// test is a top-level test, fuzz target or example. Its paths are relative to the repository.
type test struct {
	module, dir, name string
	tier              tier
}

// pkg returns the directory relative to the module, as an argument of the go command.
func (t test) pkg() string { return "./" + strings.TrimPrefix(t.dir+"/", t.module+"/") }

var (
	testFunction = regexp.MustCompile(`^func ((?:Test|Fuzz|Example)[\pL\d_]*)\(`)
	buildTag     = regexp.MustCompile(`!?[\w.]+`)
	// platformTag matches the other tags that a test file can have. No tier would run a file with an unknown one.
	platformTag = regexp.MustCompile(`^!?(linux|unix|race|go1\.\d+)$`)
)

// discover returns the tests of the repository, sorted by directory.
func discover(repository fs.FS) ([]test, error) {
	var tests []test
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || file == ".":
			return err
		case entry.IsDir() && ignored(file):
			return fs.SkipDir
		case !strings.HasSuffix(file, "_test.go"):
			return nil
		}
		found, err := testsIn(repository, file)
		tests = append(tests, found...)
		return err
	})
	slices.SortStableFunc(tests, func(a, b test) int { return strings.Compare(a.dir, b.dir) })
	return tests, err
}

func ignored(dir string) bool {
	name := path.Base(dir)
	return name[0] == '.' || name == "testdata" || name == "node_modules" || dir == "client/rust/target"
}

func testsIn(repository fs.FS, file string) ([]test, error) {
	source, err := fs.ReadFile(repository, file)
	if err != nil {
		return nil, err
	}
	t := test{dir: path.Dir(file)}
	t.tier = directoryTiers[nearest(t.dir, func(dir string) bool {
		_, ok := directoryTiers[dir]
		return ok
	})]
	t.module = nearest(t.dir, func(dir string) bool {
		_, err := fs.Stat(repository, path.Join(dir, "go.mod"))
		return err == nil
	})
	var tests []test
	var unknownTag string
	for line := range strings.Lines(string(source)) {
		if match := testFunction.FindStringSubmatch(line); match != nil && match[1] != "TestMain" {
			if unknownTag != "" {
				return nil, fmt.Errorf("%s: no tier runs the build tag %q: use integration or full", file, unknownTag)
			}
			t.name = match[1]
			tests = append(tests, t)
		}
		constraint, ok := strings.CutPrefix(line, "//go:build ")
		if !ok {
			continue
		}
		for _, tag := range buildTag.FindAllString(constraint, -1) {
			if tagged := tier(slices.Index(tierNames, tag)); tagged >= integration {
				t.tier = max(t.tier, tagged)
			} else if !platformTag.MatchString(tag) {
				unknownTag = tag
			}
		}
	}
	return tests, nil
}

// nearest returns dir or its closest parent that matches, or the root.
func nearest(dir string, matches func(string) bool) string {
	for dir != "." && !matches(dir) {
		dir = path.Dir(dir)
	}
	return dir
}

// inDirectories returns the tests that match the patterns, in the order of the patterns. A pattern
// without any test is an error, so that a moved directory cannot drop out of a script unnoticed.
func inDirectories(tests []test, patterns []string) ([]test, error) {
	if !slices.ContainsFunc(patterns, func(p string) bool { return !strings.HasPrefix(p, "!") }) {
		patterns = append([]string{"./..."}, patterns...)
	}
	var selected []test
	added, excluded := map[test]bool{}, map[test]bool{}
	for _, pattern := range patterns {
		dir, exclude := strings.CutPrefix(pattern, "!")
		dir, recursive := strings.CutSuffix(dir, "/...")
		dir = path.Clean(dir)
		matches := func(t test) bool {
			return t.dir == dir || recursive && (dir == "." || strings.HasPrefix(t.dir, dir+"/"))
		}
		if !slices.ContainsFunc(tests, matches) {
			return nil, fmt.Errorf("%s has no tests", pattern)
		}
		for _, t := range tests {
			switch {
			case !matches(t):
			case exclude:
				excluded[t] = true
			case !added[t]:
				added[t] = true
				selected = append(selected, t)
			}
		}
	}
	return slices.DeleteFunc(selected, func(t test) bool { return excluded[t] }), nil
}

// inShard returns shard I of N, which is written I/N. Neighbors often take a similar time, so the shards take turns.
func inShard(tests []test, shard string) ([]test, error) {
	var i, n int
	_, err := fmt.Sscanf(shard+"\n", "%d/%d\n", &i, &n)
	if err != nil || i < 1 || i > n {
		return nil, fmt.Errorf("%q is not a shard: use I/N with I from 1 to N, such as 1/2", shard)
	}
	var selected []test
	for at := i - 1; at < len(tests); at += n {
		selected = append(selected, tests[at])
	}
	return selected, nil
}
