// On macOS and Windows, SSL_CERT_FILE and SSL_CERT_DIR must not hide the roots of the platform.
//go:debug x509sslcertoverrideplatform=0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/pprof"
	"syscall"
	"time"

	supervision "supercluster/agent/launch"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/internal/servers"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/workdir"
)

func main() {
	supervision.ServeWatchdog()
	if workdir.Left() {
		fmt.Fprintln(os.Stderr, "warning: this user cannot access the working directory; relative paths are resolved from /")
	}
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go awaitSignals(signals, cancel)
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// patience is how long after the first signal a second one still counts as the same: timeout(1) and shells signal
// a process and its group.
const patience = time.Second

// awaitSignals asks the process to stop at the first signal, and ends it at once at one that comes later.
func awaitSignals(signals <-chan os.Signal, stop func()) {
	<-signals
	stop()
	first := time.Now()
	for range signals {
		if time.Since(first) > patience {
			os.Exit(exitInterrupted)
		}
	}
}

// exitInterrupted is the exit code of a process that a signal ended.
const exitInterrupted = 130

// run is main with its surroundings as arguments.
func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	app := &cli.App{
		In: in, Out: out, Err: errOut, Getenv: os.Getenv, LookupEnv: os.LookupEnv,
		Version: version, Commit: commit, Local: servers.LocalNode,
	}
	root := rootCommand(app)
	root.SetArgs(servers.JoinBooleans(root, args))
	err := root.ExecuteContext(ctx)
	if err == nil {
		err = app.OutputError() // of --help, which runs no hooks
	}
	var stuck *lifecycle.StuckError
	if errors.As(err, &stuck) {
		// What hangs is worth more than a quiet exit.
		_ = pprof.Lookup("goroutine").WriteTo(errOut, 2)
	}
	if ctx.Err() != nil && fault.Is(err, fault.Canceled) {
		return exitInterrupted
	}
	code := cli.Report(errOut, err)
	app.ReportReason(err)
	return code
}
