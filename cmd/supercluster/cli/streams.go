package cli

import (
	"os"

	"golang.org/x/sys/unix"

	"supercluster/internal/base/fault"
)

// CheckBinaryOutput fails if the standard output is a terminal. Other devices, such as /dev/null,
// have no window size.
func (a *App) CheckBinaryOutput() error {
	if _, err := unix.IoctlGetWinsize(int(os.Stdout.Fd()), unix.TIOCGWINSZ); a.terminal && err == nil {
		return fault.Field("--out", "is -, but standard output is a terminal").WithHint("redirect it to a file or a pipe")
	}
	return nil
}

// OutputIsTerminal reports whether the standard output is a terminal.
func (a *App) OutputIsTerminal() bool { return a.terminal }

// ReportingOnStderr returns a copy of the App that prints results on the standard error, for a
// command that writes a file to the standard output.
func (a *App) ReportingOnStderr() *App {
	other := *a
	other.Out, other.colour = a.Err, false
	return &other
}
