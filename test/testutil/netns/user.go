package netns

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// AsUser returns a command line that runs a program as another user, without capabilities.
func AsUser(uid int, args ...string) []string {
	return append([]string{"setpriv", fmt.Sprint("--reuid=", uid), fmt.Sprint("--regid=", uid), "--clear-groups", "--pdeathsig=KILL"}, args...)
}

// ShareProgram links or copies a program to a new path, for users who cannot enter its directory.
func ShareProgram(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return err
	}
	if info, err := os.Stat(from); err == nil && info.Mode()&0o005 == 0o005 && os.Link(from, to) == nil {
		return nil
	}
	// Another process writes the copy, because a file that a concurrent fork holds open cannot be executed.
	if out, err := exec.Command("install", "-m", "755", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot copy %s: %w: %s", from, err, out)
	}
	return nil
}
