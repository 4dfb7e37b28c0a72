package agent

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"supercluster/internal/base/fileowner"
)

func accept(string) error { return nil }

func stat(t *testing.T, path string) fs.FileInfo {
	t.Helper()
	info, err := os.Lstat(path)
	must(t, err)
	return info
}

func TestReplace_IsAtomicAndKeepsTheMode(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), "out"), "old")
	must(t, os.Chmod(path, 0o440))
	before := stat(t, path)
	if changed, err := replace(path, []byte("old"), 0, accept); changed || err != nil || !os.SameFile(before, stat(t, path)) {
		t.Fatalf("equal content: got %v, %v", changed, err)
	}
	rejected := errors.New("rejected")
	_, err := replace(path, []byte("new"), 0, func(candidate string) error {
		if read(candidate) != "new" || read(path) != "old" || stat(t, candidate).Mode() != 0o440 || filepath.Dir(candidate) != filepath.Dir(path) {
			t.Errorf("the candidate %s has %q and the mode %v", candidate, read(candidate), stat(t, candidate).Mode())
		}
		return rejected
	})
	if left, _ := os.ReadDir(filepath.Dir(path)); !errors.Is(err, rejected) || read(path) != "old" || len(left) != 1 {
		t.Fatalf("after a failed check: %v, %q, %v", err, read(path), left)
	}
	changed, err := replace(path, []byte("new"), 0, accept)
	if after := stat(t, path); !changed || err != nil || read(path) != "new" || after.Mode() != 0o440 || os.SameFile(before, after) {
		t.Errorf("got %v, %v, %q, %v", changed, err, read(path), after.Mode())
	}
	if changed, err := replace(path, []byte("new"), 0o600, accept); changed || err != nil || stat(t, path).Mode() != 0o600 {
		t.Errorf("a new mode: got %v, %v, %v", changed, err, stat(t, path).Mode())
	}
}

func TestReplace_NewFile(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o027))
	for mode, want := range map[fs.FileMode]fs.FileMode{0: 0o640, 0o664: 0o664} {
		path := filepath.Join(t.TempDir(), "a", "b", strings.Repeat("n", 255))
		if changed, err := replace(path, nil, mode, accept); !changed || err != nil || stat(t, path).Mode() != want {
			t.Errorf("mode %v: got %v, %v, %v", mode, changed, err, stat(t, path).Mode())
		}
	}
}

func TestReplace_FollowsLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.MkdirAll("real/enabled", 0o755))
	must(t, os.Symlink("real/enabled", "enabled"))
	must(t, os.Symlink("../site", "enabled/site"))
	for _, text := range []string{"dangling", "existing"} {
		if _, err := replace("enabled/site", []byte(text), 0, accept); err != nil || read("real/site") != text || stat(t, "enabled/site").Mode().IsRegular() {
			t.Errorf("%s link: %v", text, err)
		}
	}
	must(t, os.Symlink("loop", "loop"))
	must(t, syscall.Mkfifo("pipe", 0o600))
	for _, path := range []string{"loop", "pipe", "real", "real/site/below", "missing/"} {
		if _, err := replace(path, []byte("x"), 0, accept); err == nil || !strings.Contains(err.Error(), "cannot write "+path) {
			t.Errorf("%s: got %v", path, err)
		}
	}
}

func TestReplace_OtherOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIP: only root can give a file to another user")
	}
	t.Chdir(t.TempDir())
	must(t, os.Chown(write(t, "theirs", "old"), 1234, 5678))
	write(t, "ours", "old")
	for target, want := range map[string]string{"theirs": "new", "ours": "old"} {
		must(t, os.Symlink(target, target+".link"))
		must(t, os.Lchown(target+".link", 1234, 5678))
		if _, err := replace(target+".link", []byte("new"), 0, accept); read(target) != want || (err == nil) != (want == "new") {
			t.Errorf("their link to %s: %q, %v", target, read(target), err)
		}
	}
	if user, group, _ := fileowner.Of(stat(t, "theirs")); user != 1234 || group != 5678 {
		t.Errorf("the owner is %d:%d", user, group)
	}
}
