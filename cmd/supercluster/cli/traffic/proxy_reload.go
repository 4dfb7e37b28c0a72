package traffic

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// unitReload is one invocation of `proxy reload`.
type unitReload struct {
	app      *cli.App
	notifier *lifecycle.Notifier
	main     *os.Process
	drain    time.Duration
}

func proxyReloadCommand(a *cli.App) *cobra.Command {
	r := &unitReload{app: a}
	cmd := &cobra.Command{
		Use: "reload PID", Short: "Reload or upgrade the proxy of a systemd unit",
		Long: `Reload or upgrade the proxy of a systemd unit. This is the ExecReload command of supercluster-proxy@.service.

It fails unless the proxy serves its current files. If the program of the proxy has been replaced, it first starts the new
one with the same arguments and environment, and makes it the main process. That requires NotifyAccess=exec.`,
		Example: "  supercluster proxy reload --timeout 60s 1234",
		Args:    cli.Args(1, 1),
	}
	cmd.Flags().DurationVar(&r.drain, "drain-timeout", time.Hour, "how long the old process may keep its connections after an upgrade")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		pid, err := strconv.Atoi(args[0])
		switch {
		case err != nil || pid <= 0:
			return fault.New(fault.Invalid, "%q is not a process ID", args[0])
		case r.drain < 0:
			return fault.Field("--drain-timeout", "must not be negative")
		case controlPath() == "":
			return fault.New(fault.Invalid, "this command requires a systemd unit with RuntimeDirectory").
				WithHint("use `systemctl reload`, or send SIGHUP")
		}
		r.notifier = lifecycle.NewNotifier(os.Getenv, slog.New(slog.NewTextHandler(a.Err, nil)))
		if r.main, err = os.FindProcess(pid); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), a.Flags.Timeout)
		defer cancel()
		return r.run(ctx)
	}
	return cmd
}

func (r *unitReload) run(ctx context.Context) error {
	args, replaced, err := replacedProgram(r.main.Pid)
	if err != nil {
		r.app.Remark("warning: cannot tell whether the program has been replaced: %v", err)
	}
	if replaced {
		if err := r.upgrade(ctx, args); err != nil {
			_ = r.main.Signal(syscall.SIGHUP) // it can still reload
			r.notifier.Status("not upgraded: " + reason(err))
			return err
		}
	}
	control := dialControl()
	if control == nil {
		r.app.Remark("warning: process %d cannot report the result of a reload; sending SIGHUP", r.main.Pid)
		return r.main.Signal(syscall.SIGHUP)
	}
	defer control.Close()
	switch answer := control.ask(ctx, askReload); answer {
	case lineOK:
		return nil
	case "":
		return fault.New(fault.Unavailable, "the proxy has ended, or has not reloaded within %v", r.app.Flags.Timeout)
	default:
		return fault.New(fault.Invalid, "not reloaded: %s", answer)
	}
}

// dialControl returns nil if the proxy has no control socket.
func dialControl() *lineConn {
	c, err := net.Dial("unix", controlPath())
	if err != nil {
		return nil
	}
	return newLineConn(c)
}

// processList reads the arguments or the environment with which a process was started.
func processList(pid int, name string) ([]string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00"), err
}

// replacedProgram returns the command line of a process, and whether it would now start another file. The line is not taken
// from the unit, whose ExecStart a drop-in may have replaced.
func replacedProgram(pid int) (args []string, replaced bool, err error) {
	if args, err = processList(pid, "cmdline"); err != nil {
		return nil, false, err
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return nil, false, err
	}
	installed, installedErr := os.Stat(path)
	running, runningErr := os.Stat(fmt.Sprintf("/proc/%d/exe", pid))
	if err := errors.Join(installedErr, runningErr); err != nil {
		return nil, false, err
	}
	return args, !os.SameFile(installed, running), nil
}

// upgrade replaces the main process. systemd learns of the new one before the old one drains, since it would take the exit of the
// old one for the end of the unit.
func (r *unitReload) upgrade(ctx context.Context, args []string) error {
	const keeps = "the previous process keeps serving; correct the cause that the journal shows, and reload the unit again"
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return fault.New(fault.Invalid, "an upgrade requires NotifyAccess=exec in the unit").WithHint("set it, or restart the unit")
	}
	next, line, err := startSuccessor(ctx, r.main.Pid, args)
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot start the new program").WithHint(keeps)
	}
	defer line.Close()
	switch {
	case line.ask(ctx, lineOK) == askClaim:
		tell(ctx, askUnstore)
		err = r.notifier.SetMain(next.Pid)
	case ctx.Err() != nil:
		err = fault.New(fault.Unavailable, "the new process was not ready within %v", r.app.Flags.Timeout).WithHint(keeps)
	default:
		// It may not have printed its error yet.
		awaitExit(ctx, next)
		err = fault.New(fault.Unavailable, "the new process has failed to start").WithHint(keeps)
	}
	if err != nil {
		_ = next.Kill()
		return err
	}
	previous := r.main
	r.main = next
	retired := tell(ctx, askRetire+" "+r.drain.String())
	if line.ask(ctx, lineOK) != lineOK {
		return fault.New(fault.Unavailable, "the new process has failed after it took over")
	}
	if !retired {
		_ = previous.Signal(syscall.SIGTERM) // it is already draining, unless the two have no address in common
	}
	r.app.Remark("upgraded: process %d has taken over from process %d", next.Pid, previous.Pid)
	if !retired {
		// It still reports to systemd, which may accept that once the reload is over.
		brief, cancel := context.WithTimeout(ctx, r.app.Flags.Timeout/4)
		defer cancel()
		awaitExit(brief, previous)
	}
	return nil
}

// tell reports whether the old process has agreed to a request. New connections wait for it, so it has little time.
func tell(ctx context.Context, request string) bool {
	control := dialControl()
	if control == nil {
		return false
	}
	defer control.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return control.ask(ctx, request) == lineOK
}

func awaitExit(ctx context.Context, p *os.Process) {
	for ctx.Err() == nil && p.Signal(syscall.Signal(0)) == nil {
		lifecycle.Sleep(ctx, 20*time.Millisecond)
	}
}

// startSuccessor returns a process that runs a command with the environment of another process, once it has received a line.
func startSuccessor(ctx context.Context, like int, args []string) (*os.Process, *lineConn, error) {
	env, err := processList(like, "environ")
	if err != nil {
		return nil, nil, err
	}
	env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "LISTEN_") || strings.HasPrefix(v, "WATCHDOG_PID=") })
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(pair[1])
	theirs := os.NewFile(uintptr(pair[1]), successorVariable)
	defer theirs.Close()
	line, err := fileLineConn(os.NewFile(uintptr(pair[0]), successorVariable))
	if err != nil {
		return nil, nil, err
	}
	// The shell exits, which makes the process a child of systemd. systemd cannot supervise any other process reliably.
	const script = `{ read -r line <&3 && exec "$@"; } & echo $! >&3`
	shell := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", script, "sh"}, args...)...)
	shell.Env, shell.ExtraFiles = append(env, successorVariable+"=1", "NOTIFY_SOCKET="+os.Getenv("NOTIFY_SOCKET")), []*os.File{theirs}
	shell.Stdout, shell.Stderr = os.Stdout, os.Stderr
	var pid int
	if err = shell.Run(); err == nil {
		pid, err = strconv.Atoi(line.hear(ctx))
	}
	if err != nil {
		_ = line.Close()
		return nil, nil, err
	}
	next, err := os.FindProcess(pid)
	return next, line, err
}
