package launch

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// adoptOrphans makes this process reap the descendants of the command. Otherwise, they would count as
// running until process 1 does, which in a container may be never.
func adoptOrphans() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // without it, a restart only takes longer
}

// dieWithParent makes the kernel kill the command if the supervisor is killed.
func dieWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }
