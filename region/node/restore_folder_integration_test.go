//go:build integration

package node

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// TestRestore_Killed: a restore that kill -9 ends half way leaves a folder on which nothing starts; it says what to do, and the
// same command does it.
func TestRestore_Killed(t *testing.T) {
	if dir := os.Getenv(killAt); dir != "" {
		_ = Restore(t.Context(), restoreOf(dir, func(io.Writer, uint64) error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) }))
		t.Fatal("it lives")
	}
	dir := filepath.Join(t.TempDir(), "data")
	cmd := exec.Command(os.Args[0], "-test.run=^TestRestore_Killed$")
	cmd.Env = append(os.Environ(), killAt+"="+dir)
	var exit *exec.ExitError
	if out, err := cmd.CombinedOutput(); !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("the process was not killed: %v\n%s", err, out)
	}
	refusedAsUnfinished(t, dir)
	restoresAgain(t, dir)
}
