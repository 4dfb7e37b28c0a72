package node

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"supercluster/internal/base/fault"
)

// lockFolder keeps a second process out of a data folder. The lock ends with the process, however it ends.
func lockFolder(dir string) (*os.File, error) {
	path := filepath.Join(dir, lockName)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, folderFault(dir, err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fault.Wrap(fault.Conflict, err, "data directory %s is in use by another process", dir).
				WithHint("stop that process, or use a different data-dir")
		}
		return nil, folderFault(dir, err)
	}
	return f, nil
}

func folderFault(dir string, err error) error {
	if _, ok := fault.As(err); ok {
		return err
	}
	return fault.Wrap(fault.Unavailable, err, "cannot use data directory %s", dir).
		WithHint("it must be a directory on a local disk that is writable by this process")
}

// Lock takes the lock that a running node holds on its data folder.
func Lock(dir string) (io.Closer, error) { return lockFolder(dir) }
