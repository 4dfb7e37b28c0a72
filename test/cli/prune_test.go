package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/cmd/supercluster/cli"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
)

func TestPrune_Runs(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it starts a server: run it without -short and -race")
	}
	cmds := commands()
	cmds["disturb"] = cmdDisturb
	cmds["many"] = func(ts *testscript.TestScript, _ bool, args []string) {
		var text strings.Builder
		for i := range 1100 { // more than a transaction and a page
			fmt.Fprintf(&text, "- {kind: config, name: c%d, value: x}\n", i)
		}
		ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(text.String()), 0o600))
	}
	testscript.Run(t, testscript.Params{Dir: "testdata/prune", Setup: setup, Cmds: cmds, RequireExplicitExec: true})
}

type onOutput func()

func (f onOutput) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// cmdDisturb implements `disturb FILE [ARG...]`. It applies and prunes a file as the set a. After the first
// write, it runs supercluster with the arguments, or without any interrupts the apply. The apply must fail.
func cmdDisturb(ts *testscript.TestScript, _ bool, args []string) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	disturb := sync.OnceFunc(func() {
		if len(args) == 1 {
			cancel()
			return
		}
		ts.Check(ts.Exec("supercluster", args[1:]...))
	})
	root := testcli.Root(&cli.App{Out: onOutput(disturb), Err: ts.Stderr(), Getenv: ts.Getenv})
	root.SetArgs([]string{"apply", "-f", ts.MkAbs(args[0]), "--set", "a", "--prune", "--timeout", "1m"})
	if cli.Report(ts.Stderr(), root.ExecuteContext(ctx)) == 0 {
		ts.Fatalf("the apply succeeded")
	}
}
