package workdir

import "syscall"

var left = syscall.Stat(".", new(syscall.Stat_t)) == syscall.EACCES && syscall.Chdir("/") == nil

// Left reports whether the process has moved to the root folder.
func Left() bool { return left }
