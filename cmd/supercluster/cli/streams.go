package cli

import (
	"os"

	"golang.org/x/sys/unix"

	"supercluster/internal/fault"
	"supercluster/region/archive"
)

// standardStream stands for the standard input or output in place of a path.
const standardStream = "-"

// notURL rejects a URL where only a local path works. The error does not repeat the URL, which may
// contain a password.
func notURL(field, path string) error {
	if archive.LooksLikeURL(path) {
		return fault.Field(field, "must be a local path, not a URL").WithHint("specify a file or directory on this machine")
	}
	return nil
}

// CheckConfigPath rejects values of --config that do not name a local file.
func CheckConfigPath(path string) error {
	if path == standardStream {
		return fault.Field("--config", "must be a path, not -").WithHint("specify the node's configuration file")
	}
	return notURL("--config", path)
}

// checkBinaryOutput fails if the standard output is a terminal. Other devices, such as /dev/null,
// have no window size.
func (a *App) checkBinaryOutput() error {
	if _, err := unix.IoctlGetWinsize(int(os.Stdout.Fd()), unix.TIOCGWINSZ); a.terminal && err == nil {
		return fault.Field("--out", "is -, but standard output is a terminal").WithHint("redirect it to a file or a pipe")
	}
	return nil
}

// reportingOnStderr returns this run with its results on the error output, for a command whose
// standard output carries a file.
func (a *App) reportingOnStderr() *App {
	other := *a
	other.Out, other.colour = a.Err, false
	return &other
}
