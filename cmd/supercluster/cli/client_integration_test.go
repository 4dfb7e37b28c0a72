//go:build integration

package cli_test

import (
	"slices"
	"strings"
	"testing"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// A server that says why it refuses counts for more than those that are not there, and whoever waits learns why.
func TestInvoke_SaysWhatAServerSaid(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	f := &fake{answers: slices.Repeat([]error{fault.New(fault.Unavailable, "no leader")}, 1000)}
	servers := strings.Join([]string{f.start(t), "127.0.0.1:1", "127.0.0.1:1"}, ",")
	_, errOut, code := runCLI(t, nil, "--server", servers, "--timeout", "4s", "config", "put", "a", "1")
	if want := "no leader; retrying until --timeout expires\nerror: no leader\n"; code != status.ExitCode(fault.Unavailable) || errOut != want {
		t.Errorf("exit code %d, error output %q", code, errOut)
	}
}
