//go:build !linux || race

package rawio

import (
	"errors"
	"syscall"
)

// The race detector sees the memory accesses and the ordering of these calls, but not those of raw ones.

// ReadNow reads a nonblocking socket once.
func ReadNow(fd uintptr, b []byte) (int, syscall.Errno) { return withErrno(syscall.Read(int(fd), b)) }

// WriteNow writes to a nonblocking socket once.
func WriteNow(fd uintptr, b []byte) (int, syscall.Errno) { return withErrno(syscall.Write(int(fd), b)) }

func withErrno(n int, err error) (int, syscall.Errno) {
	errno, _ := errors.AsType[syscall.Errno](err)
	return n, errno
}
