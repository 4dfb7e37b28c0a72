package main

import (
	"testing"

	"supercluster/internal/testutil/tests3"
)

// TestBackup_Locations gives every backup command directories, buckets, pipes and URLs.
func TestBackup_Locations(t *testing.T) {
	runRecovery(t, "locations.txtar", nil, "AWS_ENDPOINT_URL="+tests3.Start(t), "AWS_ACCESS_KEY_ID="+tests3.Key, "AWS_SECRET_ACCESS_KEY="+tests3.Secret)
}

func TestBackup_Survivor(t *testing.T) { runRecovery(t, "survivor.txtar", nil) }

func TestSecrets_OtherKey(t *testing.T) { runRecovery(t, "secrets.txtar", nil) }

func TestMembers_RemoveNamesStrandedProxies(t *testing.T) { runRecovery(t, "stranded.txtar", nil) }
