package launch

import (
	"errors"
	"io"
	"os"
	"strings"
	"syscall"

	"supercluster/internal/base/fault"
)

// execError explains why a file that exists did not start. The kernel reports a missing interpreter
// as if the file itself were missing.
func execError(name, path string, err error) error {
	missing := errors.Is(err, syscall.ENOENT)
	if !missing && !errors.Is(err, syscall.ENOEXEC) {
		return startError(name, err)
	}
	line, readable := firstLine(path)
	interpreter, isScript := strings.CutPrefix(line, "#!")
	interpreter, _, _ = strings.Cut(strings.TrimSpace(interpreter), " ")
	var e *fault.Error
	switch {
	case strings.HasPrefix(line, "\ufeff#!"):
		e = fault.New(fault.Invalid, "cannot run %q: it starts with a byte order mark", name).WithHint("save it as UTF-8 without a BOM")
	case !missing || !readable:
		return startError(name, err)
	case isScript && strings.HasSuffix(line, "\r"):
		e = fault.New(fault.Invalid, "cannot run %q: its #! line ends with CRLF", name).WithHint("convert the line endings to LF, for example with dos2unix")
	case isScript:
		e = fault.New(fault.Invalid, "cannot run %q: its interpreter %q does not exist", name, interpreter)
	default:
		e = fault.New(fault.Invalid, "cannot run %q: its dynamic loader does not exist", name).WithHint("use a build for the C library of this system")
	}
	return &StartError{Code: exitNotExecutable, Err: e}
}

func firstLine(path string) (line string, ok bool) {
	f, err := os.Open(path)
	if err != nil {
		return "", false
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 256)) // as much as Linux reads
	line, _, _ = strings.Cut(string(head), "\n")
	return line, err == nil
}
