package ca

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/fileowner"
	"supercluster/internal/base/textfile"
)

// The names of the files of an identity.
const (
	RegionFile  = "region.yaml"
	FeedKeyFile = "feed.key"
	CAKeyFile   = "ca.key"
	CACertFile  = "ca.crt"
)

// maxFile bounds what is read from a file.
const maxFile = 64 << 10

// Paths says where the four files of an identity are.
type Paths struct{ Region, FeedKey, CAKey, CACert string }

// In gives the paths of an identity that Init wrote to a folder.
func In(dir string) Paths {
	return Paths{
		Region: filepath.Join(dir, RegionFile), FeedKey: filepath.Join(dir, FeedKeyFile),
		CAKey: filepath.Join(dir, CAKeyFile), CACert: filepath.Join(dir, CACertFile),
	}
}

// readFile reads one file of an identity; a secret one must be its owner's alone.
func readFile(what, path string, secret bool) ([]byte, error) {
	// Asked before it is opened: opening a pipe would wait for a writer.
	if info, err := os.Stat(path); err != nil {
		return nil, readFault(what, path, err)
	} else if !info.Mode().IsRegular() {
		return nil, fault.New(fault.Invalid, "%s %s is not a regular file", what, path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, readFault(what, path, err)
	}
	defer file.Close()
	if secret {
		info, err := file.Stat()
		if err != nil {
			return nil, readFault(what, path, err)
		}
		if err := ownersAlone(what, path, info); err != nil {
			return nil, err
		}
	}
	data, err := io.ReadAll(io.LimitReader(file, maxFile+1))
	if err != nil {
		return nil, readFault(what, path, err)
	}
	if len(data) > maxFile {
		return nil, fault.New(fault.Invalid, "%s %s exceeds %d bytes", what, path, maxFile)
	}
	return textfile.Decode(data), nil
}

// ownersAlone refuses a key that another user of the machine could have read.
func ownersAlone(what, path string, info fs.FileInfo) error {
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return fault.New(fault.Invalid, "%s %s has mode %04o: other users can access it", what, path, mode).WithHint("chmod 600 %s", path)
	}
	if user, _, ok := fileowner.Of(info); ok && user != 0 && user != os.Geteuid() {
		return fault.New(fault.Invalid, "%s %s is owned by user %d, but this process runs as user %d", what, path, user, os.Geteuid()).
			WithHint("chown %d %s", os.Geteuid(), path)
	}
	return nil
}

func readFault(what, path string, err error) error {
	e := fault.Wrap(fault.Invalid, err, "cannot read %s %s", what, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return e.WithHint("for a new region, create it with `supercluster region init`; for an additional server, copy it from another server of the region")
	case errors.Is(err, fs.ErrPermission):
		return e.WithHint("it must be owned by the user that runs the server: chown %d %s", os.Geteuid(), path)
	}
	return e
}

// newFile is a file that Init writes.
type newFile struct {
	path string
	data []byte
	mode fs.FileMode
}

// writeNew writes files that do not exist yet, in their order, and makes them durable. Each appears whole or not at
// all. When one can not be written, those before it are removed again.
func writeNew(files []newFile) (err error) {
	for _, f := range files {
		if _, err := os.Lstat(f.path); err == nil {
			return existsFault(f.path)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return writeFault(f.path, err)
		}
	}
	var written []string
	defer func() {
		if err != nil {
			for _, path := range slices.Backward(written) {
				_ = os.Remove(path)
			}
		}
	}()
	for _, f := range files {
		if err := f.write(); err != nil {
			return err
		}
		written = append(written, f.path)
	}
	return nil
}

// write makes one file durable under another name and links it to its own: unlike a rename, that never replaces a
// file.
func (f newFile) write() (err error) {
	part := f.path + ".new"
	created := false
	err = atomicfile.Create(part, f.data, f.mode, func(file *os.File) error {
		created = true
		return file.Chmod(f.mode) // the umask may have removed bits that others need to read a certificate
	})
	if errors.Is(err, fs.ErrExist) {
		return existsFault(part)
	} else if !created {
		return writeFault(part, err)
	}
	defer func() { _ = os.Remove(part) }()
	if err != nil {
		return writeFault(f.path, err)
	}
	if err := os.Link(part, f.path); errors.Is(err, fs.ErrExist) {
		return existsFault(f.path)
	} else if err != nil {
		return writeFault(f.path, err)
	}
	if err := atomicfile.Sync(filepath.Dir(f.path)); err != nil {
		return writeFault(filepath.Dir(f.path), err)
	}
	return nil
}

func existsFault(path string) error {
	return fault.New(fault.Exists, "%s already exists, and an identity is never overwritten", path).
		WithHint("choose another directory, or remove %s if it is left over from an interrupted attempt", path)
}

func writeFault(path string, err error) error {
	return fault.Wrap(fault.Invalid, err, "cannot write %s", path)
}
