package agent

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"supercluster/internal/fault"
	"supercluster/internal/fileowner"
)

// maxLinks is the number of symbolic links after which a chain counts as a loop.
const maxLinks = 40

// maxStem is the length of a file name that leaves room for the suffix of a candidate or a marker.
const maxStem = 200

// resolve follows symbolic links to a file, which need not exist.
func resolve(path string) (string, error) {
	for range maxLinks {
		parent, name := filepath.Split(path)
		dir, err := filepath.EvalSymlinks(cmp.Or(parent, "."))
		if errors.Is(err, fs.ErrNotExist) {
			return path, nil
		} else if err != nil {
			return "", err
		}
		path = filepath.Join(dir, name)
		link, err := os.Lstat(path)
		if err != nil || link.Mode()&fs.ModeSymlink == 0 {
			return path, nil // the caller reports an error when it opens the file
		}
		target, err := os.Readlink(path)
		if err != nil {
			return "", err
		}
		if !filepath.IsAbs(target) {
			target = dir + "/" + target // Join would remove ".." without regard to links
		}
		if !trusted(link, target) {
			return "", errors.New("it is a symbolic link of another user to a file that this user does not own")
		}
		path = target
	}
	return "", syscall.ELOOP
}

// trusted reports whether a link may be followed. Otherwise, a user who can write to the directory
// of a destination could make a privileged agent overwrite any file.
func trusted(link fs.FileInfo, target string) bool {
	creator, _, _ := fileowner.Of(link)
	if creator == 0 || creator == os.Geteuid() {
		return true
	}
	info, err := os.Lstat(target)
	if err != nil {
		return false
	}
	owner, _, _ := fileowner.Of(info)
	return owner == creator
}

// replace atomically gives a file new content, and reports whether the content has changed. check
// can reject the candidate, a temporary file in the same directory. A mode of 0 keeps the mode.
func replace(destination string, content []byte, mode fs.FileMode, check func(candidate string) error) (changed bool, err error) {
	failed := func(err error) error { return fileError(err, "cannot write %s", destination) }
	path, err := resolve(destination)
	if err != nil {
		return false, failed(err)
	}
	old, same, err := inspect(path, content)
	switch {
	case err != nil:
		return false, failed(err)
	case same && mode != 0 && old.Mode().Perm() != mode:
		return false, failed(os.Chmod(path, mode))
	case same:
		return false, nil
	}
	dir, name := filepath.Split(path)
	if err := os.MkdirAll(cmp.Or(dir, "."), 0o755); err != nil {
		return false, failed(err)
	}
	// Neither * nor *.conf matches this name, so no program includes the candidate by accident.
	candidate, err := filepath.Abs(dir + "." + name[:min(len(name), maxStem)] + "." + rand.Text()[:8] + ".tmp")
	if err != nil {
		return false, failed(err)
	}
	defer func() { _ = os.Remove(candidate) }() // it is gone after the rename
	if err := writeCandidate(candidate, content, mode, old); err != nil {
		return false, failed(err)
	}
	if err := check(candidate); err != nil {
		return false, err
	}
	if err := os.Rename(candidate, path); err != nil {
		return false, failed(err)
	}
	syncDir(filepath.Dir(candidate))
	return true, nil
}

func syncDir(path string) {
	if d, err := os.Open(path); err == nil {
		_ = d.Sync() // not all file systems support this, and the file is already in place
		_ = d.Close()
	}
}

// inspect returns the status of a file, or nil if it does not exist, and whether it has the content.
func inspect(path string, content []byte) (info fs.FileInfo, same bool, err error) {
	info, err = os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !os.IsPathSeparator(path[len(path)-1]):
		return nil, false, nil
	case err != nil:
		return nil, false, err
	case !info.Mode().IsRegular():
		return nil, false, errors.New("it is not a regular file")
	case info.Size() != int64(len(content)):
		return info, false, nil
	}
	current, err := os.ReadFile(path)
	return info, bytes.Equal(current, content), err
}

// writeCandidate creates a file that is at no time more accessible than the final one.
func writeCandidate(path string, content []byte, mode fs.FileMode, old fs.FileInfo) (err error) {
	initial := fs.FileMode(0o600)
	if old == nil && mode == 0 {
		initial = 0o644 // the umask applies
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, initial)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, f.Close()) }()
	if old != nil {
		if mode = cmp.Or(mode, old.Mode().Perm()); keepOwner(f, old) != nil {
			return errors.New("this user cannot preserve its owner and group; run the agent as the owner, or delete the file")
		}
	}
	if mode != 0 {
		if err := f.Chmod(mode); err != nil {
			return err
		}
	}
	if _, err := f.Write(content); err != nil {
		return err
	}
	return f.Sync()
}

func keepOwner(f *os.File, old fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	user, group, _ := fileowner.Of(old)
	if u, g, _ := fileowner.Of(info); u == user && g == group {
		return nil
	}
	return f.Chown(user, group)
}

// fileError converts an error of the file system, or returns nil. It omits the path of the cause:
// that of a candidate is random, and would make a repeated error look like a new one.
func fileError(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	var errno syscall.Errno
	if errors.As(err, &errno) {
		err = errno
	}
	e := fault.New(fault.Invalid, format+": %v", append(args, err)...)
	switch errno {
	case syscall.ENOSPC, syscall.EDQUOT:
		e.Kind = fault.Exhausted
	case syscall.EBUSY:
		e.Hint = "a mounted file cannot be replaced; mount its directory instead"
	}
	return e
}
