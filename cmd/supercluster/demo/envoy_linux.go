package demo

import (
	"os/exec"
	"syscall"
)

// bindToParent makes the kernel kill the command if this process dies. Cancellation kills its whole
// process group, because `envoy` may be a wrapper script.
func bindToParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
