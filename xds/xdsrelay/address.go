package xdsrelay

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// maxSocketPath is the longest path that fits into a socket address on every supported system.
const maxSocketPath = 103

// Address is where a relay listens. One of its fields is set.
type Address struct {
	// Socket is the absolute path of a Unix socket.
	Socket string
	// Loopback is a host and a port.
	Loopback string
}

// ParseAddress parses unix:PATH, or a loopback address with a port. field names the flag in errors.
func ParseAddress(field, text string) (Address, error) {
	const hint = "specify unix:PATH, or a loopback address such as 127.0.0.1:8510"
	if path, isSocket := strings.CutPrefix(text, "unix:"); isSocket {
		return parseSocket(field, path)
	}
	_, port, err := net.SplitHostPort(text)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	switch {
	case err != nil:
		return Address{}, fault.Field(field, "%q is not unix:PATH or host:port", text).WithHint(hint)
	case !client.IsLoopback(text):
		return Address{}, fault.Field(field, "%s is not a local address, and the relay does not authenticate its clients", text).WithHint(hint)
	}
	return Address{Loopback: text}, nil
}

func parseSocket(field, text string) (Address, error) {
	const hint = "specify a file, as in unix:/run/web/xds.sock"
	path, err := filepath.Abs(text)
	switch {
	case err != nil:
		return Address{}, fault.Field(field, "%v", err)
	case text == "" || strings.HasSuffix(text, "/"):
		return Address{}, fault.Field(field, "does not name the file of the socket").WithHint(hint)
	case strings.HasPrefix(text, "@"):
		return Address{}, fault.Field(field, "cannot be an abstract socket, which has no permissions").WithHint(hint)
	case strings.HasPrefix(text, "//") && !strings.HasPrefix(text, "///"):
		return Address{}, fault.Field(field, "has a host before the path").WithHint(hint)
	case len(path) > maxSocketPath:
		return Address{}, fault.Field(field, "the path %s is longer than %d bytes", path, maxSocketPath)
	case strings.ContainsFunc(path, func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune("\"#%<>?[\\]^`{|}", c) }):
		return Address{}, fault.Field(field, "the path %q has a character that is not valid in the URI of a gRPC server", path)
	}
	return Address{Socket: path}, nil
}

// String returns the address as a target of gRPC, in the form that all libraries accept.
func (a Address) String() string {
	if a.Socket != "" {
		return "unix://" + a.Socket
	}
	return a.Loopback
}

// Listen opens the address. A socket gets the mode, and is removed by Close.
func (a Address) Listen(ctx context.Context, mode fs.FileMode) (l net.Listener, err error) {
	if a.Socket != "" {
		l, err = listenUnix(a.Socket, mode)
	} else if l, err = lifecycle.Listen(ctx, a.Loopback); err == nil && !client.IsLoopback(l.Addr().String()) {
		err = errors.Join(errors.New("the name resolves to an address that is not local"), l.Close())
	}
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot listen on %s", a).WithHint("choose another address with --listen")
	}
	return l, nil
}

// socket is a listener that removes its file, unless another has replaced it.
type socket struct {
	net.Listener
	remove func()
}

func (s socket) Close() error {
	s.remove()
	return s.Listener.Close()
}

func listenUnix(path string, mode fs.FileMode) (net.Listener, error) {
	if err := removeStale(path); err != nil {
		return nil, err
	}
	// A new socket gets its mode from the umask, so it starts in a directory that nobody else can enter.
	private, err := os.MkdirTemp(filepath.Dir(path), "")
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		return nil, &fs.PathError{Op: "create a file in", Path: filepath.Dir(path), Err: pathErr.Err}
	} else if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(private) }()
	created := filepath.Join(private, "s")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: created})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	own, err := os.Lstat(created)
	if err = errors.Join(err, os.Chmod(created, mode)); err == nil {
		err = os.Link(created, path) // it fails if another relay was faster
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return socket{Listener: l, remove: sync.OnceFunc(func() {
		if now, err := os.Lstat(path); err == nil && os.SameFile(own, now) {
			_ = os.Remove(path) // the next relay replaces it otherwise
		}
	})}, nil
}

// removeStale removes the socket of a relay that has crashed. It fails if anything else has the path.
func removeStale(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return errors.New("the file exists and is not a socket")
	}
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err == nil {
		return errors.Join(errors.New("another process listens on it"), conn.Close())
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return os.Remove(path)
	}
	return err
}
