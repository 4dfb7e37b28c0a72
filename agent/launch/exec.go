package launch

import (
	"context"
	"errors"
	"io/fs"
	"os/exec"
	"os/signal"
	"syscall"

	"supercluster/internal/base/fault"
)

// The exit codes of a shell.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
	exitSignalBase    = 128
)

// StartError is the reason why a command did not start.
type StartError struct {
	// Code is 127 if the command was not found, and otherwise 126.
	Code int
	Err  *fault.Error
}

func (e *StartError) Error() string { return e.Err.Error() }

func (e *StartError) Unwrap() error { return e.Err }

func startError(name string, err error) error {
	var errno syscall.Errno
	if errors.As(err, &errno) {
		err = errno
	} else if cause := errors.Unwrap(err); cause != nil {
		err = cause
	}
	e := &StartError{Code: exitNotExecutable, Err: fault.New(fault.Invalid, "cannot run %q: %v", name, err)}
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		e.Code = exitNotFound
	case errno == syscall.ENOEXEC:
		e.Err.Hint = "a script must start with a line such as #!/bin/sh"
	case errno == syscall.E2BIG:
		e.Err = fault.New(fault.TooLarge, "cannot run %q: the environment and the arguments exceed the limit of the system", name).WithHint(useAgent)
	}
	return e
}

// find returns the path of a command. It searches the PATH of this process, so an entry cannot
// change which program runs.
func find(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil && !errors.Is(err, exec.ErrDot) { // like a shell, honor a PATH with relative directories
		return "", startError(name, err)
	}
	return path, nil
}

// takeSignals removes the handlers of the program for SIGINT and SIGTERM. It fails if they have
// already canceled ctx.
func takeSignals(ctx context.Context) error {
	signal.Reset(syscall.SIGINT, syscall.SIGTERM)
	return ctx.Err()
}

// Exec replaces the process with a command, which keeps its process ID, files and terminal. It
// returns only if that fails.
func Exec(ctx context.Context, args, env []string) error {
	path, err := find(args[0])
	if err != nil {
		return err
	}
	if err := takeSignals(ctx); err != nil {
		return err
	}
	return execError(args[0], path, syscall.Exec(path, args, env))
}
