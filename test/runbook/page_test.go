package runbook

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

const root = "../.."

// block is a block of commands in a page.
type block struct {
	heading, text string
	ran           bool
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	return string(testio.ReadFile(t, filepath.Join(root, path)))
}

// blocksOf returns the fenced blocks of a page, except those whose language is not for commands.
func blocksOf(page string) (all []*block) {
	var open *block
	heading, indent := "", ""
	for line := range strings.Lines(page) {
		before, language, fence := strings.Cut(line, "```")
		switch {
		case fence && open == nil:
			open, indent = &block{heading: heading}, before
			if !slices.Contains([]string{"text", "yaml", "json", "mermaid"}, strings.TrimSpace(language)) {
				all = append(all, open)
			}
		case fence:
			open = nil
		case open != nil:
			open.text += strings.TrimPrefix(line, indent)
		case strings.HasPrefix(line, "#"):
			heading = strings.Trim(line, "# \n")
		}
	}
	return all
}

func TestBlocksOf(t *testing.T) {
	got := blocksOf("## A\n1. Step\n\n   ```sh\n   # why\n   one\n   ```\n```yaml\n# no\n```\n```\ntwo\n```\n### B\n```bash\nthree\n```\n")
	want := []block{{heading: "A", text: "# why\none\n"}, {heading: "A", text: "two\n"}, {heading: "B", text: "three\n"}}
	if !slices.EqualFunc(got, want, func(a *block, b block) bool { return *a == b }) {
		t.Errorf("got %d blocks that are not %+v", len(got), want)
	}
}
