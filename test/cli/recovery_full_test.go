//go:build full

package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"

	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/tests3"
	"supercluster/test/testutil/testvault"
)

// TestBackup_Page runs every other command of docs/operations/backup.md with three servers, a peer and a real S3 server.
func TestBackup_Page(t *testing.T) {
	page := testcli.PageCommands(t, "operations/backup.md")
	script, err := os.ReadFile("testdata/recovery/bucket.txtar")
	for heading := range page {
		if heading != testcli.RevivedCredentials && !strings.Contains(string(script), "\npage '"+heading+"'") {
			t.Errorf("the commands below %q are not run (%v)", heading, err)
		}
	}
	runRecovery(t, "bucket.txtar", page, "S3="+tests3.Start(t), "KEY="+tests3.Key, "SECRET="+tests3.Secret)
}

// TestBackup_Locations gives every backup command directories, buckets, pipes and URLs.
func TestBackup_Locations(t *testing.T) {
	runRecovery(t, "locations.txtar", nil, "AWS_ENDPOINT_URL="+tests3.Start(t), "AWS_ACCESS_KEY_ID="+tests3.Key, "AWS_SECRET_ACCESS_KEY="+tests3.Secret)
}

// TestBackup_Encryption follows the backups of a region through the replacement of its key and two restores.
func TestBackup_Encryption(t *testing.T) { runRecovery(t, "encryption.txtar", nil) }

func TestBackup_PreviousRelease(t *testing.T) {
	old := os.Getenv("PREVIOUS_SUPERCLUSTER")
	if _, err := os.Stat(old); err != nil {
		t.Skip("SKIP: PREVIOUS_SUPERCLUSTER names no build of release 0.5.0: run `make test-full` in a clone with its whole history")
	}
	runRecovery(t, "previous_backups.txtar", nil, "OLD="+old)
}

// TestSecretKeys_Rekey kills nodes during rotations, moves a running region to a real KMS and back, and
// seals the leader.
func TestSecretKeys_Rekey(t *testing.T) {
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it starts the program many times: run it without -short and -race")
	}
	v := testvault.Start(t)
	if err := v.Client.Sys().Mount("transit", &api.MountInput{Type: "transit"}); err != nil {
		t.Fatal(err)
	}
	runRecovery(t, "secret_rekey.txtar", nil, "KMS="+v.URL, "KMS_TOKEN="+testvault.Token)
}

func TestAudit_PowerFailure(t *testing.T) { runRecovery(t, "audit_power.txtar", nil) }

func TestUncheckedServers(t *testing.T) { runRecovery(t, "unchecked_servers.txtar", nil) }
