package checks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"supercluster/api/consul/wire"
)

const (
	scriptTimeout = 30 * time.Second
	// pipeDelay is how long the children of a script may keep its output open after it has exited.
	pipeDelay = 250 * time.Millisecond
)

// runScript runs a script once. Exit code 0 is passing, 1 is warning, and anything else is critical.
// No process of its group outlives the call.
func runScript(ctx context.Context, d *wire.CheckDefinition, environ []string) (status, output string) {
	timeout := cmp.Or(time.Duration(d.Timeout), scriptTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	args, out := Command(d), &tail{limit: OutputLimit(d)}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append([]string{}, environ...) // nil would inherit the agent's token
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = out, out, pipeDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Start(); err != nil {
		if _, missing := exec.LookPath(args[0]); errors.Is(err, fs.ErrNotExist) && missing == nil {
			return wire.Critical, fmt.Sprintf("cannot run %s: its interpreter does not exist, or it has CRLF line endings", args[0])
		}
		return wire.Critical, err.Error()
	}
	err := cmd.Wait()
	_ = cmd.Cancel() // the group is usually empty
	switch code := cmd.ProcessState.ExitCode(); {
	case code == 0:
		return wire.Passing, out.text("")
	case code == 1:
		return wire.Warning, out.text("")
	case code < 0 && ctx.Err() != nil:
		return wire.Critical, strings.TrimSpace(out.text(fmt.Sprintf("Timed out (%s) running check\n\n", timeout)))
	default:
		return wire.Critical, cmp.Or(out.text(""), fmt.Sprint(err))
	}
}

// tail keeps the end of what is written to it.
type tail struct {
	limit, total int
	last         []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.total += len(p)
	t.last = append(t.last, p[max(len(p)-t.limit, 0):]...)
	t.last = t.last[max(len(t.last)-t.limit, 0):]
	return len(p), nil
}

// text returns a heading and as much of the end as fits in the limit.
func (t *tail) text(heading string) string {
	if len(heading)+t.total > t.limit {
		heading += fmt.Sprintf("Captured the end of %d bytes\n...\n", t.total)
	}
	return heading + string(t.last[min(max(len(heading)+len(t.last)-t.limit, 0), len(t.last)):])
}
