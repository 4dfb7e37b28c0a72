//go:build integration

package scenario

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// goDriverVariable makes the test binary run as the driver of the Go library.
const goDriverVariable = "SCENARIO_GO_DRIVER"

func TestMain(m *testing.M) {
	if os.Getenv(goDriverVariable) == "" {
		goleak.VerifyTestMain(m)
	} else if err := runGoDriver(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// suite is the state that the scenarios share. Each scenario uses its own names, and can run alone.
type suite struct {
	*region
	sdks []sdk
	// clients run from the first scenario to the last, like an application that is never restarted.
	clients fleet
}

// serverBinary returns the path of the server, or skips the test.
func serverBinary(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIP: takes about a minute")
	}
	binary := os.Getenv("SUPERCLUSTER_BINARY")
	if binary == "" {
		if os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") != "" || os.Getenv(sdksVariable) != "" {
			t.Fatal("SUPERCLUSTER_BINARY is not set: run `make test-clients`")
		}
		t.Skip("SKIP: SUPERCLUSTER_BINARY is not set: run `make test-clients`")
	}
	return binary
}

// patience limits every wait. It is far longer than any step takes, even on a busy machine.
const patience = 90 * time.Second

const pollInterval = 20 * time.Millisecond

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
