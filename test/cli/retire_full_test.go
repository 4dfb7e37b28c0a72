//go:build full

package cli

import (
	"os"
	"testing"
)

func TestRetireData_SeveralServers(t *testing.T) { runRecovery(t, "retire_data.txtar", nil) }

func TestRetireData_OlderHome(t *testing.T) {
	old := os.Getenv("LEVEL7_SUPERCLUSTER")
	if _, err := os.Stat(old); err != nil {
		t.Skip("SKIP: LEVEL7_SUPERCLUSTER names no build of release 0.4.0: run `make test-full` in a clone with its whole history")
	}
	runRecovery(t, "retire_data_older.txtar", nil, "OLD="+old)
}
