package launch

import (
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"supercluster/internal/base/fault"
)

// watchdogArgument makes this program a watchdog.
const watchdogArgument = "--lock-watchdog"

// orderSize is the size of an order to a watchdog: a process group, and a time of the monotonic clock. The group
// 0 dismisses the watchdog.
const orderSize = 16

// A watchdog is a second process that kills a process group when a deadline passes or this process dies. It
// covers what this process cannot: being stopped or killed itself.
type watchdog struct{ orders *os.File }

func startWatchdog() (*watchdog, error) {
	fail := func(err error) error {
		return fault.Wrap(fault.Internal, err, "cannot start the watchdog of the command")
	}
	path, err := os.Executable()
	if err != nil {
		return nil, fail(err)
	}
	in, orders, err := os.Pipe()
	if err != nil {
		return nil, fail(err)
	}
	defer in.Close()
	cmd := &exec.Cmd{Path: path, Args: []string{path, watchdogArgument}, Stdin: in, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := cmd.Start(); err != nil {
		return nil, fail(errors.Join(err, orders.Close()))
	}
	_ = cmd.Process.Release() // child.wait reaps every process
	return &watchdog{orders}, nil
}

// order replaces the group and the deadline. If the watchdog has been killed or stopped, this process still
// supervises the command, so errors are ignored.
func (w *watchdog) order(group int, deadline time.Time) {
	at := monotonic() + time.Until(deadline)
	_ = w.orders.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	_, _ = w.orders.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(group)), uint64(at)))
}

func (w *watchdog) dismiss() {
	w.order(0, time.Now())
	_ = w.orders.Close()
}

// monotonic reads a clock that all processes share.
func monotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // every supported system has this clock
	return time.Duration(now.Nano())
}

// ServeWatchdog does the work of a watchdog and exits, if this process was started as one. A program that runs
// a Leased command must call it first.
func ServeWatchdog() {
	if len(os.Args) != 2 || os.Args[1] != watchdogArgument {
		return
	}
	signal.Ignore(forwarded...) // a service manager signals all processes, and the command may take time to exit
	if group := awaitDeadline(syscall.Stdin); group > 1 {
		_ = syscall.Kill(-group, syscall.SIGKILL) // it may be gone already
	}
	os.Exit(0)
}

// awaitDeadline reads orders until the latest deadline passes or the pipe is closed, and returns the latest group.
func awaitDeadline(fd int) (group int) {
	var deadline time.Duration
	for buffer := make([]byte, 256*orderSize); ; {
		timeout := time.Minute
		if group != 0 {
			timeout = min(max(deadline-monotonic(), 0), timeout)
		}
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(timeout.Milliseconds()))
		if errors.Is(err, unix.EINTR) || err == nil && ready == 0 && timeout == time.Minute {
			continue
		}
		if err != nil || ready == 0 {
			return group
		}
		n, _ := unix.Read(fd, buffer) // writes to a pipe are atomic, so it has only whole orders
		if n < orderSize {
			return group
		}
		last := buffer[n-orderSize : n]
		group, deadline = int(binary.BigEndian.Uint64(last)), time.Duration(binary.BigEndian.Uint64(last[8:]))
	}
}
