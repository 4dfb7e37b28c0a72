package local

import (
	"syscall"
	"testing"
)

func TestDirectory_CloseUnlocksDespiteAForkedChild(t *testing.T) {
	path := t.TempDir()
	dir, err := OpenDirectory(path)
	must(t, err)
	inherited, err := syscall.Dup(int(dir.handle.Fd()))
	must(t, err)
	defer func() { must(t, syscall.Close(inherited)) }()
	dir.Close()
	dir, err = OpenDirectory(path)
	must(t, err)
	dir.Close()
}
