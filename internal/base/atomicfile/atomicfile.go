// Package atomicfile replaces files so that a reader, or a restart after a power loss, finds either
// the old content or the new content. It syncs the file before the rename, and the directory after it.
//
// A symbolic link at the destination is replaced, not followed. Errors have the text of package os,
// and callers convert them. The functions are safe for concurrent use, except Write on the same path.
package atomicfile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Write replaces a file with one that only its owner can read, in a directory that the caller owns.
// A failure or a crash can leave path+".new", which the next call replaces. Data directories of
// earlier releases contain that name, so it must not change.
func Write(path string, data []byte) error {
	next := path + ".new"
	_ = os.Remove(next) // Create fails if it is still there
	if err := Create(next, data, 0o600, nil); err != nil {
		return err
	}
	return Rename(next, path)
}

// TempName returns a random name next to path, for a directory that other programs use too. Neither *
// nor *.conf matches it, so no program includes the file by accident.
func TempName(path string) string {
	const maxStem = 200 // leaves room for the suffix
	dir, name := filepath.Split(path)
	return dir + "." + name[:min(len(name), maxStem)] + "." + rand.Text()[:8] + ".tmp"
}

// Create writes and syncs a file that must not exist yet. The umask applies to mode. prepare, if not
// nil, can change the owner or mode while the file is empty. A failure does not remove the file.
func Create(path string, data []byte, mode fs.FileMode, prepare func(*os.File) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	if prepare != nil {
		err = prepare(f)
	}
	if err == nil {
		_, err = f.Write(data)
	}
	return cmp.Or(err, f.Sync(), f.Close())
}

// Rename gives a synced file another name in its directory, and syncs the directory.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := Sync(filepath.Dir(to)); err != nil {
		return dirSyncError{err}
	}
	return nil
}

// Sync makes the content of a file or the entries of a directory durable.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

type dirSyncError struct{ error }

func (e dirSyncError) Unwrap() error { return e.error }

// IgnoreDirSync returns the error of Write or Rename, or nil if the file is in place and only the sync
// of its directory failed. That happens on some file systems, and in directories that cannot be listed.
func IgnoreDirSync(err error) error {
	if errors.As(err, new(dirSyncError)) {
		return nil
	}
	return err
}
