package content

import (
	"os"

	"golang.org/x/sys/unix"
)

// openWithoutLinks fails if any part of the name is a symbolic link, and on kernels before 5.6. Unlike
// os.Root, it takes one system call, and no permission to list the directories.
func openWithoutLinks(name string) (*os.File, error) {
	fd, err := unix.Openat2(unix.AT_FDCWD, name, &unix.OpenHow{Flags: uint64(openFlags | unix.O_CLOEXEC), Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}
