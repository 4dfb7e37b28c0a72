package listener

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// offerPrefix selects the abstract namespace, which has the same scope as ports and leaves no files.
func offerPrefix() string { return "@" }

func peerUser(fd int) (int, error) {
	cred, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(cred.Uid), nil
}

// readNow and writeNow never block, so they skip the scheduler's bookkeeping for system calls.
func readNow(fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_DONTWAIT, 0, 0)
	return int(n), errno
}

func writeNow(fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
	return int(n), errno
}

// spliceable returns the number of bytes that splice(2) can take from a socket without waiting.
func spliceable(fd uintptr) int {
	n, _ := unix.IoctlGetUint32(int(fd), unix.SIOCINQ)
	return int(n)
}
