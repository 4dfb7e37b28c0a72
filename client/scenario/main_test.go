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

func TestScenarios(t *testing.T) {
	binary := serverBinary(t)
	s := &suite{sdks: buildSDKs(t)}
	s.region = startRegion(t, binary)
	s.clients = s.connect(t, nil)

	// One handle stays open throughout, so that no scenario can damage an unrelated handle unnoticed.
	s.put(t, "app/scenario", "none")
	progress := s.clients.watch(t, "app/scenario", "none")
	for _, scenario := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"formats", s.formats},
		{"writes", s.writes},
		{"missing_and_denied", s.missingAndDenied},
		{"deleted", s.deleted},
		{"wrong_type", s.wrongType},
		{"large_value", s.largeValue},
		{"layers", s.layers},
		{"flags", s.flags},
		{"overrides", s.overrides},
		{"lookup", s.lookup},
		{"register", s.register},
		{"secret_values", s.secretValues},
		{"secret_deleted", s.secretDeleted},
		{"secret_access", s.secretAccess},
		{"secret_outage", s.secretOutage},
		{"keys", s.keys},
		{"locks", s.locks},
		{"semaphores", s.semaphores},
		{"elections", s.elections},
		{"lock_failover", s.lockFailover},
		{"lease_loss", s.leaseLoss},
		{"corrupt_cache", s.corruptCache},
		{"revoked_token", s.revokedToken},
		{"killed_servers", s.killedServers},
		{"frozen_server", s.frozenServer},
		{"lost_majority", s.lostMajority},
		{"all_servers_down", s.allServersDown},
		{"compaction", s.compaction},
		{"restore", s.restore},
		{"many_entries", s.manyEntries},
	} {
		t.Run(scenario.name, func(t *testing.T) {
			defer s.recoverNodes(t)
			scenario.run(t)
			revision := s.put(t, "app/scenario", scenario.name)
			progress.reaches(t, scenario.name)
			// A library reports an outage once, so this one must be over before the next scenario causes another.
			progress.isCurrent(t, revision)
		})
	}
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
