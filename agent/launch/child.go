package launch

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// child is a running command. It leads its own process group, so that a signal from the terminal
// or to the group of the supervisor reaches it only once, and so that its descendants can be stopped.
type child struct {
	pid int
	// events receives the status each time the process is suspended, and finally when it has exited.
	events chan syscall.WaitStatus
}

func startChild(args, env []string) (*child, error) {
	path, err := find(args[0])
	if err != nil {
		return nil, err
	}
	attributes := &syscall.SysProcAttr{Setpgid: true, Foreground: foreground() == syscall.Getpgrp(), Ctty: syscall.Stdin}
	dieWithParent(attributes)
	adoptOrphans()
	// The supervisor must ignore SIGTTOU to take the terminal back, but the command must not inherit
	// that. A handler is reset by exec.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTTOU)
	pid, err := syscall.ForkExec(path, args, &syscall.ProcAttr{Env: env, Files: []uintptr{0, 1, 2}, Sys: attributes})
	signal.Ignore(syscall.SIGTTOU)
	if err != nil {
		if attributes.Foreground {
			setForeground(syscall.Getpgrp())
		}
		return nil, execError(args[0], path, err)
	}
	c := &child{pid: pid, events: make(chan syscall.WaitStatus)}
	go c.wait()
	return c, nil
}

// wait also reaps the orphans that this process has adopted.
func (c *child) wait() {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED, nil)
		if errors.Is(err, syscall.EINTR) || err == nil && pid != c.pid {
			continue
		}
		if err != nil {
			status = 1 << 8 // the exit code is lost, so report 1
		}
		if c.events <- status; !status.Stopped() {
			return
		}
	}
}

// signalGroup signals the command and its descendants, and reports whether there were any.
func (c *child) signalGroup(sig syscall.Signal) bool { return syscall.Kill(-c.pid, sig) == nil }

// forward passes on a signal. Those that a terminal sends go to the whole group, as they would
// without a supervisor.
func (c *child) forward(sig syscall.Signal) {
	if sig == syscall.SIGINT || sig == syscall.SIGQUIT || sig == syscall.SIGWINCH {
		c.signalGroup(sig)
		return
	}
	_ = syscall.Kill(c.pid, sig) // the command may just have exited
}

// drain waits until the descendants of a command that has exited are gone, and kills them at the
// deadline.
func (c *child) drain(deadline time.Time) {
	for killed := false; c.signalGroup(0); time.Sleep(10 * time.Millisecond) {
		for reaped := 1; reaped > 0; {
			reaped, _ = syscall.Wait4(-1, nil, syscall.WNOHANG, nil) // -1 if there are no children
		}
		if time.Now().Before(deadline) {
			continue
		}
		if killed {
			break // only zombies can be left
		}
		killed, deadline = c.signalGroup(syscall.SIGKILL), time.Now().Add(time.Second)
	}
	c.releaseTerminal()
}

// suspended handles Ctrl-Z, and terminal access from the background. The shell knows only the group
// of the supervisor, so that group stops too, and resumes the command when it is continued,
// if resume allows that.
func (c *child) suspended(by syscall.Signal, resume func() bool) {
	if by == syscall.SIGSTOP || foreground() < 0 {
		return // whoever stopped the command will continue it
	}
	if foreground() != syscall.Getpgrp() {
		c.releaseTerminal()
		_ = syscall.Kill(0, syscall.SIGTSTP) // a process can always signal itself
		// The stop is asynchronous, and does not happen at all without a shell that controls jobs.
		time.Sleep(100 * time.Millisecond)
	}
	if !resume() {
		return
	}
	if foreground() == syscall.Getpgrp() {
		setForeground(c.pid)
	}
	c.signalGroup(syscall.SIGCONT)
}

func (c *child) releaseTerminal() {
	if foreground() == c.pid {
		setForeground(syscall.Getpgrp())
	}
}

// foreground returns the process group that owns the terminal, or -1 if the standard input is not
// the controlling terminal.
func foreground() int {
	group, err := unix.IoctlGetInt(syscall.Stdin, unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return group
}

func setForeground(group int) {
	_ = unix.IoctlSetPointerInt(syscall.Stdin, unix.TIOCSPGRP, group) // the terminal may have hung up
}
