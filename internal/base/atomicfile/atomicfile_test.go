package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func expect(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s contains %q (%v), want %q", path, got, err, want)
	}
}

func TestWrite_ReplacesLinksAndLeftovers(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.WriteFile("other", []byte("old"), 0o644), os.Symlink("other", "file"), os.Symlink("other", "file.new"), Write("file", []byte("new")))
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "file", "new")
	expect(t, "other", "old")
	if info, err := os.Lstat("file"); err != nil || info.Mode() != 0o600 {
		t.Errorf("got %v (%v), want a regular file of mode 0600", info, err)
	}
	if names, _ := filepath.Glob("*"); len(names) != 2 {
		t.Errorf("the directory contains %q, want two files", names)
	}
}

func TestWrite_KeepsTheOldFileAfterAFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(Write("file", []byte("old")), os.MkdirAll("file.new/obstacle", 0o700)); err != nil {
		t.Fatal(err)
	}
	if err := IgnoreDirSync(Write("file", []byte("new"))); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want that the temporary file exists", err)
	}
	expect(t, "file", "old")
}

func TestCreate_WritesNothingUnlessPrepared(t *testing.T) {
	path := TempName(filepath.Join(t.TempDir(), strings.Repeat("n", 255)))
	if err := Create(path, []byte("secret"), 0o600, func(*os.File) error { return fs.ErrPermission }); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("got %v, want the error of prepare", err)
	}
	expect(t, path, "")
}

func TestRename_ReportsAFailedDirectorySync(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Symlink(".", "link"); err != nil {
		t.Fatal(err)
	}
	// The rename removes the name through which the directory is opened.
	if err := Rename("link", "link/moved"); !errors.Is(err, fs.ErrNotExist) || IgnoreDirSync(err) != nil {
		t.Errorf("got %v, want a failed sync of the directory", err)
	}
	if IgnoreDirSync(Rename("missing", "file")) == nil {
		t.Error("a failed rename was ignored")
	}
}
