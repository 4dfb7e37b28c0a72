// Package testcli runs supercluster commands in tests. Client commands run in the test's process, which is much cheaper than
// starting the binary. Its functions are safe for concurrent use, except Main.
package testcli

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/procs"
)

// Main runs the tests with SUPERCLUSTER_BINARY on the PATH as "supercluster". A test that uses it must call need.Server.
func Main(m *testing.M) {
	if binary := os.Getenv("SUPERCLUSTER_BINARY"); binary != "" {
		dir := must.Value(os.MkdirTemp("", "supercluster-path-"))
		defer os.RemoveAll(dir)
		must.Value(0, os.Symlink(must.Value(filepath.Abs(binary)), filepath.Join(dir, "supercluster")))
		must.Value(0, os.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH")))
	}
	m.Run()
}

// ExitInterrupted is the exit code of a command that was interrupted.
const ExitInterrupted = 130

// Run runs a command and returns its exit code. The end of ctx interrupts the command.
// A command that runs or examines a server on this machine is passed to SUPERCLUSTER_BINARY.
func Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	if needsBinary(args) {
		return runBinary(ctx, args, in, out, errOut)
	}
	root := Root(&cli.App{In: in, Out: out, Err: errOut, Getenv: os.Getenv, LookupEnv: os.LookupEnv, Version: "dev"})
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if ctx.Err() != nil && fault.Is(err, fault.Canceled) {
		return ExitInterrupted
	}
	return cli.Report(errOut, err)
}

func needsBinary(args []string) bool {
	for len(args) > 2 && (args[0] == "--server" || args[0] == "--timeout") {
		args = args[2:]
	}
	line := strings.Join(args, " ") + " "
	commands := []string{"dev", "server", "join", "backup restore", "auth", "waf", "doctor", "support-bundle"}
	return slices.ContainsFunc(commands, func(command string) bool { return strings.HasPrefix(line, command+" ") })
}

func runBinary(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	cmd := exec.CommandContext(ctx, os.Getenv("SUPERCLUSTER_BINARY"), args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, errOut
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		fmt.Fprintln(errOut, "cannot run SUPERCLUSTER_BINARY:", err)
	}
	return cmd.ProcessState.ExitCode()
}

// FreeListeners gives dev an address of its own for each listener: as flags, and by name.
func FreeListeners() (flags []string, byName map[string]string, err error) {
	names := []string{"http", "grpc", "dns", "raft", "probe", "admin", "federation", "vault"}
	ports, err := procs.FreePorts(len(names))
	if err != nil {
		return nil, nil, err
	}
	byName = map[string]string{}
	for i, name := range names {
		byName[name] = net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[i]))
		flags = append(flags, "--"+name, byName[name])
	}
	return flags, byName, nil
}
