package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

// folder is storage in a directory. It never creates the directory: a missing one usually is a share that is not mounted, and backups would end up on
// the disk that they are to protect.
type folder string

func (d folder) path(name string) string { return filepath.Join(string(d), name) }

func (d folder) put(ctx context.Context, name string, r io.Reader) error {
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return d.fault(err)
	}
	defer context.AfterFunc(ctx, func() { f.Close() })()
	_, err = io.Copy(f, r)
	return cmp.Or(ctx.Err(), d.fault(cmp.Or(err, f.Sync(), f.Close())))
}

func (d folder) get(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, d.fault(err)
	}
	return faultReader{f, f, d.fault}, nil
}

func (d folder) readAt(_ context.Context, name string, p []byte, offset int64) (int, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return 0, d.fault(err)
	}
	defer f.Close()
	n, err := f.ReadAt(p, offset)
	return n, d.fault(err)
}

func (d folder) rename(_ context.Context, from, to string, _ int64) error {
	return d.fault(atomicfile.Rename(d.path(from), d.path(to)))
}

func (d folder) remove(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return d.fault(err)
	}
	return nil
}

func (d folder) list(_ context.Context, fn func(name string, size int64) error) error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return d.fault(err)
	}
	for _, e := range entries {
		info, err := os.Stat(d.path(e.Name()))
		switch {
		case errors.Is(err, fs.ErrNotExist): // removed meanwhile
			continue
		case err != nil && e.Type()&fs.ModeSymlink == 0:
			return d.fault(err)
		case err != nil || !info.Mode().IsRegular():
			continue
		}
		if err := fn(e.Name(), info.Size()); err != nil {
			return err
		}
	}
	return nil
}

func (folder) close() {}

func (d folder) fault(err error) error {
	kind := fault.Unavailable
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fault.New(fault.Exhausted, "the disk of %s is full", d).WithHint("free up disk space, or keep fewer backups")
	case errors.Is(err, fs.ErrNotExist):
		kind = fault.NotFound
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		kind = fault.Denied
	}
	return fault.New(kind, "directory %s: %v", d, cmp.Or(errors.Unwrap(err), err)).
		WithHint("the directory must exist, be shared by all nodes, and be writable by the server's user")
}
