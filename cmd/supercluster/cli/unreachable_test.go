package cli_test

import (
	"fmt"
	"strings"
	"testing"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
)

// silentServer takes connections and says nothing, as a process that hangs.
func silentServer(t *testing.T) string {
	t.Helper()
	l := testio.Listen(t)
	t.Cleanup(func() { l.Close() })
	return l.Addr().String() // the system takes them
}

// A server that nothing reached did nothing: that is no unknown outcome, and the text says what to look at.
func TestInvoke_ASilentServerDidNothing(t *testing.T) {
	for args, timeout := range map[string]string{"config put a 1": "1s", "config get a": "3s"} {
		server := silentServer(t)
		_, errOut, code := runCLI(t, nil, append(strings.Fields(args), "--server", server, "--timeout", timeout)...)
		if want := fmt.Sprintf("error: %s is not responding; nothing was changed (", server); code != status.ExitCode(fault.Unavailable) || !strings.HasPrefix(errOut, want) {
			t.Errorf("%s --timeout %s: exit code %d, error output %q", args, timeout, code, errOut)
		}
	}
}

// The fake has the services of the released version.
func TestInvoke_AnEarlierServerLacksACommand(t *testing.T) {
	address := (&fake{}).start(t)
	_, errOut, code := runCLI(t, nil, "get", "route", "a", "--server", address)
	if want := "error: " + address + " runs an earlier version that does not support this command"; code == 0 || !strings.HasPrefix(errOut, want) {
		t.Errorf("exit code %d: %s", code, errOut)
	}
}
