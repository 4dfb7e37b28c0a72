package cli

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"

	"supercluster/internal/base/fault"
)

// checkedWriter remembers the first failed write, so that no command succeeds with lost output.
type checkedWriter struct {
	io.Writer
	failed atomic.Pointer[error]
}

func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil {
		w.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}

// OutputError returns an error if something could not be written to the standard output.
func (a *App) OutputError() error {
	if a.stdout == nil || a.stdout.failed.Load() == nil {
		return nil
	}
	return WriteError(*a.stdout.failed.Load())
}

// WriteError converts an error from writing to the standard output to a fault. It returns nil for
// nil.
func WriteError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EPIPE), errors.Is(err, io.ErrClosedPipe):
		return fault.Wrap(fault.Canceled, err, "the output was closed")
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT), errors.Is(err, syscall.EFBIG):
		return fault.Wrap(fault.Exhausted, err, "cannot write the output")
	default:
		return fault.Wrap(fault.Invalid, err, "cannot write the output")
	}
}
