// Command supercluster-controller contains the parts of SuperCluster that call the Kubernetes API.
// The Helm chart runs it.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"supercluster/internal/base/fault"
	buildversion "supercluster/internal/base/version"
	"supercluster/kubernetes/internal/controller"
	"supercluster/kubernetes/internal/servers"
	"supercluster/kubernetes/internal/setup"
)

// The linker sets these in `make image`.
var version, commit string

func main() {
	version, commit = buildversion.Identify(version, commit)
	root := &cobra.Command{
		Use: "supercluster-controller", Short: "Run SuperCluster on Kubernetes", SilenceUsage: true, SilenceErrors: true,
		Version:           version + ", commit " + cmp.Or(commit, "unknown"),
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
	}
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return fault.New(fault.Invalid, "%v", err) })
	root.AddCommand(controller.Command(), servers.Command(), setup.Command())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := root.ExecuteContext(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(exitCode(err))
	}
}

// exitCode is that of a child process, or 2 for an error that another attempt would not fix.
func exitCode(err error) int {
	var child interface{ ExitCode() int }
	switch {
	case errors.As(err, &child) && child.ExitCode() > 0:
		return child.ExitCode()
	case fault.Is(err, fault.Invalid):
		return 2
	default:
		return 1
	}
}
