package agent

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/fileowner"
)

// maxLinks is the number of symbolic links after which a chain counts as a loop.
const maxLinks = 40

// maxStem is the length of a file name that leaves room for the suffix of a marker.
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
	dir, _ := filepath.Split(path)
	if err := os.MkdirAll(cmp.Or(dir, "."), 0o755); err != nil {
		return false, failed(err)
	}
	candidate, err := filepath.Abs(atomicfile.TempName(path))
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
	if err := atomicfile.IgnoreDirSync(atomicfile.Rename(candidate, path)); err != nil {
		return false, failed(err)
	}
	return true, nil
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
func writeCandidate(path string, content []byte, mode fs.FileMode, old fs.FileInfo) error {
	if old != nil {
		mode = cmp.Or(mode, old.Mode().Perm())
	} else if mode == 0 {
		return atomicfile.Create(path, content, 0o644, nil) // the umask applies
	}
	return atomicfile.Create(path, content, 0o600, func(f *os.File) error {
		if old != nil && keepOwner(f, old) != nil {
			return errors.New("this user cannot preserve its owner and group; run the agent as the owner, or delete the file")
		}
		return f.Chmod(cmp.Or(mode, 0o600))
	})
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
