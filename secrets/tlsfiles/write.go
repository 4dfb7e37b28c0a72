package tlsfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/fileowner"
)

// Write writes a certificate and its key, which only its owner can read, and makes the folder when there is none. Files
// that exist are replaced only when that is asked for; a server that uses them finds the old ones or the new ones whole,
// and may read them as before.
func (p Pair) Write(certPath, keyPath string, replace bool) (err error) {
	files := []struct {
		path, part string
		data       []byte
		mode       fs.FileMode
	}{{path: keyPath, data: p.Key, mode: 0o600}, {path: certPath, data: p.Cert, mode: 0o644}}
	if err := os.MkdirAll(filepath.Dir(certPath), 0o700); err != nil {
		return writeFault(filepath.Dir(certPath), err)
	}
	for _, f := range files {
		if _, err := os.Lstat(f.path); err == nil && !replace {
			return existsFault(f.path)
		}
	}
	defer func() {
		for _, f := range files {
			if f.part != "" {
				_ = os.Remove(f.part) // gone already when all went well
			}
		}
	}()
	for i := range files {
		f := &files[i]
		f.part = atomicfile.TempName(f.path)
		if err := atomicfile.Create(f.part, f.data, 0o600, func(file *os.File) error { return file.Chmod(f.mode) }); err != nil {
			return writeFault(f.path, err)
		}
		if replace {
			inherit(f.part, f.path, f.mode)
		}
	}
	for i, f := range files {
		if replace {
			err = os.Rename(f.part, f.path)
		} else {
			err = os.Link(f.part, f.path) // unlike a rename it never replaces a file that came meanwhile
		}
		if err != nil && i > 0 && !replace {
			_ = os.Remove(files[0].path) // a key without its certificate
		}
		if errors.Is(err, fs.ErrExist) {
			return existsFault(f.path)
		}
		if err != nil {
			return writeFault(f.path, err)
		}
	}
	for _, f := range files { // only now, to keep the time short in which the key and the certificate differ
		_ = atomicfile.Sync(filepath.Dir(f.path)) // not all file systems support this
	}
	return nil
}

// inherit gives a new file the owner and the group of the one that it replaces, and the group's leave to read it: root renews
// what a server reads as another user. Nobody but root can give files away; those of others stay what they are.
func inherit(part, path string, mode fs.FileMode) {
	old, err := os.Stat(path)
	if err != nil {
		return
	}
	if user, group, known := fileowner.Of(old); known && os.Chown(part, user, group) == nil {
		_ = os.Chmod(part, mode|old.Mode().Perm()&0o040)
	}
}

func existsFault(path string) error {
	return fault.New(fault.Exists, "%s already exists and will not be overwritten", path)
}

func writeFault(path string, err error) error {
	return fault.Wrap(fault.Invalid, err, "cannot write %s", path)
}
