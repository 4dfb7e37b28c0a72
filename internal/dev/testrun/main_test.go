package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func testFile(constraint, name, body string) *fstest.MapFile {
	if constraint != "" {
		constraint = "//go:build " + constraint + "\n\n"
	}
	return &fstest.MapFile{Data: []byte(constraint + "package p\nimport \"testing\"\nfunc " + name + "(t *testing.T) {" + body + "}\n")}
}

// enterRepository changes to a new repository with tests in every tier.
func enterRepository(t *testing.T) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":                  {Data: []byte("module m\n")},
		"a/a_test.go":             testFile("", "TestUnit", ""),
		"a/b_test.go":             testFile("integration && !race", "TestTagged", `t.Skip("SKIP: absent")`),
		"a/c_test.go":             testFile("full", "TestFull", "t.Fail()"),
		"a/testdata/a_test.go":    testFile("", "TestIgnored", ""),
		"a/support_test.go":       testFile("overlay", "notATest", ""),
		"bench/go.mod":            {Data: []byte("module m/bench\n")},
		"bench/b/b_test.go":       testFile("", "TestOtherModule", ""),
		"test/e2e/a_test.go":      testFile("", "TestReadme", ""),
		"test/programs/a_test.go": testFile("integration", "TestBroken", "undefined()"),
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRun_SelectsByTagAndDirectory(t *testing.T) {
	enterRepository(t)
	for args, want := range map[string]string{
		"unit,e2e":                    "unit a TestUnit\ne2e test/e2e TestReadme\n",
		"integration":                 "integration a TestTagged\nintegration bench/b TestOtherModule\n",
		"integration bench/... ./...": "integration bench/b TestOtherModule\nintegration a TestTagged\n",
		"full !./a":                   "full test/programs TestBroken\n",
		"-shard 2/3 all":              "integration a TestTagged\ne2e test/e2e TestReadme\n",
		"-run Full all":               "full a TestFull\n",
	} {
		var got strings.Builder
		if err := run(strings.Fields("-list "+args), &got); err != nil || got.String() != want {
			t.Errorf("%s: %v\n%swant\n%s", args, err, &got, want)
		}
	}
}

func TestRun_RejectsEmptySelections(t *testing.T) {
	enterRepository(t)
	for args, want := range map[string]string{
		"":               "is not a tier",
		"slow":           "is not a tier",
		"-shard 3/2 all": "is not a shard",
		"unit a moved":   "moved has no tests",
		"unit bench/...": "no test matches",
	} {
		if err := run(strings.Fields(args), t.Output()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", args, err, want)
		}
	}
}

func TestDiscover_RejectsTagsOutsideTheTiers(t *testing.T) {
	for _, tag := range []string{"integraton", "ignore", "!full", "e2e"} {
		if _, err := discover(fstest.MapFS{"a/a_test.go": testFile(tag, "TestLost", "")}); err == nil {
			t.Errorf("the tag %s was accepted", tag)
		}
	}
}

func TestTagsFlag(t *testing.T) {
	for _, c := range []struct {
		goFlags string
		tier    tier
		want    string
	}{
		{"-trimpath", unit, "-tags="},
		{"", integration, "-tags=integration"},
		{"-tags=a -trimpath", e2e, "-tags=a"},
		{"-tags=a -tags=b,c", full, "-tags=b,c,integration,full"},
	} {
		if got := tagsFlag(c.goFlags, c.tier); got != c.want {
			t.Errorf("tagsFlag(%q, %v) = %q, want %q", c.goFlags, c.tier, got, c.want)
		}
	}
}
