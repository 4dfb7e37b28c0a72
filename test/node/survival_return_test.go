//go:build full

package node

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	server "supercluster/node"
	"supercluster/region/record"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/wait"
)

// rotateWhileSurviving updates a secret after the group's revision has passed that of the region, and then turns the setting off.
// Creating another secret would raise the region's revision too.
func rotateWhileSurviving(run func(line string)) {
	run("secret put db password=one")
	run(enableSurvival)
	for i := range 80 {
		run(fmt.Sprintf("kv put k%d v", i))
	}
	run("secret put db password=two")
	run(returnToDC1)
}

func (r meshRegion) readsBothVersions() {
	r.t.Helper()
	r.shows("secret get db --field password", "two")
	r.checkInput("", "secret get db --field password --version 1", true, "one")
	r.shows("doctor", "every node can read all stored secrets")
}

func TestSurvival_UpdatedSecretReturns(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	rotateWhileSurviving(all[0].succeeds)
	all[0].readsBothVersions()
}

func TestSurvival_UpgradeMakesAReturnedSecretReadable(t *testing.T) {
	need.Server(t)
	previous := need.Program(t, "make released", os.Getenv("PREVIOUS_SUPERCLUSTER"))
	dir, offset := t.TempDir(), importOK(procs.FreeDevOffset(3))
	old := importOK(procs.GroupFor(t).Start("dev", previous, "dev", "--regions", "3", "--data-dir", dir, "--port-offset", fmt.Sprint(offset)))
	try := func(line string) (string, error) {
		args := append(strings.Fields(line), "--server", fmt.Sprint("127.0.0.1:", 8502+offset))
		out, err := exec.CommandContext(t.Context(), previous, args...).CombinedOutput()
		return string(out), err
	}
	wait.For(t, time.Minute, "release 0.5.0 serves", func() bool { return strings.Contains(old.Output(), "ready in") })
	rotateWhileSurviving(func(line string) {
		if strings.Contains(line, "--survive node") {
			var out strings.Builder
			args := append(strings.Fields(line), "--server", fmt.Sprint("127.0.0.1:", 8502+offset))
			if testcli.Run(t.Context(), args, strings.NewReader(""), &out, &out) == 0 || !strings.Contains(out.String(), "upgrade all regions") {
				t.Fatalf("this CLI has not refused to turn survive off on release 0.5.0: %s", &out)
			}
		}
		wait.For(t, 2*time.Minute, line, func() bool {
			_, err := try(line)
			return err == nil
		})
	})
	if out, _ := try("secret get db --field password"); !strings.Contains(out, "modified concurrently") {
		t.Fatalf("release 0.5.0 has not left the secret unreadable: %s", out)
	}
	old.Stop()

	// The regions have other ports now, so the group never answers. The new home does not need it, and the others have a way out.
	all := testdev.StartFederation(t, 3, map[string][]string{"data-dir": {dir}}).All
	dc1, dc2 := meshRegion{all[0], t}, meshRegion{all[1], t}
	dc1.readsBothVersions()
	dc1.succeeds("secret put db password=three")
	remove := "region peer remove " + dc2.groupStatus().GetName()
	dc2.shows("kv get k0 --timeout 5s", remove)
	dc2.succeeds(remove + " --yes")
	dc2.succeeds("kv put own value")
}

// A secret whose version is missing stays in its region, and doctor names it.
func TestSurvival_UnreadableSecretStopsTheMove(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1 := all[0]
	dc1.do("secret put db password=one")
	dc1.do("secret put db password=two")
	tenant, namespace, err := dc1.Running().DefaultIDs(t.Context())
	importOK(0, err)
	version := record.Key{
		Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: record.KindSecretValue, Scope: record.ScopeRegion,
		Name: fmt.Sprintf("db\x00%016x", 1),
	}
	lose := &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{{Type: record.TxnDelete, Key: version}}}
	importOK(dc1.Running().Region.Propose(t.Context(), record.Op{Type: record.OpTxn, Txn: lose}))
	dc1.shows("doctor", `secret "db" in default/default cannot be read: version 1`)
	dc1.shows(enableSurvival, `the destination cannot serve secret "db"`)
	dc1.shows("secret get db --field password", "two")
	dc1.succeeds("secret destroy db --version 1 --yes")
	dc1.succeeds(enableSurvival)
	all[1].shows("secret get db --field password", "two")
}

func TestSurvival_KeysOfAnOlderBackupAreSuperseded(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	large := strings.Repeat("x", 1900<<10)
	for _, key := range []string{"same", "changed", "deleted"} {
		dc2.do("kv put %s old", key)
	}
	dc2.checkInput(large, "kv put large -", true, "")
	dc2.do("secret put gone password=CANARY")
	backups := t.TempDir()
	dc2.do("backup create --plaintext --out %s", backups)
	dc1.succeeds(enableSurvival)
	for _, line := range []string{"kv put changed new", "kv delete deleted", "kv delete large", "secret destroy gone --yes"} {
		dc1.succeeds(line)
	}
	dc2.omits("federation superseded", "deleted")

	dc2.restart(func() {
		file := importOK(filepath.Glob(filepath.Join(backups, "*")))[0]
		dc2.Config.DataDir = filepath.Join(t.TempDir(), "restored") // the old one has the identity files
		_, _, err := server.Restore(t.Context(), *dc2.Config, fromFile(t, file))
		importOK(0, err)
	})
	dc2.shows("federation superseded", "4 of 4")
	dc2.shows("federation status -o json", "superseded-records")
	dc2.shows("kv get changed", "new")
	wait.For(t, time.Minute, "the region keeps only a mirror", func() bool { return dc2.secretValues() == 0 })
	dc2.rejects("federation superseded gone --restore", "only in the backup")
	dc2.succeeds("federation superseded deleted --restore")
	dc2.succeeds("federation superseded large --restore")
	dc1.shows("kv get deleted", "old")
	if got := strings.TrimSpace(dc1.do("kv get large")); got != large {
		t.Errorf("the restored key has %d bytes", len(got))
	}
	dc2.checkInput("", "federation superseded --discard --yes", true, "4 superseded")
	dc2.shows("federation superseded", "0 of 0")
}
