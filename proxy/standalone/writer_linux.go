package standalone

import (
	"errors"

	"golang.org/x/sys/unix"
)

// hasWriter reports whether a process is known to have a file open for writing. The kernel refuses a read lease on such
// a file, but tells that only to the file's owner and to root.
func hasWriter(path string) bool {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }() // also ends the lease
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK)
	return errors.Is(err, unix.EAGAIN)
}
