// Package shell runs the binary and other programs for a test, in one directory and without the user's environment.
// It also writes their files, and waits for them. A suite embeds a Shell in its own rig.
//
// A method that returns no error fails the test instead, so it must be called from the test's goroutine. A copy of a Shell
// shares its directory and its processes, and may have another test or environment. Start is not safe for concurrent use.
package shell

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// attempts is how often Eventually checks a condition at most.
const attempts = 300

// Shell is a working directory and an environment.
type Shell struct {
	*testing.T
	Group *procs.Group
	// Env is the whole environment of programs. If it is nil, they inherit that of the test.
	Env []string
	// Patience bounds each wait. A command may take twice as long.
	Patience time.Duration
	// Enter, if set, runs the function that starts a program, for example in a network namespace.
	Enter func(func() error) error
}

// New returns a shell in the directory of a group, which is also its HOME. It has no PATH.
func New(t *testing.T, group *procs.Group, patience time.Duration) Shell {
	return Shell{T: t, Group: group, Patience: patience, Env: []string{"HOME=" + group.Dir, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")}}
}

// Install makes a binary available as `supercluster`, together with the programs on the test's PATH.
func (s *Shell) Install(binary string) {
	s.Helper()
	s.Link("supercluster", binary)
	s.Env = append(s.Env, "PATH="+s.Group.Dir+":"+os.Getenv("PATH"))
}

// Must fails the test if there is an error.
func (s *Shell) Must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// Want requires a text to match a regular expression.
func (s *Shell) Want(pattern, got string) {
	s.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		s.Fatalf("got %q, want a match of %q", got, pattern)
	}
}

// Eventually repeats check until it returns nil or the result of wait.Stop.
func (s *Shell) Eventually(check func() error) {
	s.Helper()
	s.Must(wait.Poll(context.Background(), s.Patience, s.Patience/attempts, check))
}

// FreePort claims a port of loopback.
func (s *Shell) FreePort() string {
	s.Helper()
	ports, err := procs.FreePorts(1)
	s.Must(err)
	return strconv.Itoa(ports[0])
}

// FreeAddress is FreePort with the host.
func (s *Shell) FreeAddress() string {
	s.Helper()
	return "127.0.0.1:" + s.FreePort()
}

// Path returns the path of a file in the directory.
func (s *Shell) Path(name string) string { return filepath.Join(s.Group.Dir, name) }

// Link creates a symbolic link in the directory. The target may be relative to the test's own directory.
func (s *Shell) Link(name, target string) {
	s.Helper()
	target, err := filepath.Abs(target)
	s.Must(err)
	s.Must(os.Symlink(target, s.Path(name)))
}

// Write replaces a file atomically, and returns its path. It joins several texts as YAML documents.
func (s *Shell) Write(name string, texts ...string) string {
	s.Helper()
	s.Must(os.MkdirAll(filepath.Dir(s.Path(name)), 0o700))
	file, err := os.CreateTemp(s.Group.Dir, ".new")
	s.Must(err)
	_, err = file.WriteString(strings.Join(texts, "\n---\n"))
	s.Must(errors.Join(err, file.Close()))
	s.Must(os.Rename(file.Name(), s.Path(name)))
	return s.Path(name)
}

// Read returns the content of a file, or "" if there is none yet.
func (s *Shell) Read(name string) string {
	text, _ := os.ReadFile(s.Path(name))
	return string(text)
}

// Command returns a command that is killed with its children when ctx ends. Arguments of the form NAME=VALUE may precede the
// program. It has a session of its own, so that it cannot touch the terminal of the tests.
func (s *Shell) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "env", args...) // env searches the shell's PATH
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.Group.Dir, s.Env, s.Patience
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

func (s *Shell) enter(start func() error) error {
	if s.Enter == nil {
		return start()
	}
	return s.Enter(start)
}

// Exec runs a program and returns its trimmed standard output. An error includes all of its output. It also works in a cleanup.
func (s *Shell) Exec(stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.Patience)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := s.Command(ctx, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	err := s.enter(cmd.Run)
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), err
}

// Script runs a bash script, which stops at its first failure, and returns both of its outputs. It also works in a cleanup.
func (s *Shell) Script(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*s.Patience)
	defer cancel()
	var out strings.Builder
	cmd := s.Command(ctx, "bash", "-euo", "pipefail", "-c", script)
	cmd.Stdout, cmd.Stderr = &out, &out
	err := s.enter(cmd.Run)
	return out.String(), err
}

// Start runs a program until the group is closed, and logs the end of its output if the test has failed.
func (s *Shell) Start(name string, args ...string) (p *procs.Process) {
	s.Helper()
	command := args
	if s.Env != nil {
		command = slices.Concat([]string{"env", "-i"}, s.Env, args)
	}
	s.Must(s.enter(func() (err error) {
		p, err = s.Group.Start(name, command...)
		return err
	}))
	s.Cleanup(func() {
		if s.Failed() {
			s.Logf("%s: %s\n%s", name, strings.Join(args, " "), p.Tail())
		}
	})
	return p
}

// Exits waits until a process exits with a code, and returns its output.
func (s *Shell) Exits(p *procs.Process, code int) string {
	s.Helper()
	if !wait.Until(s.Patience, time.Millisecond, p.Exited) || p.Cmd.ProcessState.ExitCode() != code {
		s.Fatalf("%v did not exit with code %d:\n%s", p.Cmd.Args, code, p.Tail())
	}
	return p.Output()
}

// Prints waits until the output of a process contains a text after an offset.
func (s *Shell) Prints(p *procs.Process, from int, want string) {
	s.Helper()
	printed := func() bool { return strings.Contains(p.Output()[from:], want) }
	wait.Until(s.Patience, 2*time.Millisecond, func() bool { return printed() || p.Exited() })
	if !printed() {
		s.Fatalf("%s did not print %q:\n%s", p.Name, want, p.Tail())
	}
}
