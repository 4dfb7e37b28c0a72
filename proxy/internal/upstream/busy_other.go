//go:build !linux

package upstream

import "syscall"

// busyWatch has nothing to do on a system without TCP_USER_TIMEOUT.
type busyWatch struct{}

func watchBusy(syscall.RawConn, int, func()) *busyWatch { return nil }

func (*busyWatch) stop() {}
