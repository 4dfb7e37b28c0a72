package procs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// Group is processes that end together.
type Group struct {
	Dir   string // temporary, removed by Close
	procs []*Process
	held  bool
}

// Process is one running server.
type Process struct {
	Name string
	Cmd  *exec.Cmd
	Log  string
	done chan struct{}
}

// NewGroup makes a group with a temporary folder.
func NewGroup() (*Group, error) {
	dir, err := os.MkdirTemp("", "supercluster-bench-")
	if err != nil {
		return nil, err
	}
	return &Group{Dir: dir}, nil
}

// GroupFor returns a group that is closed when the test ends.
func GroupFor(t testing.TB) *Group {
	t.Helper()
	g, err := NewGroup()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	return g
}

// OneProcessor holds each process that starts from here on to one of the processors that this one may use, in turn. So many
// servers on few processors disturb each other less like threads of one machine and more like machines with a processor each.
func (g *Group) OneProcessor() { g.held = true }

// Start runs a program; its output goes to a log file in the group's folder.
func (g *Group) Start(name string, args ...string) (*Process, error) {
	path := filepath.Join(g.Dir, fmt.Sprintf("%s-%d.log", name, len(g.procs)))
	// Append, because a program may open /dev/stdout again, and would otherwise overwrite its own output.
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o666)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(args[0], args[1:]...)
	if cmd.Path, err = filepath.Abs(cmd.Path); err != nil { // it starts in another folder
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Dir = g.Dir
	start := cmd.Start
	if g.held {
		start = func() error { return onProcessor(len(g.procs), cmd.Start) }
	}
	if err := start(); err != nil {
		return nil, err
	}
	p := &Process{Name: name, Cmd: cmd, Log: path, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		_ = cmd.Wait()
	}()
	g.procs = append(g.procs, p)
	return p, nil
}

// Stop ends a process, gently first.
func (p *Process) Stop() {
	_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(10 * time.Second):
		_ = p.Kill()
	}
}

// Kill ends a process as a crash does, and waits until the system has taken back what it had open.
func (p *Process) Kill() error {
	if err := p.Cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.done
	return nil
}

// Pause stops a process until Resume; the evidence is the state that the system shows.
func (p *Process) Pause() error {
	if err := p.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	if wait.Until(30*time.Second, time.Millisecond, func() bool { return slices.Index(p.stat(), "T") == 0 }) {
		return nil
	}
	return fmt.Errorf("%s did not stop", p.Name)
}

// Resume lets a paused process go on.
func (p *Process) Resume() error { return p.Cmd.Process.Signal(syscall.SIGCONT) }

// Ended is closed when the process has ended.
func (p *Process) Ended() <-chan struct{} { return p.done }

// stat gives what the system says of the process, from its state on.
func (p *Process) stat() []string {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Cmd.Process.Pid))
	if err != nil {
		return nil
	}
	return strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
}

// Output returns everything that the process has written so far.
func (p *Process) Output() string {
	b, _ := os.ReadFile(p.Log)
	return string(b)
}

// Tail gives the end of the log, for error messages.
func (p *Process) Tail() string {
	out := p.Output()
	return strings.TrimSpace(out[max(0, len(out)-2000):])
}

// Exited reports whether the process has ended.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// CPU is the user and system time that the process has used so far.
func (p *Process) CPU() time.Duration {
	fields := p.stat()
	if len(fields) < 13 {
		return 0
	}
	var user, system int64
	fmt.Sscan(fields[11], &user)
	fmt.Sscan(fields[12], &system)
	return time.Duration(user+system) * (time.Second / 100)
}

// RSS is the resident memory of the process in bytes.
func (p *Process) RSS() int64 {
	resident, _ := p.Memory()
	return resident
}

// Memory returns the resident memory of the process in bytes, and the part of it that is mapped from files.
func (p *Process) Memory() (resident, files int64) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.Cmd.Process.Pid))
	var size int64
	if err == nil {
		_, err = fmt.Sscan(string(b), &size, &resident, &files)
	}
	if err != nil {
		return 0, 0
	}
	return resident * int64(os.Getpagesize()), files * int64(os.Getpagesize())
}

// PeakMemory returns the most resident bytes that the running process has had, or 0 if the system does not report it.
func (p *Process) PeakMemory() (bytes int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &bytes)
	return bytes << 10
}

// Output runs a command and returns its standard output without surrounding space. The error includes all that it printed.
func Output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s%s", cmd, err, out, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}

// Close ends every process and removes the folder.
func (g *Group) Close() {
	for i := len(g.procs) - 1; i >= 0; i-- {
		g.procs[i].Stop()
	}
	_ = os.RemoveAll(g.Dir)
}

// WaitUntil polls a condition until it holds, ctx ends or a process of the list exits.
func WaitUntil(ctx context.Context, what string, ready func(context.Context) bool, procs ...*Process) error {
	return wait.Poll(ctx, wait.NoTimeout, 2*time.Millisecond, func() error {
		if ready(ctx) {
			return nil
		}
		for _, p := range procs {
			if p.Exited() {
				return wait.Stop(fmt.Errorf("%s: %s ended while starting:\n%s", what, p.Name, p.Tail()))
			}
		}
		return fmt.Errorf("%s: not ready in time", what)
	})
}
