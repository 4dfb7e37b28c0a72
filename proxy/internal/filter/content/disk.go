package content

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"syscall"

	"supercluster/proxy/internal/message"
	"supercluster/xds/envoyconf"
)

const (
	// maxDiskCalls bounds the threads that a file system can block. Go ends a process with too many.
	maxDiskCalls = 256
	// openFlags make it harmless if a file is replaced by a pipe or a terminal just before it is opened.
	openFlags = os.O_RDONLY | syscall.O_NONBLOCK | syscall.O_NOCTTY
)

// The reasons why a name is not that of a file which may be served. Any other error is a failure to read one.
var (
	errMissing   = errors.New("the file does not exist")
	errDirectory = errors.New("the file is a directory")
	errDenied    = errors.New("the file is not a regular file in a directory that --allow-path names")
)

// absent reports whether another file or the service may take the place of a file.
func absent(err error) bool {
	return errors.Is(err, errMissing) || errors.Is(err, errDirectory) || errors.Is(err, errDenied)
}

// failure returns the response for an error of open.
func failure(r *message.Request, err error) *message.Response {
	switch {
	case errors.Is(err, errMissing):
		return r.Reply(http.StatusNotFound, "not found\n")
	case absent(err), errors.Is(err, fs.ErrPermission):
		return r.Reply(http.StatusForbidden, "forbidden\n")
	case r.Context().Err() != nil:
		return r.Aborted(context.Cause(r.Context()))
	}
	return r.Reply(http.StatusInternalServerError, "the proxy cannot read the file\n")
}

// disk is the part of the file system that the proxy's operator allows.
type disk struct {
	allowed envoyconf.AllowedPaths
	calls   chan struct{}
	// findEntry is replaced in tests, to imitate a file system that ignores case.
	findEntry func(dir, name string) error
}

func newDisk(allowed envoyconf.AllowedPaths) *disk {
	return &disk{allowed: allowed, calls: make(chan struct{}, maxDiskCalls), findEntry: findEntry}
}

// enter waits until a request may use the file system. Unless it fails, leave must follow.
func (d *disk) enter(r *message.Request) error {
	select {
	case d.calls <- struct{}{}:
		return nil
	default: // only a request that waits needs a context
	}
	select {
	case d.calls <- struct{}{}:
		return nil
	case <-r.Context().Done():
		return context.Cause(r.Context())
	}
}

func (d *disk) leave() { <-d.calls }

// file is an open regular file.
type file struct {
	*os.File
	// name is the name before symbolic links were resolved.
	name string
	info fs.FileInfo
}

// discard closes a file, which may be nil.
func (f *file) discard() {
	if f != nil {
		_ = f.Close()
	}
}

// open opens a regular file by its absolute name.
func (d *disk) open(r *message.Request, name string) (*file, error) {
	if err := d.enter(r); err != nil {
		return nil, err
	}
	defer d.leave()
	opened, err := d.openAllowed(name)
	if errors.Is(err, fs.ErrNotExist) { // it was removed during the lookup
		return nil, errMissing
	}
	if err != nil {
		return nil, err
	}
	f := &file{File: opened, name: name}
	if f.info, err = f.Stat(); err == nil && !f.info.Mode().IsRegular() {
		err = errDenied
	}
	if err != nil {
		f.discard()
		return nil, err
	}
	return f, nil
}

func (d *disk) openAllowed(name string) (*os.File, error) {
	info, err := os.Stat(name)
	switch {
	case err != nil:
		return nil, lookupError(err)
	case info.IsDir():
	case !info.Mode().IsRegular(): // merely opening a device can have effects
		return nil, errDenied
	case d.allowed.Allows(name):
		if f, err := openWithoutLinks(name); err == nil {
			return f, nil
		}
	}
	dir, rest, err := d.resolve(name)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, errDirectory
	}
	if f, err := openWithoutLinks(filepath.Join(dir, rest)); err == nil {
		return f, nil
	}
	return openBelow(dir, rest)
}

// resolve follows symbolic links, and returns the allowed directory that they lead to, and the name within it.
// os.Root alone would reject absolute links, and links from one allowed directory to another.
func (d *disk) resolve(name string) (dir, rest string, err error) {
	target, err := filepath.EvalSymlinks(name)
	if err != nil {
		return "", "", lookupError(err)
	}
	for _, allowed := range d.allowed.Dirs() {
		if dir, err = filepath.EvalSymlinks(allowed); err != nil {
			continue
		}
		if rest, err = filepath.Rel(dir, target); err == nil && filepath.IsLocal(rest) {
			return dir, rest, nil
		}
	}
	return "", "", errDenied
}

// openBelow stays in a directory even if a link has appeared since the name was resolved.
func openBelow(dir, name string) (*os.File, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.OpenFile(name, openFlags, 0)
}

func lookupError(err error) error {
	switch errno, _ := errors.AsType[syscall.Errno](err); errno {
	case syscall.EACCES, syscall.EPERM:
		return errDenied
	case syscall.ENOENT, syscall.ENOTDIR, syscall.ENAMETOOLONG, syscall.ELOOP, syscall.EINVAL, syscall.EILSEQ:
		return errMissing
	default:
		return err
	}
}
