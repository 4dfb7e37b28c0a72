package cli

import (
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

// Each command in a code block of these pages is run, word for word, by the script of the same name.
func TestDocs_MembersAndUpgradeAreRun(t *testing.T) {
	for name, dir := range map[string]string{"members": "full", "upgrade": "script"} {
		page := testio.ReadFile(t, "../../docs/operations/"+name+".md")
		script := testio.ReadFile(t, "testdata/"+dir+"/"+name+".txtar")
		blocks := regexp.MustCompile("(?s)```sh\n(.*?)\n *```").FindAllSubmatch(page, -1)
		if len(blocks) == 0 {
			t.Errorf("docs/operations/%s.md has no commands", name)
		}
		for _, block := range blocks {
			for line := range strings.Lines(string(block[1])) {
				args := regexp.QuoteMeta(strings.TrimPrefix(strings.TrimSpace(line), "supercluster "))
				if !regexp.MustCompile(`(?m)^(exec supercluster |eventually '[^']*' |)` + args + `$`).Match(script) {
					t.Errorf("docs/operations/%s.md: no test runs %q", name, line)
				}
			}
		}
	}
}
