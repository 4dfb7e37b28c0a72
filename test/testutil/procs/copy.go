package procs

import (
	"io/fs"
	"os"
	"slices"
)

// CopyData copies a data directory like os.CopyFS, but skips the socket that a server keeps there.
func CopyData(to, from string) error { return os.CopyFS(to, withoutSockets{os.DirFS(from)}) }

type withoutSockets struct{ fs.FS }

func (f withoutSockets) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(f.FS, name)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Type() == fs.ModeSocket }), err
}
