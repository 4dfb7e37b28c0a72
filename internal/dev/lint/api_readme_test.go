package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testio"
)

func TestDocs_APIReadmeListsEveryDirectory(t *testing.T) {
	page := testio.ReadFile(t, filepath.Join(root, "api", "README.md"))
	entries, err := os.ReadDir(filepath.Join(root, "api"))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.IsDir() && e.Name() != "internal" && !strings.Contains(string(page), "]("+e.Name()+")") {
			t.Errorf("api/README.md has no link to the directory %s", e.Name())
		}
	}
}
