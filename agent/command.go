package agent

import (
	"cmp"
	"context"
	"os/exec"
	"syscall"
	"time"

	"supercluster/internal/base/fault"
)

// Command is a shell command.
type Command struct {
	// Line is passed to /bin/sh. If it is empty, there is no command.
	Line string
	// Dir is the working directory. The default is that of the agent.
	Dir string
	// Timeout is the time after which the command and its children are killed. The default is 30 s.
	Timeout time.Duration
}

// execute runs a command and waits for its shell. The command writes directly to the files of the
// agent, so a daemon that it starts neither blocks the agent nor depends on it. Errors omit the
// command line, which may contain a password.
func (a *Agent) execute(ctx context.Context, role string, c Command, env ...string) error {
	timeout := cmp.Or(c.Timeout, defaultTimeout)
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(limited, "/bin/sh", "-c", c.Line)
	cmd.Dir, cmd.Env = c.Dir, append(append([]string{}, a.options.Environ...), env...) // nil would inherit everything
	quiet := a.seesSecrets(c)
	if !quiet {
		cmd.Stdout, cmd.Stderr = a.options.Stdout, a.options.Stderr
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	switch err := cmd.Run(); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fault.New(fault.Canceled, "the %s command was interrupted", role)
	case limited.Err() != nil:
		return fault.New(fault.Deadline, "the %s command was killed after %v", role, timeout).WithHint("increase %s_timeout", role)
	case quiet:
		return fault.New(fault.Invalid, "the %s command failed: %v", role, err).
			WithHint("its output is discarded because it may contain secrets; to read it, redirect it to a file in the command")
	default:
		return fault.New(fault.Invalid, "the %s command failed: %v", role, err)
	}
}
