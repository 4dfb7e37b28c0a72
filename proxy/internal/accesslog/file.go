package accesslog

import (
	"context"
	"os"
	"syscall"

	"supercluster/internal/base/fault"
)

const (
	stdout = "/dev/stdout"
	stderr = "/dev/stderr"
)

// file appends to a file or to a standard stream.
type file struct {
	path string
	open *os.File
}

func (f *file) write(_ context.Context, batch []byte) error {
	_, err := f.open.Write(batch)
	return err
}

func (f *file) reopen() error {
	next, err := openFile(f.path)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot open the access log %s", f.path).WithHint("create the directory, and allow the proxy's user to write to it")
	}
	f.close()
	f.open = next
	return nil
}

func (f *file) close() {
	if f.open != nil {
		_ = f.open.Close()
	}
}

// openFile duplicates the standard streams. They cannot be opened by name if they are sockets, as with
// systemd, and a write to the original would end the process once its reader has left.
func openFile(path string) (*os.File, error) {
	fd, standard := map[string]int{stdout: syscall.Stdout, stderr: syscall.Stderr}[path]
	if !standard {
		return os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o644) // a FIFO would wait for a reader
	}
	fd, err := syscall.Dup(fd)
	if err != nil {
		return nil, err
	}
	syscall.CloseOnExec(fd)
	return os.NewFile(uintptr(fd), path), nil
}
