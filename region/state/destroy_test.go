package state_test

import (
	"bytes"
	"fmt"
	"testing"

	"supercluster/region/record"
	"supercluster/region/state"
)

// destroyHistory writes a secret version twice, as a rotation of the tenant's key does, and deletes it.
func destroyHistory(t *testing.T, level uint32) *replica {
	t.Helper()
	w := newWorld(t)
	w.keep = true
	for _, line := range []string{
		"identity 1 dc1", fmt.Sprint("raise ", level), "put secret-value:kept other",
		"put secret-value:db canary-1", "put secret-value:db canary-2", "del secret-value:db",
	} {
		w.ok(t, line)
	}
	return w
}

func TestDestroy_RemovesTheValuesFromTheHistory(t *testing.T) {
	for level, stays := range map[uint32]bool{record.LevelSurvival: true, record.LevelSafeDefaults: false} {
		w := destroyHistory(t, level)
		var backup bytes.Buffer
		if _, _, err := state.WriteHashed(&backup, w.kv); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(backup.Bytes(), []byte("canary")) != stays || !bytes.Contains(backup.Bytes(), []byte("other")) {
			t.Errorf("at level %d, the state is %q", level, backup.Bytes())
		}
		if _, err := state.Commits(w.kv, record.ShardData, 1, 0); err != nil {
			t.Errorf("at level %d, the commits cannot be read: %v", level, err)
		}
	}
}
