package local

import (
	"syscall"
	"testing"

	"supercluster/test/testutil/must"
)

func TestDirectory_CloseUnlocksDespiteAForkedChild(t *testing.T) {
	path := t.TempDir()
	dir, err := OpenDirectory(path)
	must.NoError(t, err)
	inherited, err := syscall.Dup(int(dir.handle.Fd()))
	must.NoError(t, err)
	defer func() { must.NoError(t, syscall.Close(inherited)) }()
	dir.Close()
	dir, err = OpenDirectory(path)
	must.NoError(t, err)
	dir.Close()
}
