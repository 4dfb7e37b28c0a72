//go:build !linux

package launch

import "syscall"

// adoptOrphans does nothing, because only Linux supports it.
func adoptOrphans() {}

// dieWithParent does nothing, because only Linux supports it.
func dieWithParent(*syscall.SysProcAttr) {}
