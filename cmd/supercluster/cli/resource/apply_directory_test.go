package resource

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"supercluster/cmd/supercluster/cli"
)

func TestExpandDirectories(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"d/b.yml", "d/A.YAML", "d/c.json", "d/README.md", "d/.#b.yml", "d/b.yml~", "d/..data/e.yaml", "d/sub/f.yaml", "none/a.txt"} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("..data/e.yaml", "d/e.yaml"); err != nil {
		t.Fatal(err)
	}
	var warnings bytes.Buffer
	app := &cli.App{Err: &warnings}
	got, err := Files(app, []string{"-", "d/", "none/a.txt"})
	if want := []string{"-", "d/A.YAML", "d/b.yml", "d/c.json", "d/e.yaml", "none/a.txt"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
	if want := "warning: the subdirectory d/sub is not read; specify it with another -f\n"; warnings.String() != want {
		t.Errorf("warnings: %q", warnings.String())
	}
	if _, err := Files(app, []string{"d", "none"}); err == nil || !strings.Contains(err.Error(), "none contains no") {
		t.Errorf("a directory without documents: %v", err)
	}
}
