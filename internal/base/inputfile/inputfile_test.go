package inputfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func sparseFile(t *testing.T, size int64) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRead(t *testing.T) {
	largest, huge := sparseFile(t, MaxBytes), sparseFile(t, 3<<30)
	if data, err := Read(largest); err != nil || len(data) != MaxBytes {
		t.Errorf("the largest file: read %d bytes, error %v", len(data), err)
	}
	for path, want := range map[string]error{sparseFile(t, MaxBytes+1): ErrTooLarge, huge: ErrTooLarge, huge + ".none": fs.ErrNotExist} {
		data, err := Read(path)
		if failed, ok := errors.AsType[*fs.PathError](err); !ok || failed.Path != path || !errors.Is(err, want) || data != nil {
			t.Errorf("%s: read %d bytes, error %v, want %v", path, len(data), err, want)
		}
	}
	for _, pair := range [][2]string{{huge, largest}, {largest, huge}} {
		if _, err := KeyPair(pair[0], pair[1]); !errors.Is(err, ErrTooLarge) {
			t.Errorf("KeyPair(%q): %v", pair, err)
		}
	}
}
