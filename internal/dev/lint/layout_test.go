package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func TestDocs_TopicPagesAreShort(t *testing.T) {
	for _, page := range manualPages(t) {
		info, err := os.Stat(page)
		if err != nil {
			t.Fatal(err)
		}
		// The command reference is one generated page, so that it can be searched.
		if info.Size() > 32000 && !strings.HasSuffix(page, "reference/cli.md") {
			t.Errorf("%s has %d bytes: split it by topic", page, info.Size())
		}
	}
}

// Error hints, help texts and comments name pages by their path.
func TestDocs_PathsInCodeExist(t *testing.T) {
	tr, _ := loadAll(t)
	docPath := regexp.MustCompile(`\bdocs/[a-zA-Z0-9/_-]+\.(md|yaml|json)(#[a-z0-9-]+)?`)
	found := 0
	for _, f := range tr.files {
		if f.test {
			continue
		}
		text := testio.ReadFile(t, filepath.Join(root, f.path))
		for _, path := range docPath.FindAllString(string(text), -1) {
			if found++; !leads("", root, path) {
				t.Errorf("%s names %s, which does not exist", f.path, path)
			}
		}
	}
	if found < 20 {
		t.Errorf("only %d paths were found", found)
	}
}
