package adminsocket

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
)

// Name is the name of the socket in the data directory.
const Name = "admin.sock"

// maxSocketPath is the longest path that fits into a socket address on every supported system.
const maxSocketPath = 103

// listen creates the socket with mode 0600. It replaces the socket of a server that crashed, so the
// caller must hold the lock on the data directory.
func listen(dataDir string) (listener net.Listener, err error) {
	// A new socket gets its mode from the umask, so it starts in a directory that nobody else can enter.
	private := filepath.Join(dataDir, Name+".new")
	if err := errors.Join(os.RemoveAll(private), os.Mkdir(private, 0o700)); err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(private) }()
	err = withShortPath(private, func(path string) error {
		unix, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
		if err == nil {
			unix.SetUnlinkOnClose(false)
			listener = unix
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	created := filepath.Join(private, Name)
	if err = os.Chmod(created, 0o600); err == nil {
		err = os.Rename(created, filepath.Join(dataDir, Name))
	}
	if err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	return listener, nil
}

func dial(ctx context.Context, dataDir string) (conn net.Conn, err error) {
	err = withShortPath(dataDir, func(path string) error {
		conn, err = (&net.Dialer{}).DialContext(ctx, "unix", path)
		return err
	})
	return conn, err
}

// withShortPath calls use with a path to the socket in a directory that fits into a socket address.
func withShortPath(dir string, use func(path string) error) error {
	// A relative path that starts with @ would name an abstract socket, which has no permissions.
	path, err := filepath.Abs(filepath.Join(dir, Name))
	switch {
	case err != nil:
		return err
	case len(path) <= maxSocketPath:
		return use(path)
	case runtime.GOOS != "linux":
		return fmt.Errorf("the socket path %s is longer than %d bytes", path, maxSocketPath)
	}
	open, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = open.Close() }()
	return use(fmt.Sprintf("/proc/self/fd/%d/%s", open.Fd(), Name))
}
