package conversion

import (
	"errors"
	"io/fs"

	"supercluster/internal/fault"
)

// Invalid returns an error about the input at a position.
func Invalid(at Position, format string, args ...any) *fault.Error {
	return fault.New(fault.Invalid, "%s: "+format, append([]any{at}, args...)...)
}

// WithoutPath removes the operation and the path from an error of the file system.
func WithoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
