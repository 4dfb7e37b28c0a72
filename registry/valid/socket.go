package valid

import (
	"path"
	"strings"

	"supercluster/internal/base/fault"
)

const (
	// SocketPrefix starts an address that is the path of a Unix socket.
	SocketPrefix = "unix:"
	// maxSocketPath is the size of sun_path on Linux, without its terminator.
	maxSocketPath = 107
)

// IsSocket reports whether an address has the form of a Unix socket.
func IsSocket(address string) bool { return strings.HasPrefix(address, SocketPrefix) }

// Socket checks an address of the form unix:PATH. The path must be canonical, because proxies compare it
// with their allowed directories as text.
func Socket(field, address string) error {
	file := strings.TrimPrefix(address, SocketPrefix)
	if len(file) > maxSocketPath {
		return fault.Field(field, "the path of the socket has %d bytes, the limit is %d", len(file), maxSocketPath)
	}
	if err := Line(field, file, maxSocketPath); err != nil {
		return err
	}
	switch {
	case !path.IsAbs(file) || file == "/":
		return fault.Field(field, "%s is not the absolute path of a socket", Quote(address)).
			WithHint("for example, unix:/run/app/http.sock; abstract sockets are not supported")
	case path.Clean(file) != file:
		return fault.Field(field, "%s must not contain `.`, `..`, repeated slashes or a trailing slash", Quote(address)).
			WithHint("use %s", Quote(SocketPrefix+path.Clean(file)))
	}
	return nil
}
